namespace Mosaik.Groups.Persistence.Protocol;

// What is not needed any more.
internal sealed partial class JournalFiles
{
    // One more than needed: a state that cannot be read must not cost data.
    private const int RetainedSnapshots = 2;

    private void Trim()
    {
        var states = NamesOf(SnapshotExtension).ToList();
        if (states.Count < RetainedSnapshots)
            return;
        var firstNeeded = states[RetainedSnapshots - 1].Number;
        foreach (var (name, number) in states)
        {
            if (number < firstNeeded)
                _disk.Delete(name);
        }

        // Oldest first, so that what is left has no gap. Their names may have come back after a power cut.
        var segments = ReadHeaders();
        var first = segments.FindIndex(segment => segment.Header.FirstBatch >= firstNeeded);
        foreach (var (name, number) in NamesOf(SegmentExtension).Reverse())
        {
            if (number < segments[first].Header.Number)
                _disk.Delete(name);
        }

        _disk.FlushNames();
    }
}
