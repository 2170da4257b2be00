namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The sizes of a journal's segments. Zero-filled segments at most double in size, up to a limit.</summary>
/// <param name="Smallest">The size of the first segment in bytes.</param>
/// <param name="Largest">The limit, which a segment exceeds only for a very large first batch.</param>
internal sealed record SegmentSizes(long Smallest = 1 << 20, long Largest = 16 << 20)
{
    /// <summary>
    /// The mean batch size from which segments are only reserved. Filling them with zeros saves a metadata write per fsync, but writes
    /// every block twice.
    /// </summary>
    public long LargeBatch { get; init; } = 128 << 10;

    /// <summary>A larger batch is written in chunks.</summary>
    public long MaxSingleWrite => Largest / 4;

    /// <summary>The size of those chunks.</summary>
    public int ChunkBytes => (int)(Smallest / 4);

    /// <summary>The length of the segment that follows one of the given length.</summary>
    public long After(long length) => Math.Min(length * 2, Largest);

    /// <summary>Limits the length of a segment that starts <paramref name="distance"/> bytes before or after the compaction threshold.</summary>
    /// <remarks>A checkpoint abandons the rest of its segment. Segments grow again if the snapshot is slow.</remarks>
    public long LimitNearCheckpoint(long length, long distance) =>
        distance >= length ? length : Math.Min(length, JournalBlock.RoundUp(distance) + Smallest);

    /// <summary>The length to reserve for a segment of at least <paramref name="minimum"/> bytes, or null if it should be filled with zeros.</summary>
    /// <remarks>A single huge batch, such as the first after a snapshot, gets extra space for the writes that wait for it.</remarks>
    public long? ReservedLength(long minimum, bool hasLargeBatches)
    {
        if (hasLargeBatches)
            return Math.Max(Largest, minimum + Smallest);
        return minimum > Smallest ? minimum + Smallest : null;
    }
}
