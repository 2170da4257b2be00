using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// Detects whether a log contains any application write. After a split brain, a log without writes can be discarded without losing data.
/// Entries above the local commit index count too, because another member may already have acknowledged them.
/// </summary>
internal sealed class WriteDetector(ILogStore log, IRaftMachine machine)
{
    private LogCursor _lastSeenPosition; // the end of the log at the last scan
    private LogIndex _lastCheckedIndex; // the entries up to this index are committed, so they need no further scan

    /// <summary>Records that the log continues at a later index, so that the gap is not mistaken for compacted writes.</summary>
    public void SkipTo(LogCursor target) => (_lastSeenPosition, _lastCheckedIndex) = (target, target.Index);

    /// <summary>
    /// Whether the entries added since the last call contain a write. Also true if unchecked entries were compacted into a snapshot.
    /// </summary>
    /// <param name="commitIndex">The commit index. Entries after it may still be replaced, so the next call checks them again.</param>
    /// <param name="leaderReportsWrites">
    /// Whether the leader tells this member if the group has writes. If so, a snapshot is not assumed to contain a write.
    /// </param>
    public bool ScanForWrite(LogIndex commitIndex, bool leaderReportsWrites)
    {
        if (log.Last == _lastSeenPosition)
            return false;
        var lastCompactedIndex = log.Available.Start;
        var hasCompactedUncheckedEntries = lastCompactedIndex > _lastCheckedIndex;
        if (hasCompactedUncheckedEntries && !leaderReportsWrites)
            return true;
        var scanAfter = hasCompactedUncheckedEntries ? lastCompactedIndex : _lastCheckedIndex;
        for (var index = scanAfter.Next; log.TryGet(index, out var entry); index = index.Next)
        {
            if (entry.Bytes.Span is [(byte)EntryKind.Command, .. var command] && machine.IsWrite(command))
                return true;
        }

        (_lastSeenPosition, _lastCheckedIndex) = (log.Last, commitIndex);
        return false;
    }
}
