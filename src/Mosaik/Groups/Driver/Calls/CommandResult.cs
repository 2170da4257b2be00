using Mosaik.Groups.Protocol.Raft;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>The result of a <see cref="CommandCall"/>, which also notes how long its caller was willing to wait.</summary>
internal sealed class CommandResult(TaskScheduler scheduler) : CallResult<CommandCompletion>(scheduler)
{
    private GroupsContext? _clock;
    private long _patienceTicks;

    /// <summary>Whether the call may be refused under overload. Only such a call has a <see cref="StartedAt"/>.</summary>
    public bool IsSheddable => _clock is not null;

    public TimeSpan StartedAt { get; private set; }

    /// <summary>The time after which the caller has canceled a sheddable call, or null.</summary>
    public TimeSpan? Patience => Volatile.Read(ref _patienceTicks) is > 0 and var ticks ? new TimeSpan(ticks) : null;

    /// <summary>Must be called before the call is queued.</summary>
    public void MakeSheddable(GroupsContext clock) => (_clock, StartedAt) = (clock, clock.Now);

    protected override void TryCancel(CancellationToken token)
    {
        if (_clock is not null)
            Volatile.Write(ref _patienceTicks, (_clock.Now - StartedAt).Ticks);
        base.TryCancel(token);
    }
}
