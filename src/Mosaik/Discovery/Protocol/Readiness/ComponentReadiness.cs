namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>The readiness of one component (group, collection, cache or broadcast), and the reason for it.</summary>
/// <param name="State">The state.</param>
/// <param name="Reason">
/// A phrase that follows the component's name, such as "is ready". It must not contain file paths, because clients can see health check
/// results.
/// </param>
internal sealed record ComponentReadiness(ComponentState State, string Reason)
{
    public static ComponentReadiness Ready { get; } = new(ComponentState.Ready, "is ready");

    /// <summary>Whether the component is waiting for other nodes. If so, a connectivity problem may be why it is not ready.</summary>
    public bool IsWaitingForPeers { get; private init; }

    /// <summary>Whether the component serves calls although it reports a problem.</summary>
    public bool IsOnlyWarning { get; init; }

    /// <summary>Whether no other replica can serve the component either, so that taking this replica out of service would not help.</summary>
    public bool AffectsAllReplicas { get; init; }

    public static ComponentReadiness NotReady(string reason) => new(ComponentState.NotReady, reason);

    public static ComponentReadiness WaitingForPeers(string reason) => new(ComponentState.NotReady, reason) { IsWaitingForPeers = true };
}
