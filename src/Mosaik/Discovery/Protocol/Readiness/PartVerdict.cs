namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>The state of one part of a node, and the reason for it.</summary>
/// <param name="State">The state.</param>
/// <param name="Reason">Continues a sentence whose subject is the part. Health checks are shown to clients, so it names no path.</param>
internal sealed record PartVerdict(PartState State, string Reason)
{
    public static PartVerdict Ready { get; } = new(PartState.Ready, "is ready");

    public static PartVerdict NotReady(string reason) => new(PartState.NotReady, reason);
}
