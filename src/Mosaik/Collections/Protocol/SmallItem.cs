using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Items that have their bytes in themselves. Nearly all keys, numbers and flags are short: one object instead of two is half
/// the memory, and one look less when a key is compared.
/// </summary>
internal static class SmallItem
{
    /// <summary>More bytes stay in their command, if that has nothing else.</summary>
    public const int MaxLength = 63;

    /// <summary>More bytes are in an array in any case. Up to here the room that is left over is less than what an array costs.</summary>
    public const int MaxCopiedLength = 255;

    /// <summary>An item with a copy of these bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static StoredItem Of(ReadOnlySpan<byte> bytes) => bytes.Length switch
    {
        < 16 => new SmallItem<Bytes16>(bytes),
        < 32 => new SmallItem<Bytes32>(bytes),
        < 64 => new SmallItem<Bytes64>(bytes),
        < 96 => new SmallItem<Bytes96>(bytes),
        < 128 => new SmallItem<Bytes128>(bytes),
        < 160 => new SmallItem<Bytes160>(bytes),
        < 192 => new SmallItem<Bytes192>(bytes),
        < 224 => new SmallItem<Bytes224>(bytes),
        _ => new SmallItem<Bytes256>(bytes),
    };

    [InlineArray(16)]
    private struct Bytes16
    {
        private byte _first;
    }

    [InlineArray(32)]
    private struct Bytes32
    {
        private byte _first;
    }

    [InlineArray(64)]
    private struct Bytes64
    {
        private byte _first;
    }

    [InlineArray(96)]
    private struct Bytes96
    {
        private byte _first;
    }

    [InlineArray(128)]
    private struct Bytes128
    {
        private byte _first;
    }

    [InlineArray(160)]
    private struct Bytes160
    {
        private byte _first;
    }

    [InlineArray(192)]
    private struct Bytes192
    {
        private byte _first;
    }

    [InlineArray(224)]
    private struct Bytes224
    {
        private byte _first;
    }

    [InlineArray(256)]
    private struct Bytes256
    {
        private byte _first;
    }
}

/// <summary>The same with room for so many bytes; the first one says how many there are.</summary>
/// <typeparam name="TBytes">An inline array of bytes.</typeparam>
internal sealed class SmallItem<TBytes> : StoredItem
    where TBytes : struct
{
    private TBytes _bytes;

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public SmallItem(ReadOnlySpan<byte> bytes)
    {
        var own = MemoryMarshal.AsBytes(new Span<TBytes>(ref _bytes));
        own[0] = (byte)bytes.Length;
        bytes.CopyTo(own[1..]);
    }

    /// <inheritdoc/>
    public override ReadOnlySpan<byte> Bytes
    {
        get
        {
            ref var length = ref Unsafe.As<TBytes, byte>(ref _bytes);
            return MemoryMarshal.CreateReadOnlySpan(ref Unsafe.Add(ref length, 1), length); // checked when it was made
        }
    }
}
