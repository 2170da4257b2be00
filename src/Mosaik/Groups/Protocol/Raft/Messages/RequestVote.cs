using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>A candidate's request for a vote.</summary>
/// <param name="Term">The candidate's term.</param>
/// <param name="Candidate">The sender.</param>
/// <param name="Last">The last entry of the candidate's log.</param>
/// <param name="IsSuccessor">Whether the leader has named the candidate in a leadership transfer.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RequestVote(Term Term, PeerId Candidate, LogCursor Last, bool IsSuccessor = false)
{
    /// <summary>
    /// Describes the candidate's side of a network partition. Sent only shortly after new connections form, when a partition may be
    /// healing.
    /// </summary>
    public PartitionSide? Side { get; init; }

    /// <summary>The id of the bootstrap that started the candidate's log. Sent only together with <see cref="Side"/>.</summary>
    public UniqueId? Lineage { get; init; }

    public static bool TryRead(ReadOnlySpan<byte> message, bool supportsExtensions, out RequestVote value)
    {
        value = default;
        var reader = new PostcardReader(message);
        if (!reader.TryReadByte(out _) // skips the Raft message kind
            || !Term.TryRead(ref reader, out var term)
            || !reader.TryReadRaw(PeerId.Length, out var candidate)
            || !LogCursor.TryRead(ref reader, out var last)
            || !MessageTail.TryRead(ref reader, supportsExtensions, out var tail))
            return false;
        value = new RequestVote(term, PeerId.FromRawUnchecked(candidate), last, tail.Successor is not null)
        {
            Side = tail.Side,
            Lineage = tail.Lineage,
        };
        return !term.IsZero && RaftWire.IsInRange(term) && RaftWire.IsInRange(last) && last.Term <= term;
    }
}
