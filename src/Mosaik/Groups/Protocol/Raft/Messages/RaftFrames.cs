using System.Diagnostics;
using System.Numerics;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>Serializes each Raft message once, into a frame that can be sent on any number of connections.</summary>
/// <remarks>A <see cref="MessageTail"/> holds the optional extension fields that follow a message's standard fields.</remarks>
internal static class RaftFrames
{
    private const int MaxVarintBytes = 10;

    // An upper bound for everything in a message except its entries, commands, query or result.
    private const int MaxFixedFieldBytes = 128 + MessageTail.MaxLength;

    /// <summary>
    /// Serializes the entries after <paramref name="previous"/>, whose lengths add up to <paramref name="entryBytes"/>. Without entries, the
    /// message is a heartbeat.
    /// </summary>
    public static SharedFrame EncodeAppendEntries(
        Term term, PeerId leader, LogCursor previous, ReadOnlySpan<LogEntry> entries, long entryBytes, LogIndex commit,
        MessageTail extensionFields)
    {
        var frame = SharedFrame.Rent(checked((int)(MaxFixedFieldBytes + entryBytes + (entries.Length * 2L * MaxVarintBytes))));
        var writer = BeginMessage(frame, RaftMessageKind.AppendEntries);
        term.Write(ref writer);
        writer.WriteRaw(leader.AsSpan());
        previous.Write(ref writer);
        writer.WriteCount(entries.Length);
        foreach (ref readonly var entry in entries)
        {
            entry.Term.Write(ref writer);
            writer.WriteBytes(entry.Bytes.Span);
        }

        commit.Write(ref writer);
        extensionFields.Write(ref writer);
        return EndMessage(frame, ref writer);
    }

    public static SharedFrame EncodeAppendEntriesResponse(Term term, LogIndex last, Vote vote, MessageTail extensionFields)
    {
        var frame = SharedFrame.Rent(MaxFixedFieldBytes);
        var writer = BeginMessage(frame, RaftMessageKind.AppendEntriesResponse);
        term.Write(ref writer);
        last.Write(ref writer);
        writer.WriteByte((byte)vote);
        extensionFields.Write(ref writer);
        return EndMessage(frame, ref writer);
    }

    // When a network partition heals, "side" describes the candidate's side of it. "lineage" is an id that distinguishes logs that were
    // bootstrapped separately. In a leadership transfer, the candidate names itself as the old leader's successor.
    public static SharedFrame EncodeRequestVote(
        Term term, PeerId candidate, LogCursor last, bool isLeadershipTransfer = false, PartitionSide? side = null, UniqueId? lineage = null)
    {
        var frame = SharedFrame.Rent(MaxFixedFieldBytes);
        var writer = BeginMessage(frame, RaftMessageKind.RequestVote);
        term.Write(ref writer);
        writer.WriteRaw(candidate.AsSpan());
        last.Write(ref writer);
        var sentLineage = side is null ? null : lineage;
        var extensionFields = new MessageTail(sentLineage, Round: null) { Successor = isLeadershipTransfer ? candidate : null, Side = side };
        extensionFields.Write(ref writer);
        return EndMessage(frame, ref writer);
    }

    public static SharedFrame EncodeRequestVoteResponse(Term term, Vote vote)
    {
        var frame = SharedFrame.Rent(MaxFixedFieldBytes);
        var writer = BeginMessage(frame, RaftMessageKind.RequestVoteResponse);
        term.Write(ref writer);
        writer.WriteByte((byte)vote);
        return EndMessage(frame, ref writer);
    }

    // Forward messages carry a follower's commands and queries to the leader, and the leader's answers back. If a term is given, a leader
    // of any other term ignores the commands.
    public static SharedFrame EncodeForwardCommand(ReadOnlySpan<ReadOnlyMemory<byte>> commands, ulong? requestId, Term? term = null)
    {
        long size = MaxFixedFieldBytes;
        foreach (var command in commands)
            size += command.Length + MaxVarintBytes;
        var frame = SharedFrame.Rent(checked((int)size));
        var writer = BeginMessage(frame, RaftMessageKind.Forward);
        writer.WriteVariant((uint)ForwardMessage.Kind.Command);
        writer.WriteCount(commands.Length);
        foreach (var command in commands)
            writer.WriteBytes(command.Span);
        writer.WriteOption(requestId is not null);
        if (requestId is { } id)
            writer.WriteUInt64(id);
        new MessageTail { Term = term }.Write(ref writer);
        return EndMessage(frame, ref writer);
    }

    /// <summary>The encoded size of commands in a message, including their length prefixes.</summary>
    public static long GetEncodedSize(ReadOnlySpan<ReadOnlyMemory<byte>> commands)
    {
        const int BitsPerVarintByte = 7;
        long size = 0;
        foreach (var command in commands)
            size += command.Length + 1 + (BitOperations.Log2((uint)command.Length) / BitsPerVarintByte);
        return size;
    }

    public static SharedFrame EncodeForwardCommandAck(ulong requestId, LogRange assignedRange)
    {
        var frame = SharedFrame.Rent(MaxFixedFieldBytes);
        var writer = BeginMessage(frame, RaftMessageKind.Forward);
        writer.WriteVariant((uint)ForwardMessage.Kind.CommandAck);
        writer.WriteUInt64(requestId);
        assignedRange.Write(ref writer);
        return EndMessage(frame, ref writer);
    }

    public static SharedFrame EncodeForwardQuery(ReadOnlySpan<byte> query, ulong requestId, Term? term = null)
    {
        var frame = SharedFrame.Rent(checked(MaxFixedFieldBytes + query.Length));
        var writer = BeginMessage(frame, RaftMessageKind.Forward);
        writer.WriteVariant((uint)ForwardMessage.Kind.Query);
        writer.WriteBytes(query);
        writer.WriteUInt64(requestId);
        new MessageTail { Term = term }.Write(ref writer);
        return EndMessage(frame, ref writer);
    }

    public static SharedFrame EncodeForwardQueryResponse(ulong requestId, ReadOnlySpan<byte> result, LogIndex position)
    {
        var frame = SharedFrame.Rent(checked(MaxFixedFieldBytes + result.Length));
        var writer = BeginMessage(frame, RaftMessageKind.Forward);
        writer.WriteVariant((uint)ForwardMessage.Kind.QueryResponse);
        writer.WriteUInt64(requestId);
        writer.WriteBytes(result);
        position.Write(ref writer);
        return EndMessage(frame, ref writer);
    }

    // The kind is PreVote or PreVoteGranted. A grant echoes the request.
    public static SharedFrame EncodePreVote(RaftMessageKind kind, in PreVote request)
    {
        var frame = SharedFrame.Rent(MaxFixedFieldBytes);
        var writer = BeginMessage(frame, kind);
        request.Term.Write(ref writer);
        request.Last.Write(ref writer);
        return EndMessage(frame, ref writer);
    }

    // Asks to enable a newer version (feature level) of the state machine.
    public static SharedFrame EncodeActivateLevel(int featureLevel) => Encode(RaftMessageKind.ActivateLevel, [(byte)featureLevel]);

    // Asks to seal the group (make it read-only), or to unseal it.
    public static SharedFrame EncodeSealRequest(bool isSealed) => Encode(RaftMessageKind.Seal, [isSealed ? (byte)1 : (byte)0]);

    // Asks an idle leader to resume its heartbeats.
    public static SharedFrame EncodeWake() => Encode(RaftMessageKind.Wake, []);

    // A step of a member's graceful shutdown. It is urgent if the member's shutdown timeout is about to expire.
    public static SharedFrame EncodeLeaving(LeavingStep step, bool isUrgent = false, bool requestsHold = false) =>
        Encode(RaftMessageKind.Leaving, isUrgent ? [(byte)step, 1] : requestsHold ? [(byte)step, 2] : [(byte)step]);

    public static SharedFrame Encode(RaftMessageKind kind, ReadOnlySpan<byte> body)
    {
        var frame = SharedFrame.Rent(MaxFixedFieldBytes + body.Length);
        var writer = BeginMessage(frame, kind);
        writer.WriteRaw(body);
        return EndMessage(frame, ref writer);
    }

    /// <summary>Starts writing a message. The frame must be large enough for the whole message.</summary>
    public static PostcardWriter BeginMessage(SharedFrame frame, RaftMessageKind kind)
    {
        var writer = new PostcardWriter(frame.FreeSpan);
        writer.WriteByte(RaftWire.BondTag); // distinguishes Raft messages from other messages on the connection
        writer.WriteByte((byte)kind);
        return writer;
    }

    public static SharedFrame EndMessage(SharedFrame frame, ref PostcardWriter writer)
    {
        // A writer that outgrows the frame switches to another buffer, which means that the computed size was wrong.
        if (!writer.Written.Overlaps(frame.FreeSpan, out var offset) || offset != 0)
            throw new UnreachableException("A message is larger than the buffer that was allocated for it.");
        frame.Seal(writer.Position);
        return frame;
    }
}
