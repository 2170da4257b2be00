using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>A candidate asks for a vote.</summary>
/// <param name="Term">The term it would lead.</param>
/// <param name="Candidate">Itself.</param>
/// <param name="Last">The end of its log.</param>
/// <param name="IsSuccessor">Whether the leader has asked it to.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RequestVote(Term Term, PeerId Candidate, LogCursor Last, bool IsSuccessor = false)
{
    /// <summary>Its part of the network, while parts may be meeting.</summary>
    public PartInfo? Part { get; init; }

    /// <summary>Its founding; said together with its part.</summary>
    public UniqueId? Lineage { get; init; }

    public static bool TryRead(ReadOnlySpan<byte> message, bool isExtended, out RequestVote value)
    {
        value = default;
        var reader = new PostcardReader(message);
        if (!reader.TryReadByte(out _)
            || !Term.TryRead(ref reader, out var term)
            || !reader.TryReadRaw(PeerId.Length, out var candidate)
            || !LogCursor.TryRead(ref reader, out var last)
            || !MessageTail.TryRead(ref reader, isExtended, out var tail))
            return false;
        value = new RequestVote(term, PeerId.FromRawUnchecked(candidate), last, tail.Successor is not null)
        {
            Part = tail.Part,
            Lineage = tail.Lineage,
        };
        return !term.IsZero && RaftWire.IsSane(term) && RaftWire.IsSane(last) && last.Term <= term;
    }
}
