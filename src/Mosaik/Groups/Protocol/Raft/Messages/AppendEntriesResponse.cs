using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>
/// A follower's response to AppendEntries. On success (a Granted vote), LastIndex is the highest index that is known to match the leader's
/// log.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct AppendEntriesResponse(Term Term, LogIndex LastIndex, Vote Vote, MessageTail Tail)
{
    public static bool TryRead(ReadOnlySpan<byte> message, bool supportsExtensions, out AppendEntriesResponse value)
    {
        value = default;
        var reader = new PostcardReader(message);
        if (!reader.TryReadByte(out _)
            || !Term.TryRead(ref reader, out var term)
            || !LogIndex.TryRead(ref reader, out var last)
            || !RaftWire.TryReadVote(ref reader, out var vote)
            || !MessageTail.TryRead(ref reader, supportsExtensions, out var tail))
            return false;
        value = new AppendEntriesResponse(term, last, vote, tail);
        return RaftWire.IsInRange(term) && RaftWire.IsInRange(last);
    }
}
