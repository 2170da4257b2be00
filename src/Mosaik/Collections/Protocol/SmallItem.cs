using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Mosaik.Collections.Protocol;

/// <summary>Creates collection items that store their bytes inline, which saves an array allocation and a pointer dereference.</summary>
internal static class SmallItem
{
    /// <summary>Items up to this size are always stored inline.</summary>
    public const int MaxLength = 63;

    /// <summary>
    /// A longer item normally shares the byte array of the Raft command that wrote it. If the item must be copied anyway, it is stored inline
    /// up to this size, because the padding of the inline buffer costs less than a separate array.
    /// </summary>
    public const int MaxCopiedLength = 255;

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static StoredItem Create(ReadOnlySpan<byte> bytes) => bytes.Length switch
    {
        < 16 => new SmallItem<InlineArray2<long>>(bytes),
        < 32 => new SmallItem<InlineArray4<long>>(bytes),
        < 64 => new SmallItem<InlineArray8<long>>(bytes),
        < 96 => new SmallItem<InlineArray12<long>>(bytes),
        < 128 => new SmallItem<InlineArray16<long>>(bytes),
        < 160 => new SmallItem<InlineArray5<InlineArray4<long>>>(bytes),
        < 192 => new SmallItem<InlineArray6<InlineArray4<long>>>(bytes),
        < 224 => new SmallItem<InlineArray7<InlineArray4<long>>>(bytes),
        _ => new SmallItem<InlineArray8<InlineArray4<long>>>(bytes),
    };
}

/// <summary>An item in an inline buffer, whose first byte is the length.</summary>
internal sealed class SmallItem<TBytes> : StoredItem
    where TBytes : struct
{
    private TBytes _bytes;

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public SmallItem(ReadOnlySpan<byte> bytes)
    {
        var buffer = MemoryMarshal.AsBytes(new Span<TBytes>(ref _bytes));
        buffer[0] = (byte)bytes.Length;
        bytes.CopyTo(buffer[1..]);
    }

    public override ReadOnlySpan<byte> Bytes
    {
        [MethodImpl(MethodImplOptions.AggressiveOptimization)]
        get
        {
            ref var length = ref Unsafe.As<TBytes, byte>(ref _bytes);
            return MemoryMarshal.CreateReadOnlySpan(ref Unsafe.Add(ref length, 1), length); // the constructor checked the length
        }
    }
}
