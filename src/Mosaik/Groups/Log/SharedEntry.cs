using System.Buffers;
using System.Runtime.CompilerServices;

namespace Mosaik.Groups;

/// <summary>
/// An applied log entry that saves memory by referencing the values stored in the state machine instead of duplicating them. (If the state
/// machine referenced the log instead, one small row could keep a whole batch in memory.) Each read reassembles the entry's bytes. Reads
/// are rare: they are needed only to catch up lagging members and to merge data after a partition.
/// <para>A gap is the bytes before a value. With the values AAA and BBB, the entry "x=AAA,y=BBB;" has the gap lengths 2 and 3, and only
/// its unshared bytes "x=,y=;" are copied.</para>
/// </summary>
internal sealed class SharedEntry : MemoryManager<byte>
{
    /// <summary>The minimum average value size. For smaller values, a reference saves too little memory compared with a copy.</summary>
    private const int MinAverageValueBytes = 64;

    private readonly SharedValue[] _values;
    private readonly int[] _gapLengths;
    private readonly byte[] _unsharedBytes;
    private readonly int _length;

    private SharedEntry(ReadOnlySpan<byte> entry, SharedValue[] values, List<(int Gap, int Value)> lengths, int unsharedLength)
    {
        _values = values;
        _gapLengths = new int[values.Length];
        _unsharedBytes = new byte[unsharedLength];
        _length = entry.Length;
        var unshared = _unsharedBytes.AsSpan();
        for (var i = 0; i < values.Length; i++)
        {
            _gapLengths[i] = lengths[i].Gap;
            Write(ref unshared, entry[..lengths[i].Gap]);
            entry = entry[(lengths[i].Gap + lengths[i].Value)..];
        }

        entry.CopyTo(unshared);
    }

    public override Memory<byte> Memory => CreateMemory(_length);

    /// <summary>
    /// Searches the entry for each of the <paramref name="values"/> in order, until a value is not found. Returns an entry with identical
    /// bytes that references the values found, and advances <paramref name="values"/> past them. Returns the original entry if sharing
    /// would save too little.
    /// </summary>
    /// <param name="entry">The entry.</param>
    /// <param name="values">
    /// The values written by this entry and later entries. Values are matched by content, so passing a wrong value cannot corrupt the
    /// entry.
    /// </param>
    /// <param name="lengths">A reusable buffer for the length of each value, and of the gap before it.</param>
    [SkipLocalsInit]
    public static ReadOnlyMemory<byte> Create(ReadOnlyMemory<byte> entry, ref ReadOnlySpan<SharedValue> values, List<(int Gap, int Value)> lengths)
    {
        lengths.Clear();
        Span<byte> buffer = stackalloc byte[SharedValue.BufferBytes];
        var sharedBytes = 0;
        var unread = entry.Span;
        foreach (var value in values)
        {
            var bytes = value.GetBytes(buffer);
            var gap = unread.IndexOf(bytes);
            if (gap < 0)
                break;
            lengths.Add((gap, bytes.Length));
            sharedBytes += bytes.Length;
            unread = unread[(gap + bytes.Length)..];
        }

        var matchedValues = values[..lengths.Count];
        values = values[lengths.Count..];

        // The log copies entries of up to MaxCopiedBytes anyway, so sharing must save more than that.
        return sharedBytes <= Math.Max(LogSegment.MaxCopiedBytes, (long)matchedValues.Length * MinAverageValueBytes)
            ? entry
            : new SharedEntry(entry.Span, matchedValues.ToArray(), lengths, entry.Length - sharedBytes).Memory;
    }

    public override Span<byte> GetSpan() => Assemble();

    public override MemoryHandle Pin(int elementIndex = 0) => Assemble().AsMemory(elementIndex).Pin();

    public override void Unpin()
    {
        // Nothing to do: each Pin call returns a handle that pins and unpins a separate array.
    }

    protected override void Dispose(bool disposing)
    {
        // There are no unmanaged resources.
    }

    private static void Write(ref Span<byte> target, ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(target);
        target = target[bytes.Length..];
    }

    private byte[] Assemble()
    {
        var entry = GC.AllocateUninitializedArray<byte>(_length);
        Span<byte> target = entry, unshared = _unsharedBytes;
        for (var i = 0; i < _values.Length; i++)
        {
            Write(ref target, unshared[.._gapLengths[i]]);
            Write(ref target, _values[i].GetBytes(buffer: target)); // a compressed value is restored in place
            unshared = unshared[_gapLengths[i]..];
        }

        unshared.CopyTo(target);
        return entry;
    }
}
