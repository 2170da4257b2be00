namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>The state of one part of a node, and the reason for it.</summary>
/// <param name="State">The state.</param>
/// <param name="Reason">Continues a sentence whose subject is the part. Health checks are shown to clients, so it names no path.</param>
internal sealed record PartVerdict(PartState State, string Reason)
{
    public static PartVerdict Ready { get; } = new(PartState.Ready, "is ready");

    /// <summary>Whether the part misses other nodes, so that a fault in reaching them may be the cause.</summary>
    public bool MissesPeers { get; private init; }

    public static PartVerdict NotReady(string reason) => new(PartState.NotReady, reason);

    public static PartVerdict WithoutPeers(string reason) => new(PartState.NotReady, reason) { MissesPeers = true };
}
