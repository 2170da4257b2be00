using Mosaik.Collections.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Submits the writes of a handle that needs a <see cref="CommandCheck"/>, in the order of their calls. The writes that are waiting form a
/// batch, which is checked against a state with all acknowledged writes. Thread-safe.
/// </summary>
/// <remarks>Each waiting write holds a reservation of the memory quota, which bounds the queue.</remarks>
internal sealed class CheckedWrites(CollectionReader handle, TaskScheduler scheduler, Func<CollectionState, CommandCheck> createCheck)
{
    private static readonly TimeSpan MaxDrainTime = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private List<Func<Task<CommandCheck>, Task>>? _waiting; // null while no batch runs
    private Completion? _idle;

    /// <summary>Waits for the accepted writes. The wait is short, so that a missing quorum does not delay a shutdown.</summary>
    public async ValueTask DrainAsync(TimeProvider time)
    {
        Completion idle;
        lock (_lock)
        {
            if (_waiting is null)
                return;
            idle = _idle ??= new(scheduler);
        }

        // A write that is still waiting reports its outcome to its own caller.
        using var limit = new CancellationTokenSource(MaxDrainTime, time);
        await idle.WaitAsync(limit.Token).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Checks a command, and passes its prepared form to <paramref name="submit"/>.</summary>
    /// <exception cref="InvalidOperationException">The command would give a wrong result.</exception>
    public ValueTask<T> RunAsync<T>(ReadOnlyMemory<byte> command, Func<byte[], ValueTask<T>> submit, CancellationToken cancellationToken)
    {
        var result = new Completion<T>(scheduler);
        lock (_lock)
        {
            if (_waiting is null)
                _ = scheduler.StartApplicationCode(RunBatchesAsync); // never fails
            (_waiting ??= []).Add(CompleteAsync);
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

            // Another node can have written between the check and the commit. Only a check by the replicas could prevent that.
            return createCheck(handle.SharedInstance.PublishedState).Prepare(prepared, out _, isApplied: true) is { } conflict
                ? throw new InvalidOperationException($"The write to the collection {handle.StoreId:N} was applied, but conflicts with a simultaneous write. {conflict}.")
                : outcome;
        }
    }

    private async Task RunBatchesAsync()
    {
        while (TakeBatch() is { } batch)
        {
            // Each write reports a failure to its own caller.
            var check = CatchUpAsync();
            await ((Task)check).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.WhenAll(batch.ConvertAll(start => start(check))).ConfigureAwait(false);
        }
    }

    private List<Func<Task<CommandCheck>, Task>>? TakeBatch()
    {
        lock (_lock)
        {
            var batch = _waiting is [_, ..] ? _waiting : null;
            _waiting = batch is null ? null : [];
            if (batch is null)
                Interlocked.Exchange(ref _idle, value: null)?.TrySetResult();
            return batch;
        }
    }

    private async Task<CommandCheck> CatchUpAsync()
    {
        await handle.AwaitBarrierAsync(requiresOpenHandle: false, CancellationToken.None).ConfigureAwait(false);
        return createCheck(handle.SharedInstance.State);
    }
}
