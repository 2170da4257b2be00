using Mosaik.Groups.Driver.Bonds;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// The FIFO queue of application calls to a group. The queue applies backpressure by limiting the number and size of commands in flight
/// (submitted but not yet committed). Calls beyond the limits stay queued.
/// </summary>
/// <remarks>Any thread may add calls. Only the group's loop dequeues and completes them.</remarks>
internal sealed class CallQueue(int maxCommands, Action wake)
{
    /// <summary>
    /// The maximum size of this member's commands in flight. It is half the size at which the send queue to a member
    /// (<see cref="BondQueue"/>) starts to drop log entries, because commands forwarded by other members are replicated through the same
    /// send queues.
    /// </summary>
    internal const long MaxBytes = BondQueue.SkipAboveBytes / 2;

    /// <summary>
    /// The maximum size of the commands in flight from all members combined. It allows for framing overhead, so that the leader's send
    /// queues do not drop log entries under overload.
    /// </summary>
    private const long MaxGroupBytes = BondQueue.SkipAboveBytes * 3 / 4;

    /// <summary>
    /// The minimum per-member limit. A single writer in a large group still needs enough bytes in flight to saturate its network link.
    /// </summary>
    private const long MinBytes = 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly Queue<GroupCall> _calls = new();
    private Func<OfflineOutcome?, Exception>? _createClosedError;
    private long _commands;
    private long _bytes;
    private long _maxBytes = MaxBytes;
    private bool _isHeld;

    /// <summary>
    /// Whether calls are dequeued regardless of the limits. This is set while the group has no leader. Dequeued calls are not sent then:
    /// they either fail or start their retry timeout.
    /// </summary>
    public bool IgnoresLimits
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>
    /// Returns whether a call can be dequeued now. While <paramref name="isHeld"/> is true, calls with commands stay queued, and adding
    /// such a call does not wake the loop.
    /// </summary>
    public bool HasWork(bool isHeld)
    {
        lock (_lock)
        {
            _isHeld = isHeld;
            return _calls.TryPeek(out var next) && CanDequeue(next);
        }
    }

    /// <summary>
    /// Whether the next call has commands that fit within the limits. Such a call will be dequeued soon, even if commands are currently
    /// paused.
    /// </summary>
    public bool HasPendingCommand
    {
        get
        {
            lock (_lock)
                return _calls.TryPeek(out var next) && next.CommandCount > 0 && HasCapacity(next);
        }
    }

    public bool IsEmpty
    {
        get
        {
            lock (_lock)
                return _calls.Count == 0;
        }
    }

    /// <summary>Limits the bytes in flight to this member's share, because all members may write at the same time.</summary>
    public void SetPeerCount(int peers) => Volatile.Write(ref _maxBytes, Math.Clamp(MaxGroupBytes / (peers + 1), MinBytes, MaxBytes));

    /// <summary>Adds a call, or fails it if the queue no longer accepts calls.</summary>
    public void Add(GroupCall call)
    {
        Exception? closed;
        bool shouldWake;
        lock (_lock)
        {
            closed = _createClosedError?.Invoke(OutcomeOf(call));
            shouldWake = CanDequeue(call);
            if (closed is null)
                _calls.Enqueue(call);
        }

        if (closed is not null)
            call.Fail(closed);
        else if (shouldWake)
            wake();
    }

    public void Take(List<GroupCall> taken, int maxCalls, bool isHeld)
    {
        lock (_lock)
        {
            _isHeld = isHeld;
            while (taken.Count < maxCalls && _calls.TryPeek(out var call) && CanDequeue(call))
            {
                taken.Add(_calls.Dequeue());
                _commands += call.CommandCount;
                _bytes += call.CommandBytes;
            }
        }
    }

    /// <summary>Releases the capacity of commands that are no longer in flight.</summary>
    public void ReleaseCapacity(long commands, long bytes)
    {
        lock (_lock)
        {
            _commands -= commands;
            _bytes -= bytes;
        }
    }

    /// <summary>Rejects new calls. The calls that are already queued are still processed.</summary>
    /// <param name="error">Creates the exception for each rejected call (see <see cref="Close"/>).</param>
    public void Seal(Func<OfflineOutcome?, Exception> error)
    {
        lock (_lock)
            _createClosedError ??= error;
    }

    /// <summary>Rejects new calls, and fails the queued ones.</summary>
    /// <param name="error">
    /// Creates a separate exception for each call, given the outcome of the call's commands. A shared exception would accumulate the stack
    /// traces of all callers.
    /// </param>
    public void Close(Func<OfflineOutcome?, Exception> error)
    {
        GroupCall[] waiting;
        lock (_lock)
        {
            _createClosedError ??= error;
            waiting = [.. _calls];
            _calls.Clear();
        }

        foreach (var call in waiting)
            call.Fail(error(OutcomeOf(call)));
    }

    private static OfflineOutcome? OutcomeOf(GroupCall call) => call.CommandCount > 0 ? OfflineOutcome.NotSubmitted : null;

    private bool CanDequeue(GroupCall call) => call.CommandCount == 0 || (!_isHeld && HasCapacity(call));

    // A call that exceeds the limits by itself is admitted when no other commands are in flight.
    private bool HasCapacity(GroupCall call) => _commands == 0 || IgnoresLimits
        || (_commands + call.CommandCount <= maxCommands && _bytes + call.CommandBytes <= Volatile.Read(ref _maxBytes));
}
