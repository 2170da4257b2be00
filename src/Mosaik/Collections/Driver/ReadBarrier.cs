using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Waits until this replica has every write that was acknowledged before the call (Raft's ReadIndex): it asks the leader for its commit
/// index with a strong query, and waits until that index is applied here.
/// </summary>
/// <remarks>
/// Callers that arrive during a query (a round) share the next query. They cannot use the query in flight, because its result may predate a
/// write that was acknowledged before their call. On a long path, rounds overlap, so that a caller does not wait for two round trips.
/// </remarks>
internal sealed partial class ReadBarrier(CollectionInstance instance, GroupsContext context)
{
    private const int MaxRoundsInFlight = 4;

    // Within a region, a round takes less time, so rounds never overlap and a burst of callers costs few queries.
    private static readonly TimeSpan MinRoundSpacing = TimeSpan.FromMilliseconds(10);

    // Each caller has its own timeout, so the shared query waits for a leader until the collection is closed.
    private static readonly CallOptions NoTimeoutOptions = new() { Timeout = Timeout.InfiniteTimeSpan };

    private static readonly TimeSpan MinScopeTimeout = TimeSpan.FromSeconds(5), BlockingRetryDelay = TimeSpan.FromSeconds(1);

    // Rounds are numbered across all barriers of the process, so that a ReadScope can record its start without knowing what it will read.
    private static long RoundCounter;

    private readonly Lock _lock = new();
    private Completion<(LogIndex Index, long Number)>? _nextRound;
    private int _runnerCount;
    private TimeSpan _lastRoundTime, _mayOverlapAt;
    private long _appliedRound; // the number of a round whose index this replica has applied
    private volatile Outage? _outage;
    private long _unscopedStartRound = -1, _unscopedMessageRound = -1; // the rounds of a ReadScope, for the reads outside any scope
    private bool _isReadUnscoped;
    private volatile bool _hasFinishedUnscopedRead;

    /// <summary>Every round with a higher number starts after this property was read.</summary>
    public static long LastStartedRound => Volatile.Read(ref RoundCounter);

    public long RoundCount { get; private set; }

    private ObservedValue<GroupStatus> Status => instance.Group.When.Status;

    private TimeSpan ScopeTimeout => TimeMath.Min(TimeMath.Max(MinScopeTimeout, 3 * instance.Group.Options.Consensus.ElectionTimeout), instance.Options.WriteTimeout);

    private Outage? CurrentOutage =>
        _outage is { } outage && Status.Current is { IsOnline: false } status && status.OnlineTransitionCount == outage.Status.OnlineTransitionCount ? outage : null;

    /// <summary>Waits until the local state is current. If the group is online, the timeout is at least the group's query timeout.</summary>
    public async ValueTask WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var group = instance.Group;
        var startedAt = context.Now;
        var queryTimeout = group.IsOnline ? group.Options.Consensus.QueryTimeout : TimeSpan.Zero;
        using var deadline = new Deadline(context.TimeProvider, TimeMath.Max(timeout, queryTimeout), "The read", cancellationToken: cancellationToken);
        try
        {
            // These are the steps of ApplyAsync. Calling it would give every current read a second state machine and continuation.
            var (index, number) = await JoinNextRound(startedAt).WaitAsync(deadline.Token).ConfigureAwait(false);
            if (!HasApplied(Status.Current, index))
                await Status.WaitAsync(status => HasApplied(status, index), deadline.Token).ConfigureAwait(false);
            RecordApplied(number);
        }
        catch (OperationCanceledException) when (deadline.IsExpired && group.TimeoutsStartAt > startedAt)
        {
            // The group has postponed all timeouts, because its creation is waiting for an unresponsive peer. Start again.
            await WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is GroupQueryOfflineException<Unit> || (error is OperationCanceledException && deadline.IsExpired))
        {
            instance.ThrowIfFailed();
            var reason = (error as GroupQueryOfflineException<Unit>)?.Reason ?? group.QueryFailureReason;
            throw new CollectionOfflineException<Unit>(instance.StoreId, default, reason, group.MissingVoters, error);
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException)
        {
            instance.ThrowIfFailed();
            throw error is GroupTerminatedException termination
                ? new CollectionClosedException(instance.StoreId, termination)
                : new CollectionClosedException(instance.StoreId);
        }
    }

    /// <summary>
    /// Whether a scope that started after the given round must wait before it reads. Closed collections are exempt, and so are those with
    /// <see cref="Safety.Available"/>, whose reads must not depend on another node.
    /// </summary>
    public bool MustWait(long startRound) =>
        Volatile.Read(ref _appliedRound) <= startRound && instance is { HandleCount: > 0, Successor: null, Options.Safety.Digest: not null };

    /// <summary>
    /// Waits on behalf of a <see cref="ReadScope"/>, long enough for a failover. After a failed wait, further waits fail immediately until
    /// the group is online again, so that requests do not pile up during an outage.
    /// </summary>
    /// <returns>The failure, or null.</returns>
    public async Task<CollectionOfflineException?> TryWaitAsync(CancellationToken cancellationToken)
    {
        if (CurrentOutage is { } outage)
            return outage.Error;
        try
        {
            await WaitAsync(ScopeTimeout, cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (CollectionOfflineException error)
        {
            _outage = new Outage(context.Now, Status.Current, error);
            return error;
        }
    }

    /// <summary>Like <see cref="TryWaitAsync"/>, but blocks and throws. It does not hold a thread to repeat a wait that has just failed.</summary>
    public void Wait(bool throwsOnFailure)
    {
        instance.ThrowIfFailed();
        var failure = _outage is { } outage && context.Now - outage.DetectedAt < BlockingRetryDelay
            ? outage.Error
            : NodeWork.Block(() => new ValueTask<CollectionOfflineException?>(TryWaitAsync(CancellationToken.None)));
        if (failure is not null && throwsOnFailure)
            throw new CollectionOfflineException<Unit>(instance.StoreId, default, failure.Reason, instance.Group.MissingVoters, failure) { IsFromReadScope = true };
    }

    /// <summary>
    /// Requires the reads outside any scope to see the writes so far. Returns whether there have been such reads, in which case the caller
    /// must await a round for them. Otherwise, the first such read waits itself.
    /// </summary>
    public bool RestartUnscopedReads(bool isForMessage)
    {
        lock (_lock)
        {
            (isForMessage ? ref _unscopedMessageRound : ref _unscopedStartRound) = LastStartedRound;
            return _isReadUnscoped;
        }
    }

    /// <summary>Precedes a read outside any scope. It may be unrelated to the restart, so only the first one blocks, and it tolerates outages.</summary>
    public void OnUnscopedRead()
    {
        if (_hasFinishedUnscopedRead)
            return;
        long startRound, messageRound;
        lock (_lock)
            (_isReadUnscoped, startRound, messageRound) = (true, _unscopedStartRound, _unscopedMessageRound);
        if (MustWait(startRound))
            Wait(throwsOnFailure: false);
        else
            WaitForMessage(messageRound);
        _hasFinishedUnscopedRead = true;
    }

    // The index alone is not enough: under Safety.Available, an offline member may have a divergent log with the same indexes.
    private static bool HasApplied(GroupStatus status, LogIndex index) => status.IsOnline && status.Committed.Index >= index;

    private async ValueTask ApplyAsync(Completion<(LogIndex Index, long Number)> round, CancellationToken cancellationToken)
    {
        var (index, number) = await round.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (!HasApplied(Status.Current, index))
            await Status.WaitAsync(status => HasApplied(status, index), cancellationToken).ConfigureAwait(false);
        RecordApplied(number);
    }

    private void RecordApplied(long round)
    {
        if (Volatile.Read(ref _appliedRound) >= round)
            return;
        lock (_lock)
            Volatile.Write(ref _appliedRound, Math.Max(_appliedRound, round));
        (_outage, _overdueRound) = (null, null);
    }

    private Completion<(LogIndex Index, long Number)> JoinNextRound(TimeSpan now)
    {
        lock (_lock)
        {
            if (_runnerCount == 0 || (_runnerCount < MaxRoundsInFlight && now >= _mayOverlapAt))
            {
                _runnerCount++;
                _mayOverlapAt = TimeSpan.MaxValue; // until the round starts
                context.Scheduler.Post(RunAsync);
            }

            return _nextRound ??= new(context.Scheduler);
        }
    }

    /// <summary><paramref name="startedAt"/> is the start of the runner's previous round, and receives the start of the next one.</summary>
    private Completion<(LogIndex Index, long Number)>? TakeRound(ref TimeSpan? startedAt)
    {
        var now = context.Now;
        lock (_lock)
        {
            (_lastRoundTime, startedAt) = (now - startedAt ?? _lastRoundTime, now);
            (var round, _nextRound) = (_nextRound, null);
            if (round is null)
            {
                _runnerCount--;
                return null;
            }

            RoundCount++;
            _mayOverlapAt = now + TimeMath.Max(MinRoundSpacing, _lastRoundTime / MaxRoundsInFlight);
            return round;
        }
    }

    // The query and its result are empty (Unit). Only the leader's log position in the response matters.
    private ValueTask<QueryResultAt<Unit>> QueryAsync()
    {
        using var handOff = ContinuationChain.BeginHandOff(); // avoids waking another pool thread for the query
#pragma warning disable MA0100 // The scope covers only the submission of the query, and must end on this thread.
        return instance.Group.QueryAsync(default, Consistency.Strong, NoTimeoutOptions);
#pragma warning restore MA0100
    }

    private async Task RunAsync()
    {
        TimeSpan? startedAt = null;
        while (TakeRound(ref startedAt) is { } round)
        {
            var number = Interlocked.Increment(ref RoundCounter);
            try
            {
                round.TrySetResult(((await QueryAsync().ConfigureAwait(false)).Position, number));
            }
            catch (Exception error) when (error is MosaikException or ObjectDisposedException)
            {
                round.TrySetException(error);
            }
        }
    }

    private sealed record Outage(TimeSpan DetectedAt, GroupStatus Status, CollectionOfflineException Error);
}
