using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>The kind of a broadcast frame.</summary>
internal enum BroadcastFrameKind : byte
{
    /// <summary>A new message follows the header.</summary>
    Message = 0,

    /// <summary>The first frame of a connection. It carries the sequence number of the newest message that can no longer be replayed.</summary>
    Opening = 1,

    /// <summary>A replayed message follows the header. It was originally sent before the connection opened.</summary>
    Replay = 2,

    /// <summary>
    /// The last frame from a sender that closes gracefully. It carries the sequence number of the sender's last message, or 0 if the
    /// listener is known to have missed nothing.
    /// </summary>
    Departure = 3,
}

/// <summary>
/// The header of each broadcast frame (docs/protocol/streams.md#broadcasts). A sender replays its recent messages to each listener that connects.
/// The fields are little-endian: kind (1 byte), sequence (8), and, depending on the kind, age in milliseconds (4) and session (8).
/// </summary>
/// <param name="Kind">The kind of frame.</param>
/// <param name="Sequence">The message's sequence number. Each sender starts at 1.</param>
/// <param name="Age">For Opening and Replay: the time since the message with this sequence number was sent.</param>
/// <param name="Session">For Opening: distinguishes this sender from earlier senders on the same node.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct BroadcastHeader(BroadcastFrameKind Kind, ulong Sequence, TimeSpan Age = default, ulong Session = 0)
{
    /// <summary>The length of a Message or Departure header.</summary>
    public const int MessageHeaderLength = 1 + sizeof(ulong);

    public const int ReplayHeaderLength = MessageHeaderLength + sizeof(uint);

    private const int OpeningHeaderLength = ReplayHeaderLength + sizeof(ulong);

    private int Length => GetHeaderLength(Kind);

    private uint AgeInMilliseconds => (uint)Math.Min(Age.Ticks / TimeSpan.TicksPerMillisecond, uint.MaxValue);

    /// <summary>Parses a header and advances <paramref name="message"/> past it.</summary>
    public static bool TryRead(ref ReadOnlySpan<byte> message, out BroadcastHeader header)
    {
        header = default;
        if (message.IsEmpty)
            return false;
        var kind = (BroadcastFrameKind)message[0];
        if (kind > BroadcastFrameKind.Departure || message.Length < GetHeaderLength(kind))
            return false;
        header = new(kind, BinaryPrimitives.ReadUInt64LittleEndian(message[1..]));
        if (header.Length >= ReplayHeaderLength)
            header = header with { Age = TimeSpan.FromMilliseconds(BinaryPrimitives.ReadUInt32LittleEndian(message[MessageHeaderLength..])) };
        if (header.Length == OpeningHeaderLength)
            header = header with { Session = BinaryPrimitives.ReadUInt64LittleEndian(message[ReplayHeaderLength..]) };
        message = message[header.Length..];
        return true;
    }

    public void Write(Span<byte> message)
    {
        message[0] = (byte)Kind;
        BinaryPrimitives.WriteUInt64LittleEndian(message[1..], Sequence);
        if (Length >= ReplayHeaderLength)
            BinaryPrimitives.WriteUInt32LittleEndian(message[MessageHeaderLength..], AgeInMilliseconds);
        if (Length == OpeningHeaderLength)
            BinaryPrimitives.WriteUInt64LittleEndian(message[ReplayHeaderLength..], Session);
    }

    /// <summary>Encodes the header followed by a payload.</summary>
    public byte[] Encode(ReadOnlySpan<byte> payload = default)
    {
        var message = new byte[Length + payload.Length];
        Write(message);
        payload.CopyTo(message.AsSpan(Length));
        return message;
    }

    private static int GetHeaderLength(BroadcastFrameKind kind) => kind switch
    {
        BroadcastFrameKind.Opening => OpeningHeaderLength,
        BroadcastFrameKind.Replay => ReplayHeaderLength,
        _ => MessageHeaderLength,
    };
}
