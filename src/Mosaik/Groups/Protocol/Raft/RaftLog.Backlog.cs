using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Leading;

namespace Mosaik.Groups.Protocol.Raft;

// Bounds the state machine's work in one step, so that the member keeps sending and answering heartbeats (docs/protocol/groups.md#backlogs).
// Commits and queries pass through one queue, the backlog, which is normally empty again at once. If the step's time is over, the rest waits
// for the next steps. The order never changes, so a query sees every commit that preceded it, and never a part of a commit.
//
// Only an established leader and a follower with a verified log leave commits in the backlog. Whatever changes the role or repairs the log
// calls FinishBacklog first, and can therefore assume that Committed is the commit index.
internal sealed partial class RaftLog
{
    // The estimated memory of a queued item or a log entry, in addition to its payload.
    private const int BacklogItemBytes = 128;

    private readonly Queue<BacklogItem> _backlog = new();
    private long _backlogBytes;
    private LogCursor? _lastQueuedCommit;
    private ulong? _startedCommit;

    /// <summary>Whether commits or queries wait for the next step.</summary>
    public bool HasBacklog => _backlog.Count > 0;

    /// <summary>When the oldest item of the backlog was queued, or null.</summary>
    public TimeSpan? BacklogSince => _backlog.TryPeek(out var item) ? item.QueuedAt : null;

    /// <summary>Raft's commit index. It is ahead of <see cref="Committed"/> while commits wait in the backlog.</summary>
    public LogCursor KnownCommit => _lastQueuedCommit ?? Committed;

    /// <summary>The end of a commit that is partly applied, or null. The state then may have only some commands of a call.</summary>
    public ulong? StartedCommit => _startedCommit;

    /// <summary>Commits and applies entries up to an index, or to the end of the log if that is lower.</summary>
    /// <param name="index">The new commit index.</param>
    /// <param name="progress">The leader's progress tracker, which supplies the reason for a voter's removal. Null on followers.</param>
    /// <param name="mayDefer">Whether the entries may stay in the backlog.</param>
    public void CommitUpTo(ulong index, ProgressTracker? progress = null, bool mayDefer = false)
    {
        index = Math.Min(index, Last.Index.Value);
        var isNew = index > KnownCommit.Index.Value;
        if (isNew)
        {
            // The first item is exempt from the limit, which spares the normal case a pass over the entries.
            var bytes = 0L;
            for (var i = KnownCommit.Index.Value + 1; HasBacklog && i <= index; i++)
                bytes += GetBytes(i).Length + BacklogItemBytes;
            _lastQueuedCommit = new LogCursor(GetTerm(index), new LogIndex(index));
            Enqueue(new BacklogItem(index, progress, Query: null, bytes, _step.Now));
        }

        if (isNew || !mayDefer)
            RunBacklog(mayDefer);
    }

    /// <summary>Whether a query must be passed to <see cref="RunAfterBacklog"/> instead of running now.</summary>
    public bool MustDeferQuery() => HasBacklog || _machine.IsStepOver();

    /// <summary>Queues an action that reads the state. It runs once all known commits are applied, and before any later commit.</summary>
    public void RunAfterBacklog(Action query, int bytes = 0) => Enqueue(new BacklogItem(Commit: 0, Progress: null, query, bytes + BacklogItemBytes, _step.Now));

    /// <summary>Works on the backlog until the step's time is over.</summary>
    public void ContinueBacklog() => RunBacklog(mayStop: true);

    /// <summary>Applies all known commits and answers all queued queries, however long that takes.</summary>
    public void FinishBacklog() => RunBacklog(mayStop: false);

    private void Enqueue(in BacklogItem item)
    {
        _backlog.Enqueue(item);
        _backlogBytes += item.Bytes;
    }

    private void RunBacklog(bool mayStop)
    {
        while (_backlog.TryPeek(out var item))
        {
            // A member that is permanently too slow must not take in more than it applies.
            var isBounded = mayStop && _backlogBytes - item.Bytes <= Math.Min(_settings.MaxBufferedBytes, _settings.Heap.MaxBufferBytes);
            if (_machine.IsStepOver() && isBounded)
                return;
            if (item.Query is null && !TryApplyCommit(item, isBounded))
                return;
            _backlog.Dequeue();
            _backlogBytes -= item.Bytes;
            if (item.Query is { } query)
                query();
            else
                _onCommitted();
        }
    }

    // Returns false if the step's time is over before the whole commit is applied.
    private bool TryApplyCommit(in BacklogItem item, bool mayStop)
    {
        if (_startedCommit is null)
            CommitObserver?.Invoke(Committed.Index.Value + 1, item.Commit);
        _startedCommit = item.Commit;
        ApplyUpTo(item.Commit, isReplay: false, item.Progress, mayStop: mayStop);
        if (Committed.Index.Value < item.Commit)
        {
            _onCommitted(); // the sync provider must know the position of the state that it offers
            return false;
        }

        _startedCommit = null;
        if (_lastQueuedCommit == Committed)
            _lastQueuedCommit = null;
        return true;
    }

    /// <summary>A query, or else the index of a commit.</summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct BacklogItem(ulong Commit, ProgressTracker? Progress, Action? Query, long Bytes, TimeSpan QueuedAt);
}
