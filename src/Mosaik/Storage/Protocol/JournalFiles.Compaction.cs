namespace Mosaik.Storage.Protocol;

// Log compaction: finds the snapshots and segments (log files) that are no longer needed. The log is written in numbered batches, and a
// snapshot file has the number of the first batch after the snapshot.
internal sealed partial class JournalFiles
{
    // Replay needs only the newest snapshot. The previous snapshot is kept as a fallback in case the newest is corrupted.
    private const int RetainedSnapshotCount = 2;

    private IEnumerable<string> FindObsoleteFiles()
    {
        var snapshots = ListNumberedFiles(SnapshotExtension).ToList(); // newest first
        if (snapshots.Count < RetainedSnapshotCount)
            yield break;
        var firstNeededBatch = snapshots[RetainedSnapshotCount - 1].Number;
        foreach (var (name, number) in snapshots)
        {
            if (number < firstNeededBatch)
                yield return name;
        }

        // Return the oldest segments first, so that an interrupted deletion leaves no gap in the numbering. The result includes deleted
        // segments that have reappeared after a power failure.
        var segments = ReadHeaders();
        var firstNeededIndex = segments.FindIndex(segment => segment.Header.FirstBatch >= firstNeededBatch);
        foreach (var (name, number) in ListNumberedFiles(SegmentExtension).Reverse())
        {
            if (number < segments[firstNeededIndex].Header.Number)
                yield return name;
        }
    }
}
