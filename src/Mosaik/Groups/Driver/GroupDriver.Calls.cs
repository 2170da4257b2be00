using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Migrating;
using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// The methods that a GroupCall (a queued request from the application) uses when the group's event loop starts it. _core runs the Raft
// algorithm, and _effects collects its output.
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

    /// <summary>Asks the leader to activate a version of the state machine (a feature level). Returns what prevents that, if known.</summary>
    /// <remarks>Null does not mean success. The caller repeats the request, so it can be skipped while this node takes no part in Raft.</remarks>
    public FeatureLevelBlocker? RequestFeatureLevel(int level) =>
        IsWaitingForDisk || _context.IsSuspended ? null : _core.RequestFeatureLevel(level, _context.Now, _effects.Current);

    /// <summary>Like <see cref="RequestFeatureLevel"/>, but asks to make the group read-only for a migration (sealed), or writable again.</summary>
    public FeatureLevelBlocker? RequestSeal(bool isSealed) =>
        IsWaitingForDisk || _context.IsSuspended ? null : _core.RequestSeal(isSealed, _context.Now, _effects.Current);

    /// <summary>Describes this group as the source of a migration.</summary>
    public SourceStatus ReadSourceStatus()
    {
        Invariant.Holds(_loop.IsCurrent);
        var isCurrent = Status.Current.IsOnline && _core.IsOnline && _core.Committed.Term == _core.Term;
        return new(isCurrent, HasSeal: _core.IsSealed, IsSealCommitted: _core.Status.IsSealed, Gate is { Claim.HasWrites: true }, _core.Committed);
    }

    /// <summary>Starts a strong query (leader read).</summary>
    public void SubmitQuery(StrongQueryCall call)
    {
        _calls.AddPending(call);
        _core.Query(call, call.Query, isStrong: true, _context.Now, _effects.Current);
    }

    /// <summary>Answers a weak query (local read), unless it must wait for the group's state or for the backlog.</summary>
    public void StartQuery(LocalQueryCall query)
    {
        if (DivergedAt is null && !_context.Options.AnswersBeforeOnline && !Status.Current.HasState)
            _calls.DeferQuery(query);
        else if (_core.MustDeferQuery())
            _calls.AnswerAfterBacklog(query, this);
        else
            query.Answer(this);
    }

    public GroupContext Context => _context;

    /// <summary>Whether the local state machine is currently caught up with the leader.</summary>
    public bool IsOnline => _core.IsOnline;

    /// <summary>
    /// Whether the log contains the original entry of a command that is submitted again after a rollback. If so, the command is a duplicate.
    /// </summary>
    /// <param name="id">The command's deduplication id, which encodes the log position of the original entry.</param>
    public bool ContainsOriginalEntry(UniqueId id)
    {
        Invariant.Holds(_loop.IsCurrent);

        // The lineage identifies the bootstrap that started this log. Logs from different bootstraps can use the same positions.
        return ReexecutionId.IsInLog(id, GroupId, ((ISyncHost)_core).Log, _core.BootstrapLineage);
    }
}
