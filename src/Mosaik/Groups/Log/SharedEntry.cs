using System.Buffers;

namespace Mosaik.Groups;

/// <summary>
/// An applied log entry that refers to the state machine's copies of its values. The reverse would let one small row keep a whole batch alive.
/// Each read assembles the bytes again, which only members that lag and merges need.
/// </summary>
internal sealed class SharedEntry : MemoryManager<byte>
{
    /// <summary>A reference to a smaller value saves too little.</summary>
    private const int MinValueBytes = 64;

    private readonly ReadOnlyMemory<byte>[] _values;
    private readonly int[] _gaps;
    private readonly byte[] _rest;
    private readonly int _length;

    private SharedEntry(ReadOnlySpan<byte> entry, ReadOnlyMemory<byte>[] values, int[] gaps, int restBytes)
    {
        (_values, _gaps, _rest, _length) = (values, gaps, new byte[restBytes], entry.Length);
        var rest = _rest.AsSpan();
        for (var i = 0; i < values.Length; i++)
        {
            Write(ref rest, entry[..gaps[i]]);
            entry = entry[(gaps[i] + values[i].Length)..];
        }

        entry.CopyTo(rest);
    }

    public override Memory<byte> Memory => CreateMemory(_length);

    /// <summary>Returns an equal entry that refers to the leading values which occur in it, and removes those from the span.</summary>
    /// <param name="entry">The entry.</param>
    /// <param name="values">The values of this entry and later ones. They are found by content, so a wrong one cannot change the entry.</param>
    /// <param name="gaps">A reusable buffer.</param>
    public static ReadOnlyMemory<byte> Of(ReadOnlyMemory<byte> entry, ref ReadOnlySpan<ReadOnlyMemory<byte>> values, List<int> gaps)
    {
        gaps.Clear();
        var shared = 0;
        for (var unread = entry.Span; gaps.Count < values.Length && values[gaps.Count] is var value && unread.IndexOf(value.Span) is >= 0 and var gap;)
        {
            gaps.Add(gap);
            shared += value.Length;
            unread = unread[(gap + value.Length)..];
        }

        var found = values[..gaps.Count];
        values = values[gaps.Count..];
        return shared <= Math.Max(LogSegment.MaxCopiedBytes, (long)found.Length * MinValueBytes)
            ? entry
            : new SharedEntry(entry.Span, found.ToArray(), [.. gaps], entry.Length - shared).Memory;
    }

    public override Span<byte> GetSpan() => Assemble();

    public override MemoryHandle Pin(int elementIndex = 0) => Assemble().AsMemory(elementIndex).Pin();

    public override void Unpin()
    {
        // Each handle pins its own array.
    }

    protected override void Dispose(bool disposing)
    {
        // All memory is managed.
    }

    private static void Write(ref Span<byte> target, ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(target);
        target = target[bytes.Length..];
    }

    private byte[] Assemble()
    {
        var entry = GC.AllocateUninitializedArray<byte>(_length);
        Span<byte> target = entry, rest = _rest;
        for (var i = 0; i < _values.Length; i++)
        {
            Write(ref target, rest[.._gaps[i]]);
            Write(ref target, _values[i].Span);
            rest = rest[_gaps[i]..];
        }

        rest.CopyTo(target);
        return entry;
    }
}
