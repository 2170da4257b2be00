using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>What a message of a broadcast is.</summary>
internal enum SpeechKind : byte
{
    /// <summary>A datum follows.</summary>
    Datum = 0,

    /// <summary>The first message of a connection: the last datum that does not come on it.</summary>
    Opening = 1,

    /// <summary>A datum follows that was said before the connection was made.</summary>
    Repetition = 2,

    /// <summary>The last message of a speaker that ends in good order: its last datum.</summary>
    Farewell = 3,
}

/// <summary>The beginning of each message of a broadcast (docs/protocol/streams.md#broadcasts).</summary>
/// <param name="Kind">What the message is.</param>
/// <param name="Number">Of a datum; a speaker counts from 1.</param>
/// <param name="Age">Opening and repetition: how long ago that datum was said.</param>
/// <param name="Session">Opening: tells a speaker from the earlier ones of its node.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SpeechHeader(SpeechKind Kind, ulong Number, TimeSpan Age = default, ulong Session = 0)
{
    /// <summary>The length before a datum, and of a farewell.</summary>
    public const int DatumLength = 1 + sizeof(ulong);

    /// <summary>The length before a datum that is repeated.</summary>
    public const int RepetitionLength = DatumLength + sizeof(uint);

    private const int OpeningLength = RepetitionLength + sizeof(ulong);

    private int Length => LengthOf(Kind);

    /// <summary>Takes it off a message.</summary>
    public static bool TryRead(ref ReadOnlySpan<byte> message, out SpeechHeader header)
    {
        header = default;
        if (message is not [<= (byte)SpeechKind.Farewell and var kind, ..] || message.Length < LengthOf((SpeechKind)kind))
            return false;
        header = new((SpeechKind)kind, BinaryPrimitives.ReadUInt64LittleEndian(message[1..]));
        if (header.Length >= RepetitionLength)
            header = header with { Age = TimeSpan.FromMilliseconds(BinaryPrimitives.ReadUInt32LittleEndian(message[DatumLength..])) };
        if (header.Length == OpeningLength)
            header = header with { Session = BinaryPrimitives.ReadUInt64LittleEndian(message[RepetitionLength..]) };
        message = message[header.Length..];
        return true;
    }

    /// <summary>Writes it over the beginning of a message.</summary>
    public void Write(Span<byte> message)
    {
        message[0] = (byte)Kind;
        BinaryPrimitives.WriteUInt64LittleEndian(message[1..], Number);
        if (Length >= RepetitionLength)
            BinaryPrimitives.WriteUInt32LittleEndian(message[DatumLength..], (uint)Math.Min(Age.Ticks / TimeSpan.TicksPerMillisecond, uint.MaxValue));
        if (Length == OpeningLength)
            BinaryPrimitives.WriteUInt64LittleEndian(message[RepetitionLength..], Session);
    }

    /// <summary>A whole message.</summary>
    public byte[] Encode(ReadOnlySpan<byte> datum = default)
    {
        var message = new byte[Length + datum.Length];
        Write(message);
        datum.CopyTo(message.AsSpan(Length));
        return message;
    }

    private static int LengthOf(SpeechKind kind) => kind switch
    {
        SpeechKind.Opening => OpeningLength,
        SpeechKind.Repetition => RepetitionLength,
        _ => DatumLength,
    };
}
