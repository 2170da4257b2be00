using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>The constants of the Raft wire format, and the checks common to all messages (docs/protocol/groups.md#raft-messages).</summary>
internal static class RaftWire
{
    /// <summary>The tag of a Raft message among the messages of a bond.</summary>
    public const byte BondTag = 5;

    /// <summary>The largest payload of a frame on a bond.</summary>
    public const int MaxPayload = 64 * 1024 * 1024;

    /// <summary>The bytes of a frame that are reserved for header fields and trailing TLVs.</summary>
    public const int Overhead = 256;

    /// <summary>The largest command. It fits alone in any message, together with its prefixes.</summary>
    public const int MaxCommand = MaxPayload - (2 * Overhead);

    /// <summary>Terms and indices at or above this limit are rejected. No honest member reaches it, and sums below it cannot overflow.</summary>
    public const ulong NumberLimit = 1UL << 62;

    /// <summary>Whether the core keeps slices of a message after <see cref="RaftCore.Receive"/> returns. If not, the buffer may be reused.</summary>
    /// <param name="message">A Raft message, without the bond tag.</param>
    /// <param name="retainsSyncMessages">The value of <see cref="Sync.ISyncScheme.KeepsMessages"/>.</param>
    public static bool IsRetained(ReadOnlySpan<byte> message, bool retainsSyncMessages) => message.Length > 0 && (RaftMessageKind)message[0] switch
    {
        RaftMessageKind.AppendEntries => HasEntries(message),
        RaftMessageKind.Forward => message.Length > 1 && message[1] != (byte)ForwardMessage.Kind.CommandAck,
        RaftMessageKind.StateSync => retainsSyncMessages,
        _ => false,
    };

    public static bool IsInRange(Term term) => term.Value < NumberLimit;

    public static bool IsInRange(LogIndex index) => index.Value < NumberLimit;

    // Index 0 is the sentinel and has term 0; every entry has a term.
    public static bool IsInRange(LogCursor cursor) =>
        IsInRange(cursor.Term) && IsInRange(cursor.Index) && cursor.Term.IsZero == cursor.Index.IsZero;

    public static bool TryReadVote(scoped ref PostcardReader reader, out Vote vote)
    {
        vote = default;
        if (!reader.TryReadUInt32(out var variant))
            return false;
        vote = (Vote)variant;
        return variant <= (uint)Vote.Abstained || reader.Fail(PostcardError.InvalidVariant);
    }

    // An undecodable message is rejected, so it is not kept.
    private static bool HasEntries(ReadOnlySpan<byte> message)
    {
        var reader = new PostcardReader(message);
        return reader.TryReadByte(out _) && Term.TryRead(ref reader, out _) && reader.TryReadRaw(PeerId.Length, out _)
            && LogCursor.TryRead(ref reader, out _) && reader.TryReadUInt64(out var count) && count > 0;
    }

    /// <summary>Reads a cursor in the manner of <see cref="PostcardFields"/>, and checks its range.</summary>
    public static LogCursor ReadCursor(this ref PostcardReader reader) =>
        LogCursor.TryRead(ref reader, out var cursor) && reader.Require(IsInRange(cursor)) ? cursor : default;

    /// <summary>Reads an index in the manner of <see cref="PostcardFields"/>, and checks its range.</summary>
    public static LogIndex ReadIndex(this ref PostcardReader reader) => new(reader.ReadUInt64(NumberLimit - 1));
}

/// <summary>The wire tags of the Raft messages.</summary>
internal enum RaftMessageKind : byte
{
    /// <summary>The leader's entries and heartbeats.</summary>
    AppendEntries = 0,

    /// <summary>A follower's response, with its match index.</summary>
    AppendEntriesResponse = 1,

    /// <summary>A candidate's request for a vote.</summary>
    RequestVote = 2,

    /// <summary>The response to a vote request.</summary>
    RequestVoteResponse = 3,

    /// <summary>A forwarded command or query, or the leader's response.</summary>
    Forward = 4,

    /// <summary>A message of log replay or snapshot transfer.</summary>
    StateSync = 5,

    /// <summary>A durable watermark, sent only between members with disks. The tag is far from those that Rust may add.</summary>
    DurableWatermark = 64,

    /// <summary>A follower is not quiescent and needs heartbeats. It is sent only on bonds with a pulse.</summary>
    Wake = 65,

    /// <summary>A step of a graceful departure; only between members that announce departures.</summary>
    Leaving = 66,

    /// <summary>The sender hears no leader and asks whether it may campaign; only between members that support pre-vote.</summary>
    PreVote = 67,

    /// <summary>The response of a member that hears no leader either.</summary>
    PreVoteGranted = 68,

    /// <summary>The sender's history has changed; only between members whose handshakes had a claim. Raft itself never sees it.</summary>
    History = 69,

    /// <summary>Asks the leader to activate a feature level. It is sent only to a leader that supports that level.</summary>
    ActivateLevel = 70,

    /// <summary>Asks the leader to seal the group, or agrees to unseal it. It is sent only at feature level 2 or above.</summary>
    Seal = 71,
}
