using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes and decodes runs of one- and two-byte varints with SIMD: 16 at a time, or 32 with AVX-512 VBMI2.</summary>
/// <remarks>
/// <para>Writing expands 16 integers below 2^14 into two-byte lanes, low 7 bits first. A value below 0x80 needs only one byte, so a shuffle
/// then removes the unused bytes. The shuffle pattern for each group of 8 lanes is looked up by a bit mask of the lanes that need two
/// bytes.</para>
/// <para>Reading treats each of 16 input bytes as if it were the last byte of a varint, and computes the value from that byte and the
/// preceding byte. One shuffle per 8 bytes then discards the lanes whose byte has the continuation bit set. A block may start in the middle
/// of a varint, so the loop advances by a fixed size regardless of the data.</para>
/// <para>Vectorized processing stops at a varint of three or more bytes, near the end of the input, and at an overlong encoding if
/// canonical input is required. The caller continues with scalar code, which also reports errors.</para>
/// </remarks>
internal static partial class VarintRuns
{
    /// <summary>The number of integers written, or bytes read, per loop iteration.</summary>
    public const int BlockSize = 16;

    /// <summary>The length of the longest varint that this class writes.</summary>
    public const int MaxVarintBytes = 2;

    private const int HalfBlockSize = BlockSize / 2;
    private const int PatternSize = 16;
    private const ushort TwoByteLimit = 1 << 14;

    private static readonly byte[] WritePatterns = CreatePatterns(packsBytes: true);
    private static readonly byte[] ReadPatterns = CreatePatterns(packsBytes: false);

    public static bool IsSupported => Vector128.IsHardwareAccelerated && BitConverter.IsLittleEndian;

    /// <summary>
    /// Writes whole blocks of integers. The destination needs <see cref="MaxVarintBytes"/> bytes per integer. <paramref name="byteCount"/>
    /// receives the number of bytes written.
    /// </summary>
    /// <returns>The number of integers written. Writing stops at a block that is incomplete or contains a value that is too large.</returns>
    public static int Write<T>(ReadOnlySpan<T> numbers, Span<byte> destination, out int byteCount)
        where T : unmanaged
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(destination.Length / MaxVarintBytes, numbers.Length, nameof(destination));
        ref var source = ref MemoryMarshal.GetReference(numbers);
        ref var bytes = ref MemoryMarshal.GetReference(destination);
        var count = 0;
        byteCount = 0;

        // "Wide" is the AVX-512 path.
        while (IsAvx512Supported && numbers.Length - count >= WideBlockSize)
        {
            var length = TryWriteWide(ref Unsafe.Add(ref source, count), ref Unsafe.Add(ref bytes, byteCount));
            if (length == 0)
                break;
            count += WideBlockSize;
            byteCount += length;
        }

        while (numbers.Length - count >= BlockSize)
        {
            var length = TryWrite(ref Unsafe.Add(ref source, count), ref Unsafe.Add(ref bytes, byteCount));
            if (length == 0)
                break;
            count += BlockSize;
            byteCount += length;
        }

        return count;
    }

    // Writes one block. Returns the number of bytes written, or 0 if an integer needs more than two bytes.
    private static int TryWrite<T>(ref T source, ref byte destination)
        where T : unmanaged
    {
        if (!TryLoad(ref source, out var lanes))
            return 0;
        if (IsSigned<T>())
            lanes = (lanes << 1) ^ (lanes.AsInt16() >> 15).AsUInt16(); // zigzag encoding
        var needsTwoBytes = Vector256.GreaterThan(lanes.AsInt16(), Vector256.Create((short)0x7F)).AsUInt16();
        var twoByteMask = needsTwoBytes.ExtractMostSignificantBits();
        if (twoByteMask == 0)
        {
            Vector128.Narrow(lanes.GetLower(), lanes.GetUpper()).StoreUnsafe(ref destination);
            return BlockSize;
        }

        var pairs = (lanes & Vector256.Create((ushort)0x7F))
            | ((lanes << 1) & Vector256.Create((ushort)0x7F00))
            | (needsTwoBytes & Vector256.Create((ushort)0x80));
        var lowerMask = twoByteMask & 0xFF;
        var upperMask = twoByteMask >> 8;
        Shuffle(pairs.GetLower(), WritePatterns, lowerMask).StoreUnsafe(ref destination);
        var length = HalfBlockSize + BitOperations.PopCount(lowerMask);
        Shuffle(pairs.GetUpper(), WritePatterns, upperMask).StoreUnsafe(ref destination, (nuint)length);
        return length + HalfBlockSize + BitOperations.PopCount(upperMask);
    }

    /// <summary>Reads as many integers as possible. <paramref name="byteCount"/> receives the number of bytes consumed.</summary>
    /// <returns>The number of integers read.</returns>
    public static int Read<T>(ReadOnlySpan<byte> input, Span<T> numbers, bool requireCanonical, out int byteCount)
        where T : unmanaged
    {
        ref var source = ref MemoryMarshal.GetReference(input);
        ref var destination = ref MemoryMarshal.GetReference(numbers);
        nuint offset = 0;
        nuint count = 0;
        while (offset + BlockSize <= (uint)input.Length && count + BlockSize <= (uint)numbers.Length)
        {
            // The AVX-512 path loads the preceding byte, so it cannot start at offset 0.
            if (IsAvx512Supported && offset > 0 && offset + WideBlockSize <= (uint)input.Length && count + WideBlockSize <= (uint)numbers.Length)
            {
                var readCount = TryReadWide(ref Unsafe.Add(ref source, offset), ref Unsafe.Add(ref destination, count), requireCanonical);
                if (readCount > 0)
                {
                    offset += WideBlockSize;
                    count += (uint)readCount;
                    continue;
                }
            }

            var bytes = Vector128.LoadUnsafe(ref source, offset);
            // Load the byte that precedes each input byte. At offset 0, shift in a zero to avoid reading out of bounds.
            var previousBytes = offset == 0
                ? Vector128.Shuffle(bytes, Vector128.Create((byte)16, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14))
                : Vector128.LoadUnsafe(ref source, offset - 1);
            var continuationBits = bytes.ExtractMostSignificantBits();
            var previousContinuationBits = previousBytes.ExtractMostSignificantBits();
            if ((continuationBits & previousContinuationBits) != 0)
                break; // a varint has three or more bytes
            if (requireCanonical && (Vector128.Equals(bytes, Vector128<byte>.Zero).ExtractMostSignificantBits() & previousContinuationBits) != 0)
                break; // a varint is overlong: its second byte is zero

            var finalBytes = Widen(bytes);
            if ((continuationBits | previousContinuationBits) == 0) // all 16 varints have one byte
            {
                finalBytes = ZigzagDecode<T>(finalBytes);
                Store(finalBytes.GetLower(), ref Unsafe.Add(ref destination, count));
                Store(finalBytes.GetUpper(), ref Unsafe.Add(ref destination, count + HalfBlockSize));
                offset += BlockSize;
                count += BlockSize;
                continue;
            }

            var lowBytes = Widen(previousBytes);
            var lanes = ZigzagDecode<T>(Vector256.ConditionalSelect(
                Vector256.GreaterThan(lowBytes.AsInt16(), Vector256.Create((short)0x7F)).AsUInt16(),
                (finalBytes << 7) | (lowBytes & Vector256.Create((ushort)0x7F)),
                finalBytes));
            var lowerMask = ~continuationBits & 0xFF;
            var upperMask = (~continuationBits >> 8) & 0xFF;
            Store(Shuffle(lanes.GetLower(), ReadPatterns, lowerMask).AsUInt16(), ref Unsafe.Add(ref destination, count));
            count += (uint)BitOperations.PopCount(lowerMask);
            Store(Shuffle(lanes.GetUpper(), ReadPatterns, upperMask).AsUInt16(), ref Unsafe.Add(ref destination, count));
            count += (uint)BitOperations.PopCount(upperMask);
            offset += BlockSize;
        }

        // If the last byte starts an unfinished varint, leave it to the caller.
        byteCount = (int)(offset > 0 && Unsafe.Add(ref source, offset - 1) >= 0x80 ? offset - 1 : offset);
        return (int)count;
    }

    // The JIT folds this to a constant for each T.
    private static bool IsSigned<T>() => typeof(T) == typeof(short) || typeof(T) == typeof(int) || typeof(T) == typeof(long);

    /// <summary>
    /// Loads 16 integers into 16-bit lanes. Returns false if any needs a varint of three or more bytes. For that check, signed values are
    /// shifted up by half the limit, which maps their two-byte range onto the unsigned one.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool TryLoad<T>(ref T source, out Vector256<ushort> lanes)
        where T : unmanaged
    {
        if (Unsafe.SizeOf<T>() == sizeof(ushort))
        {
            lanes = Vector256.LoadUnsafe(ref Unsafe.As<T, ushort>(ref source));
            return FitInTwoBytes(IsSigned<T>() ? lanes + Vector256.Create((ushort)(TwoByteLimit / 2)) : lanes);
        }

        if (Unsafe.SizeOf<T>() == sizeof(uint))
        {
            ref var words = ref Unsafe.As<T, uint>(ref source);
            var (a, b) = (Vector256.LoadUnsafe(ref words), Vector256.LoadUnsafe(ref words, 8));
            lanes = Vector256.Narrow(a, b);
            var bias = Vector256.Create(IsSigned<T>() ? TwoByteLimit / 2u : 0);
            return FitInTwoBytes((a + bias) | (b + bias));
        }
        else
        {
            ref var words = ref Unsafe.As<T, ulong>(ref source);
            var (a, b) = (Vector256.LoadUnsafe(ref words), Vector256.LoadUnsafe(ref words, 4));
            var (c, d) = (Vector256.LoadUnsafe(ref words, 8), Vector256.LoadUnsafe(ref words, 12));
            lanes = Vector256.Narrow(Vector256.Narrow(a, b), Vector256.Narrow(c, d));
            var bias = Vector256.Create(IsSigned<T>() ? TwoByteLimit / 2u : 0UL);
            return FitInTwoBytes((a + bias) | (b + bias) | (c + bias) | (d + bias));
        }
    }

    // In two's complement, -TwoByteLimit is a mask of all bits above the lowest 14.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool FitInTwoBytes<T>(Vector256<T> numbers)
        where T : unmanaged, INumber<T> =>
        (numbers & Vector256.Create(T.CreateTruncating(-TwoByteLimit))) == Vector256<T>.Zero;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<ushort> Widen(Vector128<byte> bytes)
    {
        // On AVX2, this saves three instructions over the portable code below.
        if (Avx2.IsSupported)
            return Avx2.ConvertToVector256Int16(bytes).AsUInt16();
        var (lower, upper) = Vector128.Widen(bytes);
        return Vector256.Create(lower, upper);
    }

    // Only signed types are zigzag-encoded. A decoded 14-bit value fits in a signed 16-bit lane.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<ushort> ZigzagDecode<T>(Vector256<ushort> v) =>
        IsSigned<T>() ? (v >>> 1) ^ (Vector256<ushort>.Zero - (v & Vector256<ushort>.One)) : v;

    /// <summary>Widens eight lanes to T, with sign extension if T is signed, and stores them.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Store<T>(Vector128<ushort> v, ref T destination)
        where T : unmanaged
    {
        if (Unsafe.SizeOf<T>() == sizeof(uint) && Avx2.IsSupported)
        {
            var widenedLanes = IsSigned<T>() ? Avx2.ConvertToVector256Int32(v.AsInt16()) : Avx2.ConvertToVector256Int32(v);
            widenedLanes.StoreUnsafe(ref Unsafe.As<T, int>(ref destination));
            return;
        }

        if (Unsafe.SizeOf<T>() == sizeof(ushort))
        {
            v.StoreUnsafe(ref Unsafe.As<T, ushort>(ref destination));
            return;
        }

        if (!IsSigned<T>())
        {
            StoreWidened(Vector128.Widen(v), ref destination);
            return;
        }

        var (lower, upper) = Vector128.Widen(v.AsInt16());
        StoreWidened((lower.AsUInt32(), upper.AsUInt32()), ref destination);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void StoreWidened<T>((Vector128<uint> Lower, Vector128<uint> Upper) v, ref T destination)
        where T : unmanaged
    {
        if (Unsafe.SizeOf<T>() == sizeof(uint))
        {
            ref var words = ref Unsafe.As<T, uint>(ref destination);
            v.Lower.StoreUnsafe(ref words);
            v.Upper.StoreUnsafe(ref words, 4);
            return;
        }

        ref var wide = ref Unsafe.As<T, ulong>(ref destination);
        StoreAsUInt64<T>(v.Lower, ref wide);
        StoreAsUInt64<T>(v.Upper, ref Unsafe.Add(ref wide, 4));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void StoreAsUInt64<T>(Vector128<uint> v, ref ulong destination)
    {
        if (IsSigned<T>())
        {
            var (lower, upper) = Vector128.Widen(v.AsInt32());
            lower.AsUInt64().StoreUnsafe(ref destination);
            upper.AsUInt64().StoreUnsafe(ref destination, 2);
        }
        else
        {
            var (lower, upper) = Vector128.Widen(v);
            lower.StoreUnsafe(ref destination);
            upper.StoreUnsafe(ref destination, 2);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<byte> Shuffle(Vector128<ushort> lanes, byte[] patterns, uint mask) =>
        // The unchecked operations are safe: all shuffle indices are below 16, and the 8-bit mask stays within the pattern table.
        Vector128.ShuffleNative(
            lanes.AsByte(), Vector128.LoadUnsafe(ref MemoryMarshal.GetArrayDataReference(patterns), mask * PatternSize));

    /// <summary>
    /// Builds a shuffle pattern for each 8-bit lane mask. A lane whose bit is set keeps both bytes. Any other lane keeps its low byte if
    /// <paramref name="packsBytes"/> is true, and is dropped otherwise. The rest of each pattern is unused.
    /// </summary>
    private static byte[] CreatePatterns(bool packsBytes)
    {
        var patterns = new byte[256 * PatternSize];
        for (var mask = 0; mask < 256; mask++)
        {
            var offset = mask * PatternSize;
            for (var lane = 0; lane < HalfBlockSize; lane++)
            {
                var isSet = (mask & (1 << lane)) != 0;
                if (isSet || packsBytes)
                    patterns[offset++] = (byte)(2 * lane);
                if (isSet)
                    patterns[offset++] = (byte)((2 * lane) + 1);
            }
        }

        return patterns;
    }
}
