using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>What one batch of a database reveals about contention. The later links of a chain count as retries.</summary>
/// <param name="Applied">The retries whose conditions held.</param>
/// <param name="Rejected">The retries whose conditions failed.</param>
/// <param name="Marker">The last marker of the batch.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RetryTally(int Applied, int Rejected, TurnMarker Marker)
{
    private static readonly Proposal Requeue = CreateMarker(TurnMarker.Requeue), Leave = CreateMarker(TurnMarker.Leave);

    /// <summary>Returns the transaction that carries a marker. It has no writes, so it changes nothing on a replica of any version.</summary>
    public static Proposal Encode(TurnMarker marker) => marker == TurnMarker.Requeue ? Requeue : Leave;

    public RetryTally Add(EncodedProposal proposal, bool isRejected)
    {
        var isRetry = proposal.PriorConflictCount > 0;
        var reader = new PostcardReader(proposal.Conditions);
        if (!reader.IsAtEnd && new EncodedCondition(ref reader) is { IsPredecessorApplied: true } first)
        {
            if (first.Revision is (ulong)TurnMarker.Requeue or (ulong)TurnMarker.Leave)
                return this with { Marker = (TurnMarker)first.Revision };
            isRetry = true;
        }

        if (!isRetry)
            return this;
        return isRejected ? this with { Rejected = Rejected + 1 } : this with { Applied = Applied + 1 };
    }

    private static Proposal CreateMarker(TurnMarker marker) => new([WireKey.PredecessorApplied with { Revision = (ulong)marker }], []);
}

/// <summary>A node's announcement about its place in the <see cref="TurnOrder"/>. The numeric values are part of the wire format.</summary>
internal enum TurnMarker
{
    None = 0,
    Requeue = 1, // the node takes the last place
    Leave = 2,
}
