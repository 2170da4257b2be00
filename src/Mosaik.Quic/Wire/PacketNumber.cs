namespace Mosaik.Quic.Wire;

/// <summary>
/// Encodes and decodes truncated packet numbers (RFC 9000 §17.1, Appendix A.2 and A.3). The sender writes the lowest 1 to 4 bytes, and the
/// receiver reconstructs the rest from the largest number it has received. A peer's first packet number need not be 0, so "no packet yet"
/// is represented as null.
/// </summary>
internal static class PacketNumber
{
    /// <summary>The largest packet number, 2^62 − 1. A connection must close before it reaches this number (RFC 9000 §12.3).</summary>
    public const ulong MaxValue = VarInt.MaxValue;

    /// <summary>
    /// Returns how many bytes of <paramref name="packetNumber"/> to send: enough to represent twice its distance from
    /// <paramref name="largestAcknowledged"/> (null if nothing is acknowledged).
    /// </summary>
    public static int GetEncodedLength(ulong packetNumber, ulong? largestAcknowledged)
    {
        var unacknowledgedCount = largestAcknowledged is { } acknowledged ? packetNumber - acknowledged : packetNumber + 1;
        // Appendix A.2: an n-bit packet number covers a distance of up to 2^(n-1).
        if (unacknowledgedCount <= 1UL << 7)
            return 1;
        if (unacknowledgedCount <= 1UL << 15)
            return 2;
        return unacknowledgedCount <= 1UL << 23 ? 3 : 4;
    }

    /// <summary>Writes the <paramref name="length"/> lowest bytes of the number.</summary>
    public static void Write(Span<byte> destination, ulong packetNumber, int length)
    {
        for (var i = length - 1; i >= 0; i--)
        {
            destination[i] = (byte)packetNumber;
            packetNumber >>= 8;
        }
    }

    /// <summary>
    /// Reconstructs the full number: the value closest to <paramref name="largestReceived"/> + 1 (or to 0 if null) whose lowest
    /// <paramref name="length"/> bytes equal <paramref name="truncated"/> (RFC 9000 A.3).
    /// </summary>
    public static ulong Decode(uint truncated, int length, ulong? largestReceived)
    {
        var expected = largestReceived is { } largest ? largest + 1 : 0;
        var window = 1UL << (length * 8);
        var halfWindow = window / 2;
        var candidate = (expected & ~(window - 1)) | truncated;
        if (candidate + halfWindow <= expected && candidate < (1UL << 62) - window)
            return candidate + window;
        // The MaxValue check is an addition to Appendix A.3. It keeps the result within the valid range.
        if ((candidate > expected + halfWindow || candidate > MaxValue) && candidate >= window)
            return candidate - window;
        return candidate;
    }
}
