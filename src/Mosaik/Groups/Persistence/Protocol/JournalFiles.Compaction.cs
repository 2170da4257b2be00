namespace Mosaik.Groups.Persistence.Protocol;

// Log compaction: finds the snapshots and segments that are no longer needed.
internal sealed partial class JournalFiles
{
    // Replay needs only the newest snapshot. The previous snapshot is kept as a fallback in case the newest is corrupted.
    private const int RetainedSnapshotCount = 2;

    private IEnumerable<string> FindObsoleteFiles()
    {
        var snapshots = ListNumberedFiles(SnapshotExtension).ToList();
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
