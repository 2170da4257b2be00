using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>The constants of the Raft wire format, and the checks common to all messages (docs/protocol/groups.md#raft-messages).</summary>
internal static class RaftWire
{
    /// <summary>The leading byte that marks a Raft message on a bond (the connection between two members).</summary>
    public const byte BondTag = 5;

    /// <summary>The largest payload of a frame on a bond.</summary>
    public const int MaxPayload = 64 * 1024 * 1024;

    /// <summary>The number of bytes in a frame that are reserved for header fields and trailing extension fields.</summary>
    public const int Overhead = 256;

    /// <summary>The maximum size of a command. A single command of this size fits into any message, including its prefixes.</summary>
    public const int MaxCommandBytes = MaxPayload - (2 * Overhead);

    /// <summary>
    /// Terms and indices at or above this limit are rejected. Correct members never reach it, and adding two valid values cannot overflow.
    /// </summary>
    public const ulong TermAndIndexLimit = 1UL << 62;

    // The limits of CopiesEntries. A message whose entries are copied can use a pooled buffer, and the pool should hold no very large buffers.
    private const int MinCopiedEntryBytes = 512, MaxCopiedMessageBytes = 512 * 1024;

    /// <summary>Whether Raft keeps slices of a message after <see cref="RaftCore.Receive"/> returns. If not, the buffer may be reused.</summary>
    /// <param name="message">A Raft message, without the bond tag.</param>
    /// <param name="retainsSyncMessages">
    /// False for a replicated collection, which copies what it needs from StateSync messages and, if <see cref="CopiesEntries"/> is true,
    /// from AppendEntries messages. True for a group that keeps slices of both.
    /// </param>
    public static bool IsRetained(ReadOnlySpan<byte> message, bool retainsSyncMessages)
    {
        if (message.IsEmpty)
            return false;
        var kind = (RaftMessageKind)message[0];
        if (kind == RaftMessageKind.AppendEntries)
        {
            var entryCount = ReadEntryCount(message);
            return entryCount > 0 && (retainsSyncMessages || !CopiesEntries(message.Length, entryCount));
        }

        if (kind == RaftMessageKind.Forward) // the second byte is the subtype; only an acknowledgement has no payload to keep
            return message.Length > 1 && message[1] != (byte)ForwardMessage.Kind.CommandAck;
        return kind == RaftMessageKind.StateSync && retainsSyncMessages;
    }

    /// <summary>
    /// Whether a collection's follower copies each entry of an AppendEntries message into its own array. A collection stores entry bytes as
    /// its data, so one stored slice would keep the whole message alive. Other state machines decode their commands and would gain nothing.
    /// </summary>
    public static bool CopiesEntries(int messageBytes, int entryCount) =>
        entryCount > 1 && messageBytes / entryCount >= MinCopiedEntryBytes && messageBytes <= MaxCopiedMessageBytes;

    public static bool IsInRange(Term term) => term.Value < TermAndIndexLimit;

    public static bool IsInRange(LogIndex index) => index.Value < TermAndIndexLimit;

    // The term must be 0 if and only if the index is 0, which denotes an empty log.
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

    // Returns 0 for a malformed message, because Raft rejects such a message without retaining it.
    private static int ReadEntryCount(ReadOnlySpan<byte> message)
    {
        var reader = new PostcardReader(message);
        var hasHeader = reader.TryReadByte(out _) // the message kind
            && Term.TryRead(ref reader, out _)
            && reader.TryReadRaw(PeerId.Length, out _) // the leader
            && LogCursor.TryRead(ref reader, out _); // the previous entry
        return hasHeader && reader.TryReadCount(minimumElementSize: 1, out var count) ? count : 0;
    }

    /// <summary>Reads a cursor and checks its range. As in <see cref="PostcardFields"/>, an error marks the reader as invalid.</summary>
    public static LogCursor ReadCursor(this ref PostcardReader reader) =>
        LogCursor.TryRead(ref reader, out var cursor) && reader.Require(IsInRange(cursor)) ? cursor : default;

    /// <summary>Reads an index and checks its range. As in <see cref="PostcardFields"/>, an error marks the reader as invalid.</summary>
    public static LogIndex ReadIndex(this ref PostcardReader reader) => new(reader.ReadUInt64(TermAndIndexLimit - 1));

    public static Term ReadTerm(this ref PostcardReader reader) => new(reader.ReadUInt64(TermAndIndexLimit - 1));

    /// <summary>Writes a type-length-value field.</summary>
    public static void WriteTlv(this ref PostcardWriter writer, ulong type, scoped ReadOnlySpan<byte> value)
    {
        writer.WriteUInt64(type);
        writer.WriteBytes(value);
    }
}

internal enum RaftMessageKind : byte
{
    AppendEntries = 0,
    AppendEntriesResponse = 1,
    RequestVote = 2,
    RequestVoteResponse = 3,

    /// <summary>A forwarded command or query, or the leader's response.</summary>
    Forward = 4,

    /// <summary>A message of log replay or snapshot transfer.</summary>
    StateSync = 5,

    /// <summary>
    /// A member's durable term and commit index, sent only between members with disks. The .NET tags start at 64 to avoid future Rust tags.
    /// </summary>
    DurableWatermark = 64,

    /// <summary>
    /// Asks an idle leader to resume its Raft heartbeats. A leader pauses them only on a connection that has one heartbeat for all its groups.
    /// </summary>
    Wake = 65,

    /// <summary>Reports the progress of a graceful departure. Sent only to members that support it.</summary>
    Leaving = 66,

    /// <summary>
    /// The sender has lost contact with the leader and asks whether it may start an election. Sent only to members that support pre-vote.
    /// </summary>
    PreVote = 67,

    /// <summary>Grants a pre-vote, because the sender has no contact with a leader either.</summary>
    PreVoteGranted = 68,

    /// <summary>
    /// Identifies the bootstrap or recovery that started the sender's log. Sent only to members that support it; handled outside the Raft core.
    /// </summary>
    History = 69,

    /// <summary>Asks the leader to activate a feature level (a state machine version). Sent only to a leader that supports that level.</summary>
    ActivateLevel = 70,

    /// <summary>
    /// Asks the leader to seal the group (make it read-only), or reports that the sender agrees to unseal it. Sent only at feature level 2
    /// or above.
    /// </summary>
    Seal = 71,

    /// <summary>Compares the hashes of the members' states. Sent only to members that support it.</summary>
    Verify = 72,

    /// <summary>Asks for a <see cref="LatencyReport"/>. Sent only to members that support it.</summary>
    LatencyProbe = 73,

    /// <summary>The sender's leadership preference, and how fast its disk is and its writes would be.</summary>
    LatencyReport = 74,

    /// <summary>The members with which the leader has a bond. Sent only to members that announce a release hash.</summary>
    MemberList = 75,

    /// <summary>Declares whether the sender needs this bond. Sent only to members that announce a release hash.</summary>
    Spare = 76,

    /// <summary>Asks a member to retain the entries after a snapshot that the sender is receiving. Sent only to members that support it.</summary>
    Retain = 77,
}
