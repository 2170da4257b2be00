using System.Buffers.Binary;

namespace Mosaik.Quic.Wire;

/// <summary>
/// Variable-length integers (RFC 9000 §16). The top two bits of the first byte select a big-endian encoding of 1, 2, 4 or 8 bytes. Reading
/// accepts non-minimal encodings; only <see cref="WriteFixed"/> produces them.
/// </summary>
internal static class VarInt
{
    /// <summary>The largest number with an encoding, 2^62 − 1.</summary>
    public const ulong MaxValue = (1UL << 62) - 1;

    public const int MaxTwoByteValue = (1 << 14) - 1;

    /// <summary>The length of the shortest encoding: 1, 2, 4 or 8.</summary>
    public static int GetLength(ulong value)
    {
        if (value < 1UL << 6)
            return 1;
        if (value < 1UL << 14)
            return 2;
        return value < 1UL << 30 ? 4 : 8;
    }

    /// <summary>Reads a value from the start of <paramref name="source"/>. Returns false if it is truncated.</summary>
    public static bool TryRead(ReadOnlySpan<byte> source, out ulong value, out int length)
    {
        if (source.IsEmpty)
        {
            value = 0;
            length = 0;
            return false;
        }
        var first = source[0];
        length = 1 << (first >> 6);
        if (length > source.Length)
        {
            value = 0;
            return false;
        }
        value = length switch
        {
            1 => first,
            2 => BinaryPrimitives.ReadUInt16BigEndian(source) & 0x3fffu,
            4 => BinaryPrimitives.ReadUInt32BigEndian(source) & 0x3fff_ffffu,
            _ => BinaryPrimitives.ReadUInt64BigEndian(source) & MaxValue,
        };
        return true;
    }

    /// <summary>Reads a value and advances <paramref name="position"/>. Returns false, without advancing, if it is truncated.</summary>
    public static bool TryRead(ReadOnlySpan<byte> source, ref int position, out ulong value)
    {
        if (!TryRead(source[position..], out value, out var length))
            return false;
        position += length;
        return true;
    }

    /// <summary>Writes the shortest encoding and returns its length. The destination must be large enough.</summary>
    public static int Write(Span<byte> destination, ulong value)
    {
        var length = GetLength(value);
        WriteFixed(destination, value, length);
        return length;
    }

    /// <summary>Writes a value in exactly 1, 2, 4 or 8 bytes, for length fields that are patched later.</summary>
    public static void WriteFixed(Span<byte> destination, ulong value, int length)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(value, MaxValue);
        ArgumentOutOfRangeException.ThrowIfLessThan(length, GetLength(value));
        switch (length)
        {
            case 1:
                destination[0] = (byte)value;
                break;
            case 2:
                BinaryPrimitives.WriteUInt16BigEndian(destination, (ushort)(value | 0x4000));
                break;
            case 4:
                BinaryPrimitives.WriteUInt32BigEndian(destination, (uint)value | 0x8000_0000);
                break;
            case 8:
                BinaryPrimitives.WriteUInt64BigEndian(destination, value | 0xc000_0000_0000_0000);
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(length));
        }
    }
}
