namespace Mosaik.Groups;

/// <summary>
/// Stores consecutive log entries in memory. Small entries are copied into one block, so that a million commands need only a few thousand
/// objects and do not keep their network frames alive. Large entries are referenced without copying.
/// </summary>
/// <remarks>
/// Callers may keep the memory of an entry, so bytes in a block are never overwritten. Growing or truncating the segment allocates a new
/// block.
/// </remarks>
/// <param name="previous">The previous segment. Its used bytes, plus an eighth as headroom, give the initial block size.</param>
internal sealed class LogSegment(LogSegment? previous)
{
    public const int Capacity = 256; // in entries; a slot is an entry's position in the segment

    // Larger entries are not copied. This keeps blocks out of the large object heap, which only a full garbage collection frees.
    public const int MaxCopiedBytes = 256;

    private const int MinBlockBytes = 512;

    // The end offset of each entry in the block. A large entry is not copied, so its range is empty.
    private readonly int[] _endOffsets = new int[Capacity];
    private byte[] _block = AllocateBlock(previous is null ? 0 : previous.UsedBlockBytes + (previous.UsedBlockBytes / 8));
    private ReadOnlyMemory<byte>[]? _largeEntries;

    // In nearly all segments, every entry has the same term. The per-entry array is allocated only when a second term appears.
    private ulong _term;
    private ulong[]? _terms;
    private int _count;

    private int UsedBlockBytes => GetStartOffset(_count);

    public void Append(ulong term, ReadOnlyMemory<byte> entry)
    {
        var start = UsedBlockBytes;
        var end = start;
        if (entry.Length > MaxCopiedBytes)
        {
            _largeEntries ??= new ReadOnlyMemory<byte>[Capacity];
            _largeEntries[_count] = entry;
        }
        else
        {
            end += entry.Length;
            if (end > _block.Length)
                Reallocate(start, 2 * end);
            entry.Span.CopyTo(_block.AsSpan(start));
        }

        SetTerm(term);
        _endOffsets[_count++] = end;
    }

    /// <summary>Replaces the memory of a large entry with other memory that has identical contents. Does nothing for a small entry.</summary>
    public void Replace(int slot, ReadOnlyMemory<byte> entry)
    {
        if (entry.Length > MaxCopiedBytes)
            _largeEntries![slot] = entry; // Append has created the array for this entry
    }

    public ulong GetTerm(int slot) => _terms is null ? _term : _terms[slot];

    public ReadOnlyMemory<byte> GetBytes(int slot)
    {
        var start = GetStartOffset(slot);
        var end = _endOffsets[slot];
        return start == end && _largeEntries is not null ? _largeEntries[slot] : _block.AsMemory(start, end - start);
    }

    /// <summary>The total size of the entries from slot <paramref name="from"/> up to, but excluding, slot <paramref name="to"/>.</summary>
    public long GetSize(int from, int to)
    {
        long size = to == 0 ? 0 : _endOffsets[to - 1] - GetStartOffset(from);
        for (var slot = from; _largeEntries is not null && slot < to; slot++)
            size += _largeEntries[slot].Length;
        return size;
    }

    /// <summary>Removes the entry in a slot and all later entries.</summary>
    public void Truncate(int from)
    {
        _largeEntries?.AsSpan(from).Clear();
        _count = from;
        Reallocate(UsedBlockBytes, UsedBlockBytes);
    }

    /// <summary>Releases the memory of the pruned large entries in all slots below <paramref name="endSlot"/>.</summary>
    public void ReleasePrefix(int endSlot) => _largeEntries?.AsSpan(0, endSlot).Clear();

    private static byte[] AllocateBlock(int length) =>
        GC.AllocateUninitializedArray<byte>(Math.Clamp(length, MinBlockBytes, Capacity * MaxCopiedBytes));

    private int GetStartOffset(int slot) => slot == 0 ? 0 : _endOffsets[slot - 1];

    private void Reallocate(int usedBytes, int length)
    {
        var block = AllocateBlock(length);
        _block.AsSpan(0, usedBytes).CopyTo(block);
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
            _terms = new ulong[Capacity];
            _terms.AsSpan(0, _count).Fill(_term);
        }

        _terms?[_count] = term;
    }
}
