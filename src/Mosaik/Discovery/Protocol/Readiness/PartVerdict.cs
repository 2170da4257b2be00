namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>The readiness of one component (group, collection, cache or broadcast), and the reason for it.</summary>
/// <param name="State">The state.</param>
/// <param name="Reason">
/// Completes a sentence whose subject is the component. It must not contain paths, because clients can see health checks.
/// </param>
internal sealed record PartVerdict(PartState State, string Reason)
{
    public static PartVerdict Ready { get; } = new(PartState.Ready, "is ready");

    /// <summary>Whether the component is waiting for other nodes, so a connectivity fault may be the cause.</summary>
    public bool MissesPeers { get; private init; }

    public static PartVerdict NotReady(string reason) => new(PartState.NotReady, reason);

    public static PartVerdict WithoutPeers(string reason) => new(PartState.NotReady, reason) { MissesPeers = true };
}
