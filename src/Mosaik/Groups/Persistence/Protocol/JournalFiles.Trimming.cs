namespace Mosaik.Groups.Persistence.Protocol;

// Log compaction: finds the snapshots and segments that are no longer needed.
internal sealed partial class JournalFiles
{
    // Replay needs only the newest snapshot. The previous snapshot is kept as a fallback in case the newest is corrupted.
    private const int RetainedSnapshots = 2;

    private IEnumerable<string> FindObsolete()
    {
        var snapshots = NamesOf(SnapshotExtension).ToList();
        if (snapshots.Count < RetainedSnapshots)
            yield break;
        var firstNeeded = snapshots[RetainedSnapshots - 1].Number;
        foreach (var (name, number) in snapshots)
        {
            if (number < firstNeeded)
                yield return name;
        }

        // Return the oldest segments first, so that an interrupted deletion leaves no gap in the numbering. The result includes deleted
        // segments that have reappeared after a power failure.
        var segments = ReadHeaders();
        var first = segments.FindIndex(segment => segment.Header.FirstBatch >= firstNeeded);
        foreach (var (name, number) in NamesOf(SegmentExtension).Reverse())
        {
            if (number < segments[first].Header.Number)
                yield return name;
        }
    }
}
