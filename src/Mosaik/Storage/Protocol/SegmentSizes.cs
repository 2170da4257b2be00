namespace Mosaik.Storage.Protocol;

/// <summary>Chooses the sizes of the segment files of a write-ahead log. Preallocated segments at most double in size, up to a limit.</summary>
/// <remarks>A batch is the data of one fsync. A segment is either preallocated (filled with zeros) or only reserved.</remarks>
/// <param name="MinBytes">The size of the first segment in bytes.</param>
/// <param name="MaxBytes">The maximum segment size in bytes. It is exceeded only to fit a very large batch.</param>
internal sealed record SegmentSizes(long MinBytes = 1 << 20, long MaxBytes = 16 << 20)
{
    /// <summary>
    /// The average batch size at or above which the space for a new segment is reserved instead of filled with zeros. Zero-filling saves
    /// one metadata write per fsync, but causes every block to be written twice.
    /// </summary>
    public long LargeBatchBytes { get; init; } = 128 << 10;

    /// <summary>The largest batch that is written with one system call: 4 MiB by default. Larger batches are written in chunks.</summary>
    public long MaxSingleWriteBytes => MaxBytes / 4;

    /// <summary>The chunk size for batches that exceed <see cref="MaxSingleWriteBytes"/>: 256 KiB by default.</summary>
    public int ChunkBytes => (int)(MinBytes / 4);

    public long GetNextLength(long length) => Math.Min(length * 2, MaxBytes);

    /// <summary>Limits the length of a segment that starts <paramref name="distance"/> bytes before or after the compaction threshold.</summary>
    /// <remarks>
    /// When the log reaches that threshold, a snapshot is saved. Switching to it (a checkpoint) starts a new segment, and wastes the rest of
    /// the current one. Segments therefore shrink as the log nears the threshold, and grow again if saving the snapshot takes long.
    /// </remarks>
    public long LimitNearCheckpoint(long length, long distance) =>
        distance >= length ? length : Math.Min(length, JournalBlock.RoundUp(distance) + MinBytes);

    /// <summary>The length to reserve for a segment of at least <paramref name="minLength"/> bytes, or null if it should be filled with zeros.</summary>
    /// <remarks>
    /// The segment for a single huge batch, such as the first batch after a snapshot, gets extra space for the writes queued behind that
    /// batch.
    /// </remarks>
    public long? GetReservedLength(long minLength, bool hasLargeBatches)
    {
        if (hasLargeBatches)
            return Math.Max(MaxBytes, minLength + MinBytes);
        return minLength > MinBytes ? minLength + MinBytes : null;
    }
}
