using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>A pre-vote request. A response that grants the pre-vote echoes the same fields.</summary>
/// <param name="Term">The requester's current term.</param>
/// <param name="Last">The position of the requester's last log entry.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PreVote(Term Term, LogCursor Last)
{
    /// <summary>Parses a request or response. Skips the first byte, which is the message type.</summary>
    public static bool TryRead(ReadOnlySpan<byte> message, out PreVote value)
    {
        value = default;
        var reader = new PostcardReader(message);
        if (!reader.TryReadByte(out _) || !Term.TryRead(ref reader, out var term) || !LogCursor.TryRead(ref reader, out var last))
            return false;
        value = new PreVote(term, last);
        return RaftWire.IsInRange(term) && RaftWire.IsInRange(last) && last.Term <= term;
    }
}
