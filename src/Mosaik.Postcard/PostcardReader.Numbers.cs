using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace Mosaik.Postcard;

// Reads numbers. An integer is a varint: 7 bits per byte, low bits first, with the high (continuation) bit set on all bytes but the last.
// A varint of maxBytes bytes overflows its type if the last byte exceeds lastByteMax. A canonical reader also rejects overlong varints.
public ref partial struct PostcardReader
{
    private const ulong ContinuationBits = 0x8080_8080_8080_8080;

    /// <summary>Reads an unsigned 16-bit integer, encoded as a varint of at most 3 bytes.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if the value is truncated or out of range.</returns>
    public bool TryReadUInt16(out ushort value)
    {
        if (TryReadOneByteVarint(out var singleByte))
        {
            value = (ushort)singleByte;
            return true;
        }

        var success = TryReadVarint(maxBytes: 3, lastByteMax: 0x03, out var value64);
        value = (ushort)value64;
        return success;
    }

    /// <summary>Reads an unsigned 32-bit integer, encoded as a varint of at most 5 bytes.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if the value is truncated or out of range.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryReadUInt32(out uint value)
    {
        if (TryReadOneByteVarint(out value))
            return true;
        var success = TryReadVarint(maxBytes: 5, lastByteMax: 0x0F, out var value64);
        value = (uint)value64;
        return success;
    }

    /// <summary>Reads an unsigned 64-bit integer, encoded as a varint of at most 10 bytes.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if the value is truncated or out of range.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryReadUInt64(out ulong value)
    {
        if (TryReadOneByteVarint(out var singleByte))
        {
            value = singleByte;
            return true;
        }

        return TryReadVarint(maxBytes: 10, lastByteMax: 0x01, out value);
    }

    /// <summary>Reads an unsigned 128-bit integer, encoded as a varint of at most 19 bytes.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if the value is truncated or out of range.</returns>
    public bool TryReadUInt128(out UInt128 value) => TryReadVarintByBytes(Unread, maxBytes: 19, lastByteMax: 0x03, out value);

    /// <summary>Reads a signed 16-bit integer, encoded as a zigzag varint of at most 3 bytes.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if the value is truncated or out of range.</returns>
    public bool TryReadInt16(out short value)
    {
        var success = TryReadUInt16(out var zigzag);
        value = (short)((zigzag >> 1) ^ -(zigzag & 1));
        return success;
    }

    /// <summary>Reads a signed 32-bit integer, encoded as a zigzag varint of at most 5 bytes.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if the value is truncated or out of range.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryReadInt32(out int value)
    {
        var success = TryReadUInt32(out var zigzag);
        value = (int)(zigzag >> 1) ^ -(int)(zigzag & 1);
        return success;
    }

    /// <summary>Reads a signed 64-bit integer, encoded as a zigzag varint of at most 10 bytes.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if the value is truncated or out of range.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryReadInt64(out long value)
    {
        var success = TryReadUInt64(out var zigzag);
        value = (long)(zigzag >> 1) ^ -(long)(zigzag & 1);
        return success;
    }

    /// <summary>Reads a signed 128-bit integer, encoded as a zigzag varint of at most 19 bytes.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if the value is truncated or out of range.</returns>
    public bool TryReadInt128(out Int128 value)
    {
        var success = TryReadUInt128(out var zigzag);
        value = (Int128)(zigzag >> 1) ^ -(Int128)(zigzag & 1);
        return success;
    }

    /// <summary>Reads a 4-byte little-endian IEEE 754 number. All bit patterns are preserved.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if not enough bytes remain.</returns>
    public bool TryReadSingle(out float value)
    {
        var success = TryReadRaw(sizeof(float), out var bytes);
        value = success ? BinaryPrimitives.ReadSingleLittleEndian(bytes) : 0;
        return success;
    }

    /// <summary>Reads an 8-byte little-endian IEEE 754 number. All bit patterns are preserved.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False if not enough bytes remain.</returns>
    public bool TryReadDouble(out double value)
    {
        var success = TryReadRaw(sizeof(double), out var bytes);
        value = success ? BinaryPrimitives.ReadDoubleLittleEndian(bytes) : 0;
        return success;
    }

    /// <summary>Reads the variant index of an enum and checks it against the number of variants.</summary>
    /// <param name="variantCount">The number of variants.</param>
    /// <param name="variant">The index, below <paramref name="variantCount"/>.</param>
    /// <returns>False when the variant is unknown.</returns>
    public bool TryReadVariant(uint variantCount, out uint variant)
    {
        var start = _position;
        if (!TryReadUInt32(out variant))
            return false;
        return variant < variantCount || Fail(PostcardError.InvalidVariant, start);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryReadOneByteVarint(out uint value)
    {
        var position = _position;
        var input = _input;
        if ((uint)position < (uint)input.Length)
        {
            value = input[position];
            if (value < 0x80)
            {
                _position = position + 1;
                return true;
            }
        }

        value = 0;
        return false;
    }

    // With at least 8 bytes left, decode the varint from one 64-bit word: find the first byte without a continuation bit, and pack the
    // 7-bit groups. Longer varints, and those near the end of the input, are decoded byte by byte.
    private bool TryReadVarint(int maxBytes, byte lastByteMax, out ulong value)
    {
        var remaining = _input[_position..];
        if (BinaryPrimitives.TryReadUInt64LittleEndian(remaining, out var word))
        {
            var stopBits = ~word & ContinuationBits;
            if (stopBits != 0)
            {
                var stopBit = BitOperations.TrailingZeroCount(stopBits);
                var length = (stopBit + 1) >> 3;
                var lastByte = (byte)(word >> (stopBit - 7));
                if (length < maxBytes || (length == maxBytes && lastByte <= lastByteMax))
                {
                    value = PackGroups(word & (ulong.MaxValue >> (63 - stopBit)));
                    _position += length;
                    if (_isCanonical && lastByte == 0 && length > 1)
                        return Fail(PostcardError.NotCanonical, _position - length);
                    return true;
                }

                value = 0;
                return Fail(PostcardError.VarintRange);
            }
        }

        return TryReadVarintByBytes(remaining, maxBytes, lastByteMax, out value);
    }

    private bool TryReadVarintByBytes<T>(scoped ReadOnlySpan<byte> remaining, int maxBytes, byte lastByteMax, out T value)
        where T : struct, IBinaryInteger<T>
    {
        value = T.Zero;
        var availableBytes = Math.Min(remaining.Length, maxBytes);
        for (var i = 0; i < availableBytes; i++)
        {
            var nextByte = remaining[i];
            if (i == maxBytes - 1 && nextByte > lastByteMax)
                break;
            value |= T.CreateTruncating(nextByte & 0x7Fu) << (7 * i);
            if (nextByte >= 0x80)
                continue;
            if (_isCanonical && nextByte == 0 && i > 0)
                return Fail(PostcardError.NotCanonical);
            _position += i + 1;
            return true;
        }

        return Fail(availableBytes < maxBytes ? PostcardError.EndOfInput : PostcardError.VarintRange);
    }

    // Removes bit 7 of every byte: eight groups of seven bits become one number.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong PackGroups(ulong word)
    {
        if (Bmi2.X64.IsSupported)
            return Bmi2.X64.ParallelBitExtract(word, ~ContinuationBits);
        word &= ~ContinuationBits;
        word = (word & 0x007F_007F_007F_007F) | ((word & 0x7F00_7F00_7F00_7F00) >> 1);
        word = (word & 0x0000_3FFF_0000_3FFF) | ((word & 0x3FFF_0000_3FFF_0000) >> 2);
        return (word & 0x0000_0000_0FFF_FFFF) | ((word & 0x0FFF_FFFF_0000_0000) >> 4);
    }
}
