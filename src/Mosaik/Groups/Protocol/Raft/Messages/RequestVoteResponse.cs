using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>A member's response to <see cref="RequestVote"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RequestVoteResponse(Term Term, Vote Vote)
{
    public static bool TryRead(ReadOnlySpan<byte> message, bool supportsExtensions, out RequestVoteResponse value)
    {
        value = default;
        var reader = new PostcardReader(message);
        if (!reader.TryReadByte(out _) // the message kind
            || !Term.TryRead(ref reader, out var term)
            || !RaftWire.TryReadVote(ref reader, out var vote)
            || !MessageTail.TryRead(ref reader, supportsExtensions, out _)) // optional extension fields, which a vote does not use
            return false;
        value = new RequestVoteResponse(term, vote);
        return RaftWire.IsInRange(term);
    }
}
