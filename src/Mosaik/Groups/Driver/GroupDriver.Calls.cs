using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// The methods and properties that a GroupCall uses when the loop starts it.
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

    /// <summary>The last entry in common with the leader, if this node has diverged and its state machine could not be rebuilt.</summary>
    public LogCursor? DivergedAt
    {
        get
        {
            Invariant.Holds(_loop.IsCurrent);
            return _core.DivergedAt;
        }
    }

    public void Submit(CommandCall call) => _calls.Submit(call, _batches.Current);

    /// <inheritdoc cref="Protocol.Raft.RaftCore.RequestLevel"/>
    public LevelObstacle? RequestLevel(int level) => IsStalled || _context.IsSuspended ? null : _core.RequestLevel(level, _context.Now, _batches.Current);

    /// <inheritdoc cref="Protocol.Raft.RaftCore.RequestSeal"/>
    public LevelObstacle? RequestSeal(bool isSealed) => IsStalled || _context.IsSuspended ? null : _core.RequestSeal(isSealed, _context.Now, _batches.Current);

    /// <summary>Starts a strong query.</summary>
    public void SubmitQuery(StrongQueryCall call)
    {
        _calls.Open(call);
        _core.Query(call, call.Query, isStrong: true, _context.Now, _batches.Current);
    }

    /// <summary>Holds back a weak query if the node does not have the group's state yet, and returns whether it did.</summary>
    public bool TryDeferQuery(GroupCall query)
    {
        if (_context.Options.AnswersBeforeOnline || Status.Current.HasState)
            return false;
        _calls.AddEarly(query);
        return true;
    }

    public GroupContext Context => _context;

    /// <summary>Whether the state machine has the leader's state in the current step.</summary>
    public bool IsOnline => _core.Online;

    /// <summary>Whether the log contains the original entry from which a re-execution id was derived.</summary>
    public bool HasOriginalOf(UniqueId id)
    {
        Invariant.Holds(_loop.IsCurrent);
        return ReexecutionId.IsInLog(id, GroupId, ((ISyncHost)_core).Log, _core.BootstrapLineage);
    }
}
