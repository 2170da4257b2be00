namespace Mosaik.Storage.Protocol;

/// <summary>Reads the batches of one segment in order.</summary>
/// <param name="bytes">The whole segment, including its header.</param>
/// <param name="header">The segment's header. Its file length is 0 in an old segment.</param>
internal ref struct SegmentReader(ReadOnlySpan<byte> bytes, SegmentHeader header)
{
    private readonly ReadOnlySpan<byte> _bytes = bytes;

    /// <summary>The offset at which the next batch starts, if there is one.</summary>
    public long Position { get; private set; } = JournalBlock.Size;

    public ulong NextBatchNumber { get; private set; } = header.FirstBatch;

    /// <summary>Reads the next batch. Returns false if no valid batch with the expected number follows.</summary>
    public bool TryRead(out BatchHeader batch, out ReadOnlySpan<byte> body)
    {
        body = default;
        if (Position >= _bytes.Length || !BatchHeader.TryRead(_bytes[(int)Position..], header.Salt, out batch) || batch.Number != NextBatchNumber)
        {
            batch = default;
            return false;
        }

        body = _bytes.Slice((int)Position + BatchHeader.Length, batch.BodyLength);
        Position += JournalBlock.RoundUp(BatchHeader.Length + batch.BodyLength);
        NextBatchNumber = batch.NextNumber;
        return true;
    }

    /// <summary>
    /// Whether the file is shorter than when it was created. Call this method after reading the last batch. A crash cannot cause
    /// truncation, because a segment has its final length before it is renamed into place, and batches never extend the file.
    /// </summary>
    public readonly bool IsTruncated() => header.Length > 0
        ? _bytes.Length < header.Length
        : _bytes.Length % JournalBlock.Size != 0 || BatchHeader.IsTruncated(_bytes[(int)Position..], header.Salt, NextBatchNumber);

    /// <summary>
    /// Whether a valid batch exists after the position where reading stopped. If so, the unreadable batch is corrupted and is not a torn
    /// write, because a batch is written only after the previous batch was fsynced.
    /// </summary>
    public readonly bool HasLaterBatch()
    {
        for (var offset = Position; offset < _bytes.Length; offset += JournalBlock.Size)
        {
            if (BatchHeader.TryRead(_bytes[(int)offset..], header.Salt, out var batch) && batch.Number >= NextBatchNumber)
                return true;
        }

        return false;
    }
}
