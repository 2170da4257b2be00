using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace Mosaik.Postcard.Converters;

/// <content>
/// Encodes and decodes runs of one- and two-byte varints with AVX-512, in 32 lanes of 16 bits. A varint stores 7 bits per byte, low bits
/// first, and sets the high (continuation) bit of every byte but the last. For example, 300 is <c>AC 02</c>.
/// </content>
internal static partial class VarintRuns
{
    /// <summary>The number of integers written, or bytes read, per iteration of the AVX-512 loop.</summary>
    private const int WideBlockSize = 32;

    private static bool IsAvx512Supported => Avx512Vbmi2.IsSupported;

    // Encodes each integer as two bytes, low 7 bits first, and then removes the unused second bytes. Signed integers are zigzag encoded.
    // Returns the number of bytes written, or 0 if an integer needs more than two bytes.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int TryWriteWide<T>(ref T source, ref byte destination)
        where T : unmanaged
    {
        if (!TryLoad(ref source, out var lower) || !TryLoad(ref Unsafe.Add(ref source, BlockSize), out var upper))
            return 0;
        var lanes = Vector512.Create(lower, upper);
        if (IsSigned<T>())
            lanes = (lanes << 1) ^ (lanes.AsInt16() >> 15).AsUInt16();
        var needsTwoBytes = Vector512.GreaterThan(lanes, Vector512.Create((ushort)0x7F));
        var pairs = (lanes & Vector512.Create((ushort)0x7F))
            | ((lanes << 1) & Vector512.Create((ushort)0x7F00))
            | (needsTwoBytes & Vector512.Create((ushort)0x80));
        var keepMask = needsTwoBytes | Vector512.Create((ushort)0xFF);
        Avx512Vbmi2.Compress(Vector512<byte>.Zero, keepMask.AsByte(), pairs.AsByte()).StoreUnsafe(ref destination);
        return WideBlockSize + BitOperations.PopCount(needsTwoBytes.ExtractMostSignificantBits());
    }

    // Decodes each byte, with its predecessor, as if it ended a varint, and then keeps only the lanes where one does end. Returns their
    // count, or 0 if a varint is longer than two bytes, or if canonical input is required and a varint has an overlong encoding.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int TryReadWide<T>(ref byte source, ref T destination, bool requireCanonical)
        where T : unmanaged
    {
        var bytes = Vector256.LoadUnsafe(ref source);
        var previousBytes = Vector256.LoadUnsafe(ref Unsafe.Subtract(ref source, 1)); // safe: source is never the first byte of the input
        var continuationBits = bytes.ExtractMostSignificantBits();
        var previousContinuationBits = previousBytes.ExtractMostSignificantBits();
        if ((continuationBits & previousContinuationBits) != 0)
            return 0; // a varint has three or more bytes
        if (requireCanonical && (Vector256.Equals(bytes, Vector256<byte>.Zero).ExtractMostSignificantBits() & previousContinuationBits) != 0)
            return 0; // a varint is overlong: its second byte is zero

        var finalBytes = Avx512BW.ConvertToVector512UInt16(bytes);
        var lowBytes = Avx512BW.ConvertToVector512UInt16(previousBytes);
        var lanes = Vector512.ConditionalSelect(
            Vector512.GreaterThan(lowBytes, Vector512.Create((ushort)0x7F)),
            (finalBytes << 7) | (lowBytes & Vector512.Create((ushort)0x7F)),
            finalBytes);
        if (IsSigned<T>())
            lanes = (lanes >>> 1) ^ (Vector512<ushort>.Zero - (lanes & Vector512<ushort>.One));
        var isFinalByte = Vector512.LessThan(finalBytes, Vector512.Create((ushort)0x80));
        lanes = Avx512Vbmi2.Compress(Vector512<ushort>.Zero, isFinalByte, lanes);
        StoreWide(lanes.GetLower(), ref destination);
        StoreWide(lanes.GetUpper(), ref Unsafe.Add(ref destination, BlockSize));
        return BitOperations.PopCount(~continuationBits);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void StoreWide<T>(Vector256<ushort> v, ref T destination)
        where T : unmanaged
    {
        if (Unsafe.SizeOf<T>() == sizeof(uint))
        {
            var widenedLanes = IsSigned<T>() ? Avx512F.ConvertToVector512Int32(v.AsInt16()) : Avx512F.ConvertToVector512Int32(v);
            widenedLanes.StoreUnsafe(ref Unsafe.As<T, int>(ref destination));
            return;
        }

        Store(v.GetLower(), ref destination);
        Store(v.GetUpper(), ref Unsafe.Add(ref destination, HalfBlockSize));
    }
}
