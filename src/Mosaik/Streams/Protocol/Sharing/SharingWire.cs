using System.Buffers;
using System.Buffers.Binary;
using Mosaik.Networking;
using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>The first byte of a frame from a producer to a member.</summary>
internal enum ProducerFrame : byte
{
    /// <summary>A slot, a key's hash and a message.</summary>
    Message = 0,

    /// <summary>A slot, a key's hash and the size of a message that exceeds the member's limit.</summary>
    TooLarge = 1,

    /// <summary>The keys of the following messages may have been on another member.</summary>
    NewGeneration = 2,

    /// <summary>The member gets no messages until the members with another key or filter have left.</summary>
    Waiting = 3,

    /// <summary>The producer accepts reports, which are the member's frames after <see cref="MemberFrame.Leaving"/>.</summary>
    AcceptsReports = 4,

    /// <summary>The member must return the messages that it has not started.</summary>
    Recall = 5,

    /// <summary>The member must return the messages that are not running, even if they have failed.</summary>
    RecallAll = 6,

    /// <summary>If the member cannot read the next message, it must skip that message instead of reporting it as unreadable.</summary>
    LastChance = 7,

    /// <summary>The trace context of the next message's writer.</summary>
    Trace = 16,
}

/// <summary>The first byte of a frame from a member to a producer. A list of slots follows.</summary>
internal enum MemberFrame : byte
{
    /// <summary>The messages are finished, or skipped if the slot has <see cref="SharingWire.SkippedFlag"/>.</summary>
    Acknowledgement = 0,

    /// <summary>The member is leaving. It keeps the listed messages, and returns all others.</summary>
    Leaving = 1,

    /// <summary>Not slots, but the member's <see cref="MemberHealth"/> and the bytes that it allows on this link.</summary>
    Status = 2,

    /// <summary>The first attempts of the messages have failed.</summary>
    Failed = 3,

    /// <summary>The member cannot read the messages, and runs no later message of their keys.</summary>
    Unreadable = 4,

    /// <summary>The member has dropped the messages after a recall. The answer ends with a frame that is not full.</summary>
    Returned = 5,
}

/// <summary>A member's opinion of itself, from best to worst.</summary>
internal enum MemberHealth
{
    /// <summary>No message has failed, or the member succeeds with others.</summary>
    Working = 0,

    /// <summary>A message has failed, and no other message has shown yet whether it is at fault.</summary>
    InDoubt = 1,

    /// <summary>The member has been in doubt for a while, without any success.</summary>
    Failing = 2,

    /// <summary>A component of the member's node cannot serve calls.</summary>
    Unready = 3,
}

/// <summary>
/// The frames of a shared subscription after the handshake (docs/protocol/streams.md#shared-subscriptions). A <i>slot</i> identifies an unfinished
/// message, and is reused after the message has been acknowledged.
/// </summary>
internal static class SharingWire
{
    /// <summary>The kind, the slot and the key's hash.</summary>
    public const int MessageHeaderBytes = 1 + sizeof(uint) + sizeof(ulong);

    public const int MaxTraceBytes = 2048;
    public const int MaxSlotsPerFrame = 1024;
    public const int MaxMemberFrameBytes = 1 + (MaxSlotsPerFrame * sizeof(uint));
    public const uint SkippedFlag = 0x8000_0000;

    /// <summary>A producer sends a message only while the link's unacknowledged messages have fewer bytes.</summary>
    public const long WindowBytes = 64L * 1024 * 1024;

    /// <summary>Replaces <see cref="WindowBytes"/> until the first status of a member that sends reports.</summary>
    public const long InitialWindowBytes = 256 * 1024;

    /// <summary>The producer has given the member's messages to other members, because the member was silent or has connected again.</summary>
    public static readonly CloseCode MemberReplaced = new(10408);

    /// <summary>The producer cannot read the key's property from its messages.</summary>
    public static readonly CloseCode UnknownKey = new(10422);

    /// <summary>Whether a producer that closes a link with this code delivers the link's unacknowledged messages again.</summary>
    public static bool IsRedelivering(CloseCode? code) =>
        code == MemberReplaced || code == CloseCode.NotAllowed || code == CloseCode.ProtocolViolation || code == CloseCode.Success;

    public static void WriteNotice(IBufferWriter<byte> output, ProducerFrame kind) => output.Write<byte>([0, 0, 0, 1, (byte)kind]);

    public static void WriteTrace(IBufferWriter<byte> output, ReadOnlySpan<byte> trace)
    {
        BinaryPrimitives.WriteInt32BigEndian(output.GetSpan(SharedFrame.HeaderLength), 1 + trace.Length);
        output.Advance(SharedFrame.HeaderLength);
        output.Write<byte>([(byte)ProducerFrame.Trace]);
        output.Write(trace);
    }

    public static void WriteMessage(IBufferWriter<byte> output, int slot, ulong key, ReadOnlySpan<byte> payload, int maxBytes)
    {
        var isTooLarge = payload.Length > maxBytes;
        var length = MessageHeaderBytes + (isTooLarge ? sizeof(uint) : payload.Length);
        var frame = output.GetSpan(SharedFrame.HeaderLength + length);
        BinaryPrimitives.WriteInt32BigEndian(frame, length);
        frame = frame[SharedFrame.HeaderLength..];
        frame[0] = (byte)(isTooLarge ? ProducerFrame.TooLarge : ProducerFrame.Message);
        BinaryPrimitives.WriteInt32LittleEndian(frame[1..], slot);
        BinaryPrimitives.WriteUInt64LittleEndian(frame[(1 + sizeof(uint))..], key);
        if (isTooLarge)
            BinaryPrimitives.WriteInt32LittleEndian(frame[MessageHeaderBytes..], payload.Length);
        else
            payload.CopyTo(frame[MessageHeaderBytes..]);
        output.Advance(SharedFrame.HeaderLength + length);
    }

    /// <summary>Reads the header of a producer's frame. The body of a message follows at <see cref="MessageHeaderBytes"/>.</summary>
    public static bool TryReadHeader(ReadOnlySpan<byte> frame, out ProducerFrame kind, out uint slot, out ulong key)
    {
        (kind, slot, key) = (frame.IsEmpty ? default : (ProducerFrame)frame[0], 0, 0);
        if (kind is >= ProducerFrame.NewGeneration and <= ProducerFrame.LastChance)
            return frame.Length == 1;
        if (kind == ProducerFrame.Trace)
            return frame.Length <= 1 + MaxTraceBytes;
        if (kind == ProducerFrame.Message ? frame.Length < MessageHeaderBytes : kind != ProducerFrame.TooLarge || frame.Length != MessageHeaderBytes + sizeof(uint))
            return false;
        slot = BinaryPrimitives.ReadUInt32LittleEndian(frame[1..]);
        key = BinaryPrimitives.ReadUInt64LittleEndian(frame[(1 + sizeof(uint))..]);
        return slot < SkippedFlag;
    }

    public static byte[] EncodeSlots(MemberFrame kind, ReadOnlySpan<uint> slots)
    {
        var frame = new byte[1 + (slots.Length * sizeof(uint))];
        frame[0] = (byte)kind;
        for (var i = 0; i < slots.Length; i++)
            BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(1 + (i * sizeof(uint))), slots[i]);
        return frame;
    }

    /// <summary>Validates a member's frame, and counts its slots.</summary>
    public static bool TryReadSlots(ReadOnlySpan<byte> frame, out MemberFrame kind, out int count)
    {
        (kind, count) = (frame.IsEmpty ? default : (MemberFrame)frame[0], frame.Length / sizeof(uint));
        return frame.Length % sizeof(uint) == 1 && count <= MaxSlotsPerFrame && kind <= MemberFrame.Returned;
    }

    public static uint GetSlot(ReadOnlySpan<byte> frame, int index) => BinaryPrimitives.ReadUInt32LittleEndian(frame[(1 + (index * sizeof(uint)))..]);
}
