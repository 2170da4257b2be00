using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// The methods that a GroupCall (a queued request from the application) uses when the group's event loop starts it. _core is the Raft core,
// and _effects collects its output. A feature level is a version of the state machine. A seal makes the group read-only for a migration.
internal sealed partial class GroupDriver
{
    public LogCursor Committed
    {
        get
        {
            Invariant.Holds(_loop.IsCurrent);
            return _core.Committed;
        }
    }

    /// <summary>
    /// If this node's log has diverged and the state machine could not be rebuilt, the last log entry that matches the leader's log;
    /// otherwise null.
    /// </summary>
    public LogCursor? DivergedAt
    {
        get
        {
            Invariant.Holds(_loop.IsCurrent);
            return _core.DivergedAt;
        }
    }

    public void Submit(CommandCall call) => _calls.Submit(call, _effects.Current);

    /// <inheritdoc cref="Protocol.Raft.RaftCore.RequestFeatureLevel"/>
    public FeatureLevelBlocker? RequestFeatureLevel(int level) =>
        IsWaitingForDisk || _context.IsSuspended ? null : _core.RequestFeatureLevel(level, _context.Now, _effects.Current);

    /// <inheritdoc cref="Protocol.Raft.RaftCore.RequestSeal"/>
    public FeatureLevelBlocker? RequestSeal(bool isSealed) =>
        IsWaitingForDisk || _context.IsSuspended ? null : _core.RequestSeal(isSealed, _context.Now, _effects.Current);

    /// <summary>Starts a strong query (leader read).</summary>
    public void SubmitQuery(StrongQueryCall call)
    {
        _calls.AddPending(call);
        _core.Query(call, call.Query, isStrong: true, _context.Now, _effects.Current);
    }

    /// <summary>
    /// Defers a weak query (local read) if the node has not received the group's state yet. Returns true if the query was deferred.
    /// </summary>
    public bool TryDeferQuery(GroupCall query)
    {
        if (_context.Options.AnswersBeforeOnline || Status.Current.HasState)
            return false;
        _calls.DeferQuery(query);
        return true;
    }

    public GroupContext Context => _context;

    /// <summary>Whether the local state machine is currently caught up with the leader.</summary>
    public bool IsOnline => _core.IsOnline;

    /// <summary>
    /// For a command that is submitted again (re-executed), returns whether its original entry is still in the log. <paramref name="id"/>
    /// is the deduplication id that was derived from that entry's log position.
    /// </summary>
    public bool ContainsOriginalEntry(UniqueId id)
    {
        Invariant.Holds(_loop.IsCurrent);
        return ReexecutionId.IsInLog(id, GroupId, ((ISyncHost)_core).Log, _core.BootstrapLineage);
    }
}
