namespace Mosaik.Groups;

/// <summary>
/// Stores consecutive log entries in memory. Small entries are copied into one block, so that a million commands need only a few thousand
/// objects and do not keep their network frames alive. Large entries are referenced without copying.
/// </summary>
/// <remarks>
/// Callers may keep the memory of an entry, so bytes in a block are never overwritten. Growing or truncating the segment allocates a new
/// block.
/// </remarks>
/// <param name="before">The previous segment, from which the block size is estimated.</param>
internal sealed class LogSegment(LogSegment? before)
{
    public const int Length = 256;

    // Larger entries are not copied. This keeps blocks out of the large object heap, which only a full garbage collection frees.
    public const int MaxCopiedBytes = 256;

    private const int MinBlockBytes = 512;

    // The end offset of each entry in the block. A large entry is not copied, so its range is empty.
    private readonly int[] _ends = new int[Length];
    private byte[] _block = NewBlock(before is null ? 0 : before.BlockLength + (before.BlockLength / 8));
    private ReadOnlyMemory<byte>[]? _large;

    // In nearly all segments, every entry has the same term. The per-entry array is allocated only when a second term appears.
    private ulong _term;
    private ulong[]? _terms;
    private int _count;

    private int BlockLength => _count == 0 ? 0 : _ends[_count - 1];

    public void Append(ulong term, ReadOnlyMemory<byte> entry)
    {
        var start = BlockLength;
        var end = start;
        if (entry.Length > MaxCopiedBytes)
        {
            _large ??= new ReadOnlyMemory<byte>[Length];
            _large[_count] = entry;
        }
        else
        {
            end += entry.Length;
            if (end > _block.Length)
                Reallocate(start, 2 * end);
            entry.Span.CopyTo(_block.AsSpan(start));
        }

        SetTerm(term);
        _ends[_count++] = end;
    }

    /// <summary>Replaces the memory of a large entry with other memory that has identical contents. Does nothing for a small entry.</summary>
    public void Replace(int slot, ReadOnlyMemory<byte> entry)
    {
        if (entry.Length > MaxCopiedBytes)
            _large![slot] = entry; // Append has created the array for this entry
    }

    public ulong TermAt(int slot) => _terms is null ? _term : _terms[slot];

    public ReadOnlyMemory<byte> BytesAt(int slot)
    {
        var start = slot == 0 ? 0 : _ends[slot - 1];
        var end = _ends[slot];
        return start == end && _large is not null ? _large[slot] : _block.AsMemory(start, end - start);
    }

    /// <summary>The total size of the entries from slot <paramref name="from"/> up to, but excluding, slot <paramref name="to"/>.</summary>
    public long SizeOf(int from, int to)
    {
        long size = to == 0 ? 0 : _ends[to - 1] - (from == 0 ? 0 : _ends[from - 1]);
        for (var slot = from; _large is not null && slot < to; slot++)
            size += _large[slot].Length;
        return size;
    }

    /// <summary>Removes the entry in a slot and all later entries.</summary>
    public void Truncate(int from)
    {
        _large?.AsSpan(from).Clear();
        _count = from;
        Reallocate(BlockLength, BlockLength);
    }

    /// <summary>Releases the memory of the pruned large entries in all slots below <paramref name="endSlot"/>.</summary>
    public void ReleasePrefix(int endSlot) => _large?.AsSpan(0, endSlot).Clear();

    private static byte[] NewBlock(int length) =>
        GC.AllocateUninitializedArray<byte>(Math.Clamp(length, MinBlockBytes, Length * MaxCopiedBytes));

    private void Reallocate(int used, int length)
    {
        var block = NewBlock(length);
        _block.AsSpan(0, used).CopyTo(block);
        _block = block;
    }

    private void SetTerm(ulong term)
    {
        if (_count == 0)
        {
            (_term, _terms) = (term, null);
            return;
        }

        if (_terms is null && term != _term)
        {
            _terms = new ulong[Length];
            _terms.AsSpan(0, _count).Fill(_term);
        }

        if (_terms is not null)
            _terms[_count] = term;
    }
}
