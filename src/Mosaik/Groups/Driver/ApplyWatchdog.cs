using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Logs commands and queries that take too long. Such a call stalls the group on this node, and deadlocks if the state machine waits for
/// its own group.
/// </summary>
/// <remarks>
/// The group's event loop calls <see cref="Begin"/> or <see cref="BeginQuery"/> before the state machine runs, and <see cref="End"/>
/// afterwards. A timer logs a call that is still running after <see cref="ElectionTimeout"/>, and a command again after
/// <see cref="WarningThreshold"/>. The loop takes the lock only to start the timer, because a lock would slow down each local query.
/// </remarks>
internal sealed class ApplyWatchdog(TimeProvider time, ILogger logger, GroupId group) : IDisposable
{
    public static readonly TimeSpan WarningThreshold = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private ITimer? _timer;
    private volatile bool _isArmed;
    private Action? _onBlocked;

    // The running call. _callNumber is odd while a call runs, and the other fields are valid if it has not changed while they were read.
    private long _callNumber;
    private Call _call;

    // The numbers of the last calls that were logged.
    private long _lastSlowCall, _lastBlockedCall;

    /// <summary>The type of the state machine. It is set when the group is joined.</summary>
    public Type? StateMachineType { get; set; }

    /// <summary>Whether the state machine is part of Mosaik, so that the application has no Apply method to correct.</summary>
    public bool IsBuiltIn { get; set; }

    /// <summary>The time after which a call of an application's state machine can cause an election. It is set when the group is joined.</summary>
    public TimeSpan? ElectionTimeout { get; set; }

    /// <summary>The type of the first command of a batch that has been running for longer than <see cref="WarningThreshold"/>, or null.</summary>
    public Type? BlockedCommandType =>
        ReadRunningCall() is (_, { IsQuery: false } call) && time.GetElapsedTime(call.StartedAt) >= WarningThreshold ? call.Type : null;

    private TimeSpan FirstThreshold => TimeMath.Min(ElectionTimeout ?? WarningThreshold, WarningThreshold);

    /// <summary>Starts timing a batch of commands. <paramref name="commandType"/> is the type of the first command.</summary>
    public void Begin(Type commandType, int count) => Start(new Call(commandType, count, time.GetTimestamp()));

    /// <summary>Starts timing a query. The caller has just read the timestamp <paramref name="startedAt"/>.</summary>
    public void BeginQuery(Type queryType, long startedAt) => Start(new Call(queryType, CommandCount: 0, startedAt));

    public void End() => Volatile.Write(ref _callNumber, (_callNumber + 1) & ~1L);

    /// <summary>Invokes a callback whenever the application's state machine has run for <see cref="WarningThreshold"/>, also if it already has.</summary>
    public void NotifyWhenBlocked(Action callback)
    {
        Volatile.Write(ref _onBlocked, callback);
        NotifyIfBlocked();
    }

    public void Dispose()
    {
        lock (_lock)
            _timer?.Dispose();
    }

    private void Start(Call call)
    {
        Volatile.WriteBarrier(); // the previous call ends before its fields are overwritten
        _call = call;

        // This is a full fence: either the timer sees this call, or this thread sees that the timer has stopped.
        Interlocked.Exchange(ref _callNumber, (_callNumber + 1) | 1);
        if (_isArmed)
            return; // the timer still runs for an earlier call, and OnTimer extends it
        lock (_lock)
        {
            // The timer is created on the loop, so that it does not capture the execution context of the caller that joined the group.
            _timer ??= time.CreateTimer(static self => ((ApplyWatchdog)self!).OnTimer(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            Arm(FirstThreshold);
        }
    }

    // A built-in state machine is only slow, so waiting for it is worthwhile.
    private void NotifyIfBlocked()
    {
        if (!IsBuiltIn && ReadRunningCall() is (_, var call) && time.GetElapsedTime(call.StartedAt) >= WarningThreshold)
            Volatile.Read(ref _onBlocked)?.Invoke();
    }

    private void Arm(TimeSpan dueTime)
    {
        _isArmed = true;
        _timer?.Change(dueTime, Timeout.InfiniteTimeSpan);
    }

    private (long Number, Call Call)? ReadRunningCall()
    {
        while (Volatile.Read(ref _callNumber) is var number && long.IsOddInteger(number))
        {
            var call = _call;
            if (Interlocked.Read(ref _callNumber) == number)
                return (number, call);
        }

        return null;
    }

    private void OnTimer()
    {
        Call call;
        bool isSlow, isBlocked;
        lock (_lock)
        {
            _isArmed = false;
            Interlocked.MemoryBarrier();
            if (ReadRunningCall() is not var (number, running))
                return;
            call = running;
            var elapsed = time.GetElapsedTime(call.StartedAt);
            isSlow = elapsed >= ElectionTimeout && _lastSlowCall != number;
            isBlocked = !call.IsQuery && elapsed >= WarningThreshold && _lastBlockedCall != number;
            (_lastSlowCall, _lastBlockedCall) = (isSlow ? number : _lastSlowCall, isBlocked ? number : _lastBlockedCall);

            // The timer also serves the next call, so it never waits longer than the first threshold.
            var next = FirstThreshold;
            foreach (var threshold in (ReadOnlySpan<TimeSpan>)[ElectionTimeout ?? WarningThreshold, WarningThreshold])
                next = threshold > elapsed ? TimeMath.Min(next, threshold - elapsed) : next;
            Arm(next);
        }

        if (isSlow)
            GroupsLog.CallOutlastsElectionTimeout(logger, group, call.IsQuery ? "Query" : "Apply", call.Type.Name, ElectionTimeout.GetValueOrDefault());
        if (isBlocked && IsBuiltIn)
            GroupsLog.BuiltInApplyIsSlow(logger, group, call.CommandCount, WarningThreshold);
        else if (isBlocked)
            GroupsLog.ApplyIsBlocked(logger, group, call.Type.Name, call.CommandCount, WarningThreshold);
        NotifyIfBlocked();
    }

    private readonly record struct Call(Type Type, int CommandCount, long StartedAt)
    {
        public bool IsQuery => CommandCount == 0;
    }
}
