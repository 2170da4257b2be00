using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// A small row whose bytes are inside the object. That saves the 32 bytes of a separate array, a cache miss in each comparison, and half of the
/// objects that the garbage collector must move. The data consists of the lengths of the sort key and of the stored content (one byte each), and their bytes.
/// </summary>
internal abstract class InlineRow(ulong revision, CompressionDictionary? dictionary) : TableItem(revision)
{
    private const int HeaderBytes = 2;

    public sealed override ReadOnlySpan<byte> KeyBytes
    {
        get
        {
            var data = Data;
            return data.Slice(HeaderBytes, data[0]);
        }
    }

    protected sealed override CompressionDictionary? Dictionary => dictionary;

    protected sealed override ReadOnlySpan<byte> StoredContent
    {
        get
        {
            var data = Data;
            return data.Slice(HeaderBytes + data[0], data[1]);
        }
    }

    protected abstract Span<byte> Data { get; }

    /// <summary>Returns null if the row is too large.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static TableItem? TryCreate(ReadOnlySpan<byte> sortKey, ReadOnlySpan<byte> content, CompressionDictionary? dictionary, ulong revision)
    {
        InlineRow? row = ((HeaderBytes + sortKey.Length + content.Length + sizeof(ulong) - 1) / sizeof(ulong)) switch
        {
            <= 2 => new Sized<InlineArray2<ulong>>(revision, dictionary),
            3 => new Sized<InlineArray3<ulong>>(revision, dictionary),
            4 => new Sized<InlineArray4<ulong>>(revision, dictionary),
            5 => new Sized<InlineArray5<ulong>>(revision, dictionary),
            6 => new Sized<InlineArray6<ulong>>(revision, dictionary),
            7 => new Sized<InlineArray7<ulong>>(revision, dictionary),
            8 => new Sized<InlineArray8<ulong>>(revision, dictionary),
            9 => new Sized<InlineArray9<ulong>>(revision, dictionary),
            10 => new Sized<InlineArray10<ulong>>(revision, dictionary),
            11 => new Sized<InlineArray11<ulong>>(revision, dictionary),
            12 => new Sized<InlineArray12<ulong>>(revision, dictionary),
            13 => new Sized<InlineArray13<ulong>>(revision, dictionary),
            14 => new Sized<InlineArray14<ulong>>(revision, dictionary),
            15 => new Sized<InlineArray15<ulong>>(revision, dictionary),
            16 => new Sized<InlineArray16<ulong>>(revision, dictionary),
            _ => null,
        };
        if (row is null)
            return null;
        var data = row.Data;
        (data[0], data[1]) = ((byte)sortKey.Length, (byte)content.Length);
        sortKey.CopyTo(data[HeaderBytes..]);
        content.CopyTo(data[(HeaderBytes + sortKey.Length)..]);
        return row;
    }

    private sealed class Sized<TBuffer>(ulong revision, CompressionDictionary? dictionary) : InlineRow(revision, dictionary)
        where TBuffer : unmanaged
    {
        private TBuffer _buffer;

        protected override Span<byte> Data => MemoryMarshal.AsBytes(new Span<TBuffer>(ref _buffer));
    }
}
