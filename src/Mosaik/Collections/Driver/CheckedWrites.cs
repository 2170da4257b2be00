using Mosaik.Collections.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Submits the writes of a handle that needs a <see cref="CommandCheck"/>, in the order of their calls. The writes that are waiting form a
/// batch, which is checked against a state with all acknowledged writes. Thread-safe.
/// </summary>
/// <remarks>Each waiting write holds a reservation of the memory quota, which bounds the queue.</remarks>
internal sealed class CheckedWrites(CollectionReader handle, GroupsContext context, TimeSpan timeout, Func<CollectionState, CommandCheck> createCheck)
{
    private static readonly TimeSpan MaxDrainTime = TimeSpan.FromSeconds(2);

    /// <summary>Writes whose deadlines are this close fail together. It also covers a timer that fires early.</summary>
    private static readonly TimeSpan DeadlineTolerance = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private Queue<(TimeSpan StartedAt, Func<Task<CommandCheck>, Task> Start)>? _waiting; // null while no batch runs
    private Completion? _idle;
    private long _lastCommitTicks;

    /// <summary>Waits for the accepted writes. The wait is short, so that a missing quorum does not delay a shutdown.</summary>
    public async ValueTask DrainAsync(TimeProvider time)
    {
        Completion idle;
        lock (_lock)
        {
            if (_waiting is null)
                return;
            idle = _idle ??= new(context.Scheduler);
        }

        // A write that is still waiting reports its outcome to its own caller.
        using var limit = new CancellationTokenSource(MaxDrainTime, time);
        await idle.WaitAsync(limit.Token).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Checks a command, and passes its prepared form to <paramref name="submit"/>.</summary>
    /// <exception cref="InvalidOperationException">The command would give a wrong result.</exception>
    public ValueTask<T> RunAsync<T>(ReadOnlyMemory<byte> command, Func<byte[], ValueTask<T>> submit, CancellationToken cancellationToken)
    {
        var result = new Completion<T>(context.Scheduler);
        lock (_lock)
        {
            if (_waiting is null)
                _ = context.Scheduler.StartApplicationCode(RunBatchesAsync); // never fails
            (_waiting ??= []).Enqueue((context.Now, CompleteAsync));
        }

        return result.WaitAsync(cancellationToken);

        async Task CompleteAsync(Task<CommandCheck> check)
        {
            try
            {
                result.TrySetResult(await WriteAsync(check).ConfigureAwait(false));
            }
            catch (Exception error)
            {
                result.TrySetException(error);
            }
        }

        // The check is a completed task, so this method submits the command before it returns.
        async Task<T> WriteAsync(Task<CommandCheck> check)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if ((await check.ConfigureAwait(false)).Prepare(command, out var prepared) is { } problem)
                throw new InvalidOperationException($"The write to the collection {handle.StoreId:N} was refused. {problem}.");
            var outcome = await submit(prepared).ConfigureAwait(false);
            Volatile.Write(ref _lastCommitTicks, context.Now.Ticks);

            // Another node can have written between the check and the commit. Only a check by the replicas could prevent that.
            return createCheck(handle.SharedInstance.PublishedState).Prepare(prepared, out _, isApplied: true) is { } conflict
                ? throw new InvalidOperationException($"The write to the collection {handle.StoreId:N} was applied, but conflicts with a simultaneous write. {conflict}.")
                : outcome;
        }
    }

    private async Task RunBatchesAsync()
    {
        while (PeekBatch() is var (count, oldestStart))
        {
            // Each write reports a failure to its own caller.
            var deadline = GetDeadline(oldestStart);
            var check = CatchUpAsync(TimeMath.Max(deadline - context.Now, TimeSpan.Zero));
            await ((Task)check).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // If only the time of the oldest write has run out, the younger writes keep waiting.
            var expiredBy = context.Now + DeadlineTolerance;
            var hasTimedOut = check.Exception?.InnerException is CollectionOfflineException && deadline <= expiredBy;
            var batch = TakeBatch(count, hasTimedOut ? expiredBy : TimeSpan.MaxValue);
            await Task.WhenAll(batch.ConvertAll(start => start(check))).ConfigureAwait(false);
        }
    }

    // As for other writes, the time behind batches that commit does not count, but the time behind a stalled batch does.
    private TimeSpan GetDeadline(TimeSpan startedAt) =>
        TimeMath.Max(TimeMath.Max(startedAt, new TimeSpan(Volatile.Read(ref _lastCommitTicks))), handle.SharedInstance.Group.TimeoutsStartAt) + timeout;

    private (int Count, TimeSpan OldestStart)? PeekBatch()
    {
        lock (_lock)
        {
            if (_waiting is { Count: > 0 })
                return (_waiting.Count, _waiting.Peek().StartedAt);
            _waiting = null;
            Interlocked.Exchange(ref _idle, value: null)?.TrySetResult();
            return null;
        }
    }

    private List<Func<Task<CommandCheck>, Task>> TakeBatch(int count, TimeSpan maxDeadline)
    {
        List<Func<Task<CommandCheck>, Task>> batch = [];
        lock (_lock)
        {
            while (batch.Count < count && _waiting is not null && GetDeadline(_waiting.Peek().StartedAt) <= maxDeadline)
                batch.Add(_waiting.Dequeue().Start);
        }

        return batch;
    }

    private async Task<CommandCheck> CatchUpAsync(TimeSpan remainingTime)
    {
        await handle.AwaitBarrierAsync(requiresOpenHandle: false, remainingTime, CancellationToken.None).ConfigureAwait(false);
        return createCheck(handle.SharedInstance.State);
    }
}
