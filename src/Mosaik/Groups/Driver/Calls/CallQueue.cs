using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Calls;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// The FIFO queue of application calls to a group. The queue applies backpressure by limiting the number and size of commands in flight
/// (submitted but not yet committed). Calls beyond the limits stay queued, unless the <see cref="LoadShedder"/> refuses them.
/// </summary>
/// <remarks>
/// Any thread may add calls. Only the group's loop dequeues and completes them. The loop can also pause commands, for example during a
/// leadership transfer. A call without commands, such as a query, waits only for the calls ahead of it. A query does not
/// wait for the <see cref="CommitWindow"/>, because it need not see the commands there, which are unacknowledged.
/// </remarks>
internal sealed class CallQueue(int maxCommands, Action wakeLoop)
{
    /// <summary>
    /// The maximum size of this member's commands in flight. The leader's send queue to each member (<see cref="BondQueue"/>) drops log
    /// entries above its soft limit. Half of that limit is left for the commands that other members forward.
    /// </summary>
    internal const long MaxBytes = BondQueue.SoftLimitBytes / 2;

    /// <summary>
    /// The maximum size of the commands in flight from all members combined. It allows for framing overhead, so that the leader's send
    /// queues do not drop log entries under overload.
    /// </summary>
    private const long MaxGroupBytes = BondQueue.SoftLimitBytes * 3 / 4;

    /// <summary>
    /// The minimum per-member limit. A single writer in a large group still needs enough bytes in flight to saturate its network link.
    /// </summary>
    private const long MinBytes = 1024 * 1024;

    /// <summary>An estimate of the heap that a waiting call and its caller use in addition to the commands.</summary>
    private const int CallOverheadBytes = 512;

    private readonly Lock _lock = new();
    private readonly LoadShedder _shedder = new();
    private readonly Queue<GroupCall> _calls = new();
    private Queue<GroupCall>? _overtakingQueries; // those that arrived while the window was limited
    private Func<OfflineOutcome?, Exception>? _createClosedError;
    private CommitWindow? _window; // null until a sheddable call is submitted
    private long _inFlightCommands;
    private long _inFlightBytes;
    private long _waitingCommands;
    private long _waitingBytes;
    private long _maxBytes = MaxBytes;
    private bool _areCommandsPaused;
    private bool _hasBacklog; // whether the limits have held calls back since the queue was last empty

    /// <summary>
    /// Whether calls are dequeued regardless of the limits. This is set while a call without a timeout waits, for example for a leader.
    /// That call may never release its capacity, and must not keep later calls from failing or timing out.
    /// </summary>
    public bool IgnoresLimits
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>
    /// Returns whether a call can be dequeued now. Also stores <paramref name="areCommandsPaused"/>, so that adding a command during a pause
    /// does not wake the loop.
    /// </summary>
    public bool HasWork(bool areCommandsPaused)
    {
        lock (_lock)
        {
            _areCommandsPaused = areCommandsPaused;
            return _overtakingQueries is { Count: > 0 } || (_calls.TryPeek(out var next) && CanDequeue(next));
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

    /// <summary>The memory that the queued calls use, or 0 while they would fit into the bytes in flight.</summary>
    public long BacklogBytes => Volatile.Read(ref _waitingBytes) is > MaxBytes and var bytes ? bytes : 0;

    public bool IsEmpty
    {
        get
        {
            lock (_lock)
                return _calls.Count == 0 && _overtakingQueries is not { Count: > 0 };
        }
    }

    /// <summary>Limits the bytes in flight to this member's share, because all members may write at the same time.</summary>
    public void SetPeerCount(int peerCount) => Volatile.Write(ref _maxBytes, Math.Clamp(MaxGroupBytes / (peerCount + 1), MinBytes, MaxBytes));

    /// <summary>Whether a call that starts now would only wait until its caller gives up.</summary>
    public bool MustRefuse(TimeSpan now)
    {
        lock (_lock)
            return _shedder.MustRefuse(_waitingCommands + _inFlightCommands, now);
    }

    /// <summary>Reports the calls that have succeeded in one step to the load shedder.</summary>
    public void OnExecuted(List<CommandCall> sheddableCalls, int otherCommands, LogIndex committed, TimeSpan now)
    {
        lock (_lock)
        {
            _shedder.CommitIndex = committed.Value;
            _shedder.OnExecuted(otherCommands);
            foreach (var call in sheddableCalls)
            {
                var hadBacklog = _hasBacklog || now - call.Result.StartedAt > LoadShedder.MaxCommitTime;
                _shedder.OnExecuted(call.CommandCount, call.Result.StartedAt, hadBacklog ? call.Result.Patience : null, now);
            }
        }
    }

    /// <summary>Adds a call, or fails it if the queue no longer accepts calls.</summary>
    public void Add(GroupCall call)
    {
        Exception? closedError;
        bool shouldWake;
        lock (_lock)
        {
            closedError = _createClosedError?.Invoke(GetUnsubmittedOutcome(call));
            shouldWake = CanDequeue(call);
            if (closedError is null && call is LocalQueryCall or StrongQueryCall && _window is { IsLimited: true })
            {
                (_overtakingQueries ??= new()).Enqueue(call);
            }
            else if (closedError is null)
            {
                _calls.Enqueue(call);
                _waitingCommands += call.CommandCount;
                _waitingBytes += call.CommandBytes + CallOverheadBytes;
            }
        }

        if (closedError is not null)
            call.Fail(closedError);
        else if (shouldWake)
            wakeLoop();
    }

    public void DequeueBatch(List<GroupCall> batch, int maxCalls, bool areCommandsPaused, TimeSpan now)
    {
        lock (_lock)
        {
            var hasSheddableCall = false;
            _areCommandsPaused = areCommandsPaused;
            while (batch.Count < maxCalls && _overtakingQueries?.TryDequeue(out var query) == true)
                batch.Add(query);
            while (batch.Count < maxCalls && _calls.TryPeek(out var call) && CanDequeue(call))
            {
                _calls.Dequeue();
                _waitingCommands -= call.CommandCount;
                _waitingBytes -= call.CommandBytes + CallOverheadBytes;
                if (_hasBacklog && call is CommandCall { Result.IsCompleted: true })
                    continue; // its caller has canceled it, and it would only delay the others
                batch.Add(call);
                _inFlightCommands += call.CommandCount;
                _inFlightBytes += call.CommandBytes;
                hasSheddableCall |= IsSheddable(call);
            }

            if (hasSheddableCall)
                (_window ??= new CommitWindow()).OnSubmitted(_inFlightBytes, now);
            _hasBacklog = _calls.TryPeek(out var next) && (_hasBacklog || !HasCapacity(next));
        }
    }

    /// <summary>Releases the capacity of commands that are no longer in flight.</summary>
    public void ReleaseCapacity(long commandCount, long bytes, TimeSpan now)
    {
        lock (_lock)
        {
            _inFlightCommands -= commandCount;
            _inFlightBytes -= bytes;
            _window?.OnCompleted(bytes, now);
        }
    }

    /// <summary>Discards the measured latencies and their limit, which say nothing about the next leader.</summary>
    public void ResetWindow()
    {
        lock (_lock)
            _window = null;
    }

    /// <summary>Rejects new calls. The calls that are already queued are still processed.</summary>
    /// <param name="createError">Creates the exception for each rejected call (see <see cref="Close"/>).</param>
    public void RejectNewCalls(Func<OfflineOutcome?, Exception> createError)
    {
        lock (_lock)
            _createClosedError ??= createError;
    }

    /// <summary>Rejects new calls, and fails the queued ones.</summary>
    /// <param name="createError">
    /// Creates a separate exception for each call, given the outcome of the call's commands. A shared exception would accumulate the stack
    /// traces of all callers.
    /// </param>
    public void Close(Func<OfflineOutcome?, Exception> createError)
    {
        GroupCall[] queuedCalls;
        lock (_lock)
        {
            _createClosedError ??= createError;
            queuedCalls = [.. _calls, .. _overtakingQueries ?? []];
            _calls.Clear();
            _overtakingQueries = null;
            (_waitingCommands, _waitingBytes) = (0, 0);
        }

        foreach (var call in queuedCalls)
            call.Fail(createError(GetUnsubmittedOutcome(call)));
    }

    private static OfflineOutcome? GetUnsubmittedOutcome(GroupCall call) => call.CommandCount > 0 ? OfflineOutcome.NotSubmitted : null;

    private static bool IsSheddable(GroupCall call) => call is CommandCall { Result.IsSheddable: true };

    private bool CanDequeue(GroupCall call) => call.CommandCount == 0 || (!_areCommandsPaused && HasCapacity(call));

    // A call that exceeds the limits by itself is admitted when no other commands are in flight.
    private bool HasCapacity(GroupCall call) => _inFlightCommands == 0 || IgnoresLimits
        || (_inFlightCommands + call.CommandCount <= maxCommands && _inFlightBytes + call.CommandBytes <= Volatile.Read(ref _maxBytes) && FitsWindow(call));

    // A caller that cannot give up loses nothing if its write waits in flight.
    private bool FitsWindow(GroupCall call) => _window is null || _inFlightBytes < _window.LimitBytes || !IsSheddable(call);
}
