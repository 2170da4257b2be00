namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>The readiness of one component (group, collection, cache or broadcast), and the reason for it.</summary>
/// <param name="State">The state.</param>
/// <param name="Reason">
/// Completes a sentence whose subject is the component. It must not contain paths, because clients can see health checks.
/// </param>
internal sealed record ComponentReadiness(ComponentState State, string Reason)
{
    public static ComponentReadiness Ready { get; } = new(ComponentState.Ready, "is ready");

    /// <summary>Whether the component is waiting for other nodes, so a connectivity fault may be the cause.</summary>
    public bool IsWaitingForPeers { get; private init; }

    public static ComponentReadiness NotReady(string reason) => new(ComponentState.NotReady, reason);

    public static ComponentReadiness WithoutPeers(string reason) => new(ComponentState.NotReady, reason) { IsWaitingForPeers = true };
}
