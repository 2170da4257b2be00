using Mosaik.Groups.Driver.Bonds;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// The FIFO queue of calls from all handles of a group. It limits the commands in flight, which are those that are not committed yet. Further calls
/// wait here, and their callers wait for them asynchronously.
/// </summary>
/// <remarks>Any thread may add calls. Only the group's loop dequeues and completes them.</remarks>
internal sealed class CallQueue(int maxCommands, Action wake)
{
    /// <summary>
    /// The limit for the bytes of commands in flight. It is half of what a bond queues before it skips entries, because the commands that other
    /// members forward are replicated over the same bonds.
    /// </summary>
    internal const long MaxBytes = BondQueue.SkipAboveBytes / 2;

    /// <summary>The limit for all members together. It leaves room for the framing, so that overload does not make the leader skip entries.</summary>
    private const long MaxGroupBytes = BondQueue.SkipAboveBytes * 3 / 4;

    /// <summary>A single writer in a large group still needs enough bytes in flight to fill its link.</summary>
    private const long MinBytes = 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly Queue<GroupCall> _calls = new();
    private Func<OfflineOutcome?, Exception>? _closed;
    private long _commands;
    private long _bytes;
    private long _maxBytes = MaxBytes;
    private bool _isHeld;

    /// <summary>
    /// Whether calls are dequeued regardless of the limits. This applies without a leader, when calls are not sent but fail or start their
    /// timeouts.
    /// </summary>
    public bool IgnoresLimits
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>
    /// Whether a call can be taken now. If <paramref name="isHeld"/> is true, calls with commands stay queued and new ones do not wake the loop,
    /// until the loop passes false.
    /// </summary>
    public bool HasWork(bool isHeld)
    {
        lock (_lock)
        {
            _isHeld = isHeld;
            return _calls.TryPeek(out var next) && CanDequeue(next);
        }
    }

    /// <summary>Whether the next call has commands that fit within the limits, so that it will be taken soon even if calls are held now.</summary>
    public bool HasCommandNext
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
    public void ShareWith(int peers) => Volatile.Write(ref _maxBytes, Math.Clamp(MaxGroupBytes / (peers + 1), MinBytes, MaxBytes));

    /// <summary>Adds a call, or fails it if the queue is sealed or closed.</summary>
    public void Add(GroupCall call)
    {
        Exception? closed;
        bool shouldWake;
        lock (_lock)
        {
            closed = _closed?.Invoke(OutcomeOf(call));
            shouldWake = CanDequeue(call);
            if (closed is null)
                _calls.Enqueue(call);
        }

        if (closed is not null)
            call.Fail(closed);
        else if (shouldWake)
            wake();
    }

    /// <summary>Dequeues calls as long as their commands fit within the limits.</summary>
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
    /// <param name="error">As in <see cref="Close"/>.</param>
    public void Seal(Func<OfflineOutcome?, Exception> error)
    {
        lock (_lock)
            _closed ??= error;
    }

    /// <summary>Rejects new calls, and fails the queued ones.</summary>
    /// <param name="error">
    /// Creates an exception for each call from the outcome of its commands. A shared exception would accumulate the stack traces of all callers.
    /// </param>
    public void Close(Func<OfflineOutcome?, Exception> error)
    {
        GroupCall[] waiting;
        lock (_lock)
        {
            _closed ??= error;
            waiting = [.. _calls];
            _calls.Clear();
        }

        foreach (var call in waiting)
            call.Fail(error(OutcomeOf(call)));
    }

    /// <summary>The outcome of a call that never left the queue.</summary>
    private static OfflineOutcome? OutcomeOf(GroupCall call) => call.CommandCount > 0 ? OfflineOutcome.NotSubmitted : null;

    private bool CanDequeue(GroupCall call) => call.CommandCount == 0 || (!_isHeld && HasCapacity(call));

    // A call larger than the limits runs alone.
    private bool HasCapacity(GroupCall call) => _commands == 0 || IgnoresLimits
        || (_commands + call.CommandCount <= maxCommands && _bytes + call.CommandBytes <= Volatile.Read(ref _maxBytes));
}
