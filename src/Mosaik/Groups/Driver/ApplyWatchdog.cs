using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Logs commands that take too long to apply. Such a command stalls the group on this node, and deadlocks if the state machine waits for
/// its own group.
/// </summary>
/// <remarks>
/// The group's event loop calls <see cref="Begin"/> and <see cref="End"/> around each batch. A timer logs the batch if it is still running
/// after <see cref="Limit"/>.
/// </remarks>
internal sealed class ApplyWatchdog(TimeProvider time, ILogger logger, GroupId group) : IDisposable
{
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private ITimer? _timer;
    private Type? _command;
    private int _count;
    private long _startedAt;
    private bool _isArmed;

    /// <summary>The type of the state machine. It is set when the group is joined.</summary>
    public Type? Machine { get; set; }

    /// <summary>The type of the first command of a batch that has been running for longer than <see cref="Limit"/>, or null.</summary>
    public Type? BlockedCommand
    {
        get
        {
            lock (_lock)
                return time.GetElapsedTime(_startedAt) >= Limit ? _command : null;
        }
    }

    /// <summary>Starts timing a batch of commands.</summary>
    /// <param name="command">The type of the first command.</param>
    /// <param name="count">The number of commands.</param>
    public void Begin(Type command, int count)
    {
        lock (_lock)
        {
            (_command, _count, _startedAt) = (command, count, time.GetTimestamp());
            if (_isArmed)
                return;
            _isArmed = true;

            // The timer is created on the loop, so that it does not capture the execution context of the caller that joined the group.
            _timer ??= time.CreateTimer(static self => ((ApplyWatchdog)self!).Check(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            _timer.Change(Limit, Timeout.InfiniteTimeSpan);
        }
    }

    public void End()
    {
        lock (_lock)
            _command = null;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_lock)
            _timer?.Dispose();
    }

    private void Check()
    {
        string command;
        int count;
        lock (_lock)
        {
            _isArmed = false;
            if (_command is null)
                return;
            var remaining = Limit - time.GetElapsedTime(_startedAt);
            if (remaining > TimeSpan.Zero)
            {
                _isArmed = true;
                _timer!.Change(remaining, Timeout.InfiniteTimeSpan); // this method is the timer's callback
                return;
            }

            (command, count) = (_command.Name, _count);
        }

        GroupsLog.ApplyBlocks(logger, group, command, count, Limit);
    }
}
