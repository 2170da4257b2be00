using System.Runtime.ExceptionServices;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Remembering;

namespace Mosaik.Groups.Protocol.Journal;

// States: saved so that old segments can go, and whenever the log was replaced by the state of another member.
internal sealed partial class JournalCore
{
    private readonly Saving _saving;

    private bool MustSave => Log.IsReplaced && _machine?.NeedsOldLog != true;

    /// <summary>Why a state could not be saved that will be tried again; once for each.</summary>
    public Exception? TakeSaveError()
    {
        (var error, _saving.Error) = (_saving.Error, null);
        return error;
    }

    /// <summary>After a failure, when no job runs any more.</summary>
    public void Dispose()
    {
        _saving.Saver?.Abandon();
        _saving.Saver?.Writer?.Dispose();
        _files.Dispose();
    }

    private void PlanState(RaftCore core, TimeSpan now)
    {
        if (_saving.Saver is { IsGone: true } gone)
        {
            if (gone.Error is { } error && Log.IsReplaced && !Log.IsPinLost)
                ExceptionDispatchInfo.Throw(error);
            if (gone.Error is not null)
                (_saving.Error, _saving.NotBefore) = (gone.Error, now + _limits.SaveRetry);
            _saving.Saver = null;
            Log.Pin(null);
        }

        // While a batch is written the files are the job's, and the name of the state may still be in use.
        if (_saving.Saver is null && _writing is null && (Log.IsReplaced ? MustSave : IsStateDue(core, now)))
        {
            var cursor = core.Committed;
            _saving.Saver = _machine is null
                ? new StateSaver(_files.Disk, cursor, null, new SavedEntries(Log, cursor.Index))
                : new StateSaver(_files.Disk, cursor, core.CommittedRosterEntry, _machine.Save());
            Log.Pin(cursor.Index);
        }

        if (Log.IsPinLost || (_isClosing && !Log.IsReplaced))
            _saving.Saver?.Abandon();
        if (_saving.Saver?.NextJob() is { } job)
            Jobs.Enqueue(job);
    }

    /// <remarks>
    /// Each state is paid for by as many bytes of segments, so that a large one is written seldom. Entries are written again only where
    /// most of the segments is the room behind small batches.
    /// </remarks>
    private bool IsStateDue(RaftCore core, TimeSpan now)
    {
        var worth = _machine is null ? Math.Max(_saving.Bytes, 2 * Log.EntryBytes) : _saving.Bytes;
        return _files.Size >= Math.Max(_limits.SaveAfterBytes, worth) && !_isClosing && now >= _saving.NotBefore
            && core.State == RaftState.Running && !core.Committed.Index.IsZero && core.Committed != _saving.Cursor;
    }

    private void GoOnFrom(StateSaver saver, RaftCore core, TimeSpan now)
    {
        var (memory, cursor, writer) = (MemoryOf(core), saver.Cursor, saver.Writer!); // complete, so there is one
        var rest = new JournalBatch();

        // No older state leads here, even if its log has an entry of that index and term.
        if (Log.IsReplaced)
            rest.Truncate(LogIndex.One);
        rest.BeginBehind(cursor);
        for (var index = cursor.Index.Next; Log.TryGet(index, out var entry); index = index.Next)
            rest.Append(index, entry.Term, entry.Bytes);
        NoteHints(rest, memory, new Remembered(default, null, default));

        // What the state has, the journal before it must have too: the older state leads here through it.
        var before = _spare = Log.Take(_spare);
        NoteHints(before, memory, before.IsEmpty ? memory : _begun);
        (_saving.Saver, _saving.Cursor, _saving.Bytes, _isSealed) = (null, cursor, writer.Length, false);
        Log.Pin(null);
        Begin(memory, now, () =>
        {
            using (writer)
            {
                if (!before.IsEmpty)
                    _files.Write(before, memory.Term, memory.Vote, memory.Committed);
                _files.GoOnFrom(writer, cursor, saver.RosterIndex, rest, memory.Term, memory.Vote, memory.Committed, _machine is null);
            }
        });
    }

    /// <summary>The last state, and the next one.</summary>
    private sealed class Saving
    {
        public LogCursor Cursor { get; set; }

        public long Bytes { get; set; }

        public StateSaver? Saver { get; set; }

        public TimeSpan NotBefore { get; set; }

        public Exception? Error { get; set; }
    }
}
