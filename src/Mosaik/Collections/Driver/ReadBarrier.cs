using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Waits until this replica has every write that was acknowledged before the call (Raft's ReadIndex): it asks the leader for its commit
/// index with a strong query, and waits until that index is applied here.
/// </summary>
/// <remarks>
/// One query is in flight at a time. Callers that arrive meanwhile share the next query, never the current one: its answer may be older
/// than a write that they have already seen acknowledged.
/// </remarks>
/// <param name="instance">The collection.</param>
/// <param name="context">The node's clock and scheduler.</param>
internal sealed class ReadBarrier(CollectionInstance instance, GroupsContext context)
{
    /// <summary>The longest pause after a failed round. A newly elected leader ends the pause early.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private Completion<Exception?>? _nextRound;
    private bool _isRunning;

    /// <summary>How many queries have been started.</summary>
    public long Rounds { get; private set; }

    private ObservedValue<GroupStatus> Status => instance.Group.When.Status;

    /// <summary>Waits until the local state is current.</summary>
    /// <param name="timeout">How long failed rounds are retried.</param>
    /// <param name="cancellationToken">Cancels this caller's wait only.</param>
    public async ValueTask WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var deadline = context.Now + timeout;
        while (await JoinNextRound().WaitAsync(cancellationToken).ConfigureAwait(false) is { } failure)
        {
            instance.ThrowIfFailed();
            if (failure is not (GroupQueryOfflineException<Unit> or TimeoutException))
                throw failure is GroupTerminatedException ended ? new CollectionClosedException(instance.StoreId, ended) : new CollectionClosedException(instance.StoreId);
            if (context.Now >= deadline)
            {
                var reason = (failure as GroupQueryOfflineException<Unit>)?.Reason ?? OfflineReason.QueryTimeout;
                throw new CollectionOfflineException<Unit>(instance.StoreId, default, reason, instance.Group.MissingVoters, failure);
            }
        }
    }

    private Completion<Exception?> JoinNextRound()
    {
        lock (_lock)
        {
            if (!_isRunning)
                context.Scheduler.Post(RunAsync);
            _isRunning = true;
            return _nextRound ??= new Completion<Exception?>(context.Scheduler);
        }
    }

    private Completion<Exception?>? TakeRound()
    {
        lock (_lock)
        {
            (var round, _nextRound) = (_nextRound, null);
            _isRunning = round is not null;
            return round;
        }
    }

    private async Task RunAsync()
    {
        while (TakeRound() is { } round)
        {
            Rounds++;
            var arrivals = Status.Current.Arrivals;
            var failure = await AttemptAsync(ReadIndexAsync).ConfigureAwait(false);
            round.TrySetResult(failure);
            if (failure is not null)
                _ = await AttemptAsync(() => WaitForAsync(s => s.Arrivals != arrivals, RetryPause)).ConfigureAwait(false); // the next round reports any error
        }
    }

    private static async ValueTask<Exception?> AttemptAsync(Func<ValueTask> step)
    {
        try
        {
            await step().ConfigureAwait(false);
            return null;
        }
        catch (Exception error) when (error is MosaikException or TimeoutException or ObjectDisposedException)
        {
            return error;
        }
    }

    private async ValueTask ReadIndexAsync()
    {
        var index = (await instance.Group.QueryAsync(default, Consistency.Strong).ConfigureAwait(false)).Position;

        // Under Safety.Available, a member that is not online may still hold another history with the same indexes.
        await WaitForAsync(s => s.IsOnline && s.Committed.Index >= index, instance.Group.Options.Consensus.QueryTimeout).ConfigureAwait(false);
    }

    private ValueTask WaitForAsync(Func<GroupStatus, bool> condition, TimeSpan timeout) => condition(Status.Current)
        ? default
        : GroupCondition.On(Status, condition).WaitAsync(timeout);
}
