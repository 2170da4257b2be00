using System.Buffers.Binary;

namespace Mosaik.Cli.Bench;

/// <summary>The header of a <c>mosaik bench streams</c> message: its sequence number, scheduled send time and phase.</summary>
internal static class BenchMessage
{
    public const int MinLength = 17;

    /// <summary>The phase value that marks the last message of a run.</summary>
    public const byte EndPhase = 2;

    /// <summary>The phase value that marks the measured messages, which follow the warm-up.</summary>
    public const byte MeasurementPhase = 1;

    public static void Write(Span<byte> message, long sequence, long timestamp, byte phase)
    {
        BinaryPrimitives.WriteInt64LittleEndian(message, sequence);
        BinaryPrimitives.WriteInt64LittleEndian(message[8..], timestamp);
        message[16] = phase;
    }

    public static bool TryRead(ReadOnlySpan<byte> message, out long sequence, out long timestamp, out byte phase)
    {
        (sequence, timestamp, phase) = (0, 0, 0);
        if (message.Length < MinLength)
            return false;
        sequence = BinaryPrimitives.ReadInt64LittleEndian(message);
        timestamp = BinaryPrimitives.ReadInt64LittleEndian(message[8..]);
        phase = message[16];
        return true;
    }
}
