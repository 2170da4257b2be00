using System.Buffers;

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

    private readonly ReadOnlyMemory<byte>[] _values;
    private readonly int[] _gapLengths;
    private readonly byte[] _unsharedBytes;
    private readonly int _length;

    private SharedEntry(ReadOnlySpan<byte> entry, ReadOnlyMemory<byte>[] values, int[] gapLengths, int unsharedLength)
    {
        _values = values;
        _gapLengths = gapLengths;
        _unsharedBytes = new byte[unsharedLength];
        _length = entry.Length;
        var unshared = _unsharedBytes.AsSpan();
        for (var i = 0; i < values.Length; i++)
        {
            Write(ref unshared, entry[..gapLengths[i]]);
            entry = entry[(gapLengths[i] + values[i].Length)..];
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
    /// <param name="gapLengths">A reusable buffer for the number of unshared bytes that precede each value.</param>
    public static ReadOnlyMemory<byte> Create(ReadOnlyMemory<byte> entry, ref ReadOnlySpan<ReadOnlyMemory<byte>> values, List<int> gapLengths)
    {
        gapLengths.Clear();
        var sharedBytes = 0;
        var unread = entry.Span;
        foreach (var value in values)
        {
            var gap = unread.IndexOf(value.Span);
            if (gap < 0)
                break;
            gapLengths.Add(gap);
            sharedBytes += value.Length;
            unread = unread[(gap + value.Length)..];
        }

        var matchedValues = values[..gapLengths.Count];
        values = values[gapLengths.Count..];

        // The log copies entries of up to MaxCopiedBytes anyway, so sharing must save more than that.
        return sharedBytes <= Math.Max(LogSegment.MaxCopiedBytes, (long)matchedValues.Length * MinAverageValueBytes)
            ? entry
            : new SharedEntry(entry.Span, matchedValues.ToArray(), [.. gapLengths], entry.Length - sharedBytes).Memory;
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
            Write(ref target, _values[i].Span);
            unshared = unshared[_gapLengths[i]..];
        }

        unshared.CopyTo(target);
        return entry;
    }
}
