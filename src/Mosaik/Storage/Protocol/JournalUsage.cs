namespace Mosaik.Storage.Protocol;

/// <summary>The sizes of a journal's files after a batch, from which <see cref="JournalCore"/> plans work without accessing the files.</summary>
/// <remarks>The journal is the write-ahead log, and a segment is one of its files. A batch is the changes that one fsync makes durable.</remarks>
/// <param name="SegmentNumber">The number of the current segment.</param>
/// <param name="FreeBytes">The unused bytes of the current segment.</param>
/// <param name="NextSegmentBytes">The maximum size of the next segment, or null if preallocation is not due yet.</param>
/// <param name="LogBytes">The bytes of all batches after the newest snapshot.</param>
/// <param name="SnapshotBytes">The size of the newest snapshot.</param>
internal sealed record JournalUsage(ulong SegmentNumber, long FreeBytes, long? NextSegmentBytes, long LogBytes, long SnapshotBytes)
{
    /// <summary>Whether a batch with a body of this size fits into the current segment.</summary>
    public bool HasSpaceFor(long bodyBytes) => BatchHeader.GetBatchSize(bodyBytes) <= FreeBytes;
}
