using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Logs commands that take too long to apply. Such a command stalls the group on this node, and deadlocks if the state machine waits for
/// its own group.
/// </summary>
/// <remarks>
/// The group's event loop calls <see cref="Begin"/> and <see cref="End"/> around each batch. A timer logs the batch if it is still running
/// after <see cref="WarningThreshold"/>.
/// </remarks>
internal sealed class ApplyWatchdog(TimeProvider time, ILogger logger, GroupId group) : IDisposable
{
    public static readonly TimeSpan WarningThreshold = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private ITimer? _timer;
    private Type? _commandType;
    private int _commandCount;
    private long _startedAt;
    private bool _isArmed;

    /// <summary>The type of the state machine. It is set when the group is joined.</summary>
    public Type? StateMachineType { get; set; }

    /// <summary>Whether the state machine is part of Mosaik, so that the application has no Apply method to correct.</summary>
    public bool IsBuiltIn { get; set; }

    /// <summary>The type of the first command of a batch that has been running for longer than <see cref="WarningThreshold"/>, or null.</summary>
    public Type? BlockedCommandType
    {
        get
        {
            lock (_lock)
                return time.GetElapsedTime(_startedAt) >= WarningThreshold ? _commandType : null;
        }
    }

    /// <summary>Starts timing a batch of commands. <paramref name="commandType"/> is the type of the first command.</summary>
    public void Begin(Type commandType, int count)
    {
        lock (_lock)
        {
            (_commandType, _commandCount, _startedAt) = (commandType, count, time.GetTimestamp());
            if (_isArmed)
                return; // the timer still runs for an earlier batch, and OnTimer extends it
            _isArmed = true;

            // The timer is created on the loop, so that it does not capture the execution context of the caller that joined the group.
            _timer ??= time.CreateTimer(static self => ((ApplyWatchdog)self!).OnTimer(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            _timer.Change(WarningThreshold, Timeout.InfiniteTimeSpan);
        }
    }

    public void End()
    {
        lock (_lock)
            _commandType = null;
    }

    public void Dispose()
    {
        lock (_lock)
            _timer?.Dispose();
    }

    private void OnTimer()
    {
        string commandType;
        int count;
        lock (_lock)
        {
            _isArmed = false;
            if (_commandType is null)
                return;
            var remaining = WarningThreshold - time.GetElapsedTime(_startedAt);
            if (remaining > TimeSpan.Zero)
            {
                _isArmed = true;
                _timer!.Change(remaining, Timeout.InfiniteTimeSpan); // this method is the timer's callback
                return;
            }

            (commandType, count) = (_commandType.Name, _commandCount);
        }

        if (IsBuiltIn)
            GroupsLog.BuiltInApplyIsSlow(logger, group, count, WarningThreshold);
        else
            GroupsLog.ApplyIsBlocked(logger, group, commandType, count, WarningThreshold);
    }
}
