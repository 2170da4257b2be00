namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>Goes through the bytes of one segment, batch by batch.</summary>
/// <param name="bytes">All of it, header included.</param>
/// <param name="header">Its header.</param>
internal ref struct SegmentReader(ReadOnlySpan<byte> bytes, SegmentHeader header)
{
    private readonly ReadOnlySpan<byte> _bytes = bytes;

    /// <summary>Where the next batch begins, or would begin.</summary>
    public long Position { get; private set; } = JournalBlock.Size;

    /// <summary>The number that the next batch has.</summary>
    public ulong Expected { get; private set; } = header.FirstBatch;

    /// <summary>Reads the next batch; false when none follows the one before.</summary>
    public bool TryRead(out BatchHeader batch, out ReadOnlySpan<byte> body)
    {
        body = default;
        if (Position >= _bytes.Length || !BatchHeader.TryRead(_bytes[(int)Position..], header.Salt, out batch) || batch.Number != Expected)
        {
            batch = default;
            return false;
        }

        body = _bytes.Slice((int)Position + BatchHeader.Length, batch.BodyLength);
        Position += JournalBlock.RoundUp(BatchHeader.Length + batch.BodyLength);
        Expected = batch.Next;
        return true;
    }

    /// <summary>
    /// After the last batch was read: whether the file is shorter than it was created. A segment has its final length before it gets its
    /// name, and a batch is written only where it fits, so no crash has this effect.
    /// </summary>
    public readonly bool IsTruncated() => header.Length > 0
        ? _bytes.Length < header.Length
        : _bytes.Length % JournalBlock.Size != 0 || BatchHeader.Overruns(_bytes[(int)Position..], header.Salt, Expected);

    /// <summary>
    /// Whether a whole batch lies behind the place where reading has ended. A batch is written only after the one before it was
    /// flushed, so what is missing there was on the disk once: it is damaged, not unfinished.
    /// </summary>
    public readonly bool HasLaterBatch()
    {
        for (var at = Position; at < _bytes.Length; at += JournalBlock.Size)
        {
            if (BatchHeader.TryRead(_bytes[(int)at..], header.Salt, out var batch) && batch.Number >= Expected)
                return true;
        }

        return false;
    }
}
