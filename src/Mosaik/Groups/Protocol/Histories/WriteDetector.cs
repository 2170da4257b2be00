using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>Finds the first write in a log. An uncommitted write counts, because another member may have acknowledged it.</summary>
internal sealed class WriteDetector(ILogStore log, IRaftMachine machine)
{
    private LogCursor _last;
    private LogIndex _checked;

    /// <summary>Whether the entries that were added since the last call contain a write, or may contain one.</summary>
    /// <param name="committed">The commit index. Later entries may be replaced, so they are read again.</param>
    /// <param name="leaderReportsWrites">Whether the leader reports writes, so that a snapshot need not be assumed to contain one.</param>
    public bool FindsWrite(LogIndex committed, bool leaderReportsWrites)
    {
        if (log.Last == _last)
            return false;
        var start = log.Available.Start;
        if (start > _checked && !leaderReportsWrites)
            return true;
        for (var index = (start > _checked ? start : _checked).Next; log.TryGet(index, out var entry); index = index.Next)
        {
            if (entry.Bytes.Span is [(byte)EntryKind.Command, .. var command] && machine.IsWrite(command))
                return true;
        }

        (_last, _checked) = (log.Last, committed);
        return false;
    }
}
