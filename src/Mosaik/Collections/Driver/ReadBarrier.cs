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
/// Only one query (a round) is in flight at a time, and callers that arrive during that query share the next query. They cannot use the
/// query in flight, because its result may predate a write that was acknowledged before their call.
/// </remarks>
internal sealed class ReadBarrier(CollectionInstance instance, GroupsContext context)
{
    // Each caller has its own timeout, so the shared query waits for a leader until the collection is closed.
    private static readonly CallOptions NoTimeoutOptions = new() { Timeout = Timeout.InfiniteTimeSpan };

    private readonly Lock _lock = new();
    private Completion<LogIndex>? _nextRound;
    private bool _isRunning;

    public long RoundCount { get; private set; }

    private ObservedValue<GroupStatus> Status => instance.Group.When.Status;

    /// <summary>Waits until the local state is current. If the group is online, the timeout is at least the group's query timeout.</summary>
    public async ValueTask WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var group = instance.Group;
        var startedAt = context.Now;
        var queryTimeout = group.IsOnline ? group.Options.Consensus.QueryTimeout : TimeSpan.Zero;
        using var deadline = new Deadline(context.TimeProvider, TimeMath.Max(timeout, queryTimeout), "The read", cancellationToken: cancellationToken);
        try
        {
            var index = await JoinNextRound().WaitAsync(deadline.Token).ConfigureAwait(false);
            if (!HasApplied(Status.Current, index))
                await Status.WaitAsync(status => HasApplied(status, index), deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsExpired && group.TimeoutsStartAt > startedAt)
        {
            // The group has postponed all timeouts, because its creation is waiting for an unresponsive peer. Start again.
            await WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is GroupQueryOfflineException<Unit> || (error is OperationCanceledException && deadline.IsExpired))
        {
            instance.ThrowIfFailed();
            var reason = (error as GroupQueryOfflineException<Unit>)?.Reason;
            reason ??= group.Leader is null ? OfflineReason.NoLeader : OfflineReason.QueryTimeout;
            throw new CollectionOfflineException<Unit>(instance.StoreId, default, reason.Value, group.MissingVoters, error);
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException)
        {
            instance.ThrowIfFailed();
            throw error is GroupTerminatedException termination
                ? new CollectionClosedException(instance.StoreId, termination)
                : new CollectionClosedException(instance.StoreId);
        }
    }

    // The index alone is not enough: under Safety.Available, an offline member may have a divergent log with the same indexes.
    private static bool HasApplied(GroupStatus status, LogIndex index) => status.IsOnline && status.Committed.Index >= index;

    private Completion<LogIndex> JoinNextRound()
    {
        lock (_lock)
        {
            if (!_isRunning)
                context.Scheduler.Post(RunAsync);
            _isRunning = true;
            return _nextRound ??= new Completion<LogIndex>(context.Scheduler);
        }
    }

    private Completion<LogIndex>? TakeRound()
    {
        lock (_lock)
        {
            (var round, _nextRound) = (_nextRound, null);
            _isRunning = round is not null;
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
        while (TakeRound() is { } round)
        {
            RoundCount++;
            try
            {
                round.TrySetResult((await QueryAsync().ConfigureAwait(false)).Position);
            }
            catch (Exception error) when (error is MosaikException or ObjectDisposedException)
            {
                round.TrySetException(error);
            }
        }
    }
}
