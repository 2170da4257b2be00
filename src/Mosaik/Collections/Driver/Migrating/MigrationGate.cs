using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// Blocks the application's calls to a collection until its migration is complete. Once open, the gate stays open. Thread-safe.
/// </summary>
internal sealed class MigrationGate(StoreId store, GroupsContext context)
{
    /// <summary>Calls beyond this limit fail immediately.</summary>
    private const int MaxWaiting = 65_536;

    private readonly Lock _lock = new();
    private readonly LinkedList<Action<bool>> _waiting = [];
    private volatile bool _isOpen;
    private volatile Obstacle _obstacle = new("its migration is starting", IsLasting: false);

    public bool IsOpen => _isOpen;

    /// <summary>Why the gate is closed, as a clause.</summary>
    public string Reason => _obstacle.Reason;

    public CollectionOfflineException<T> Refusal<T>(T arguments) => new(store, arguments, OfflineReason.MigrationPending, Reason);

    /// <summary>Sets why the gate is closed. With <paramref name="isLasting"/>, calls fail immediately instead of waiting.</summary>
    public void Hold(string reason, bool isLasting)
    {
        lock (_lock)
        {
            _obstacle = new Obstacle(reason, isLasting);
            if (isLasting)
                Release(isAdmitted: false);
        }
    }

    /// <summary>Starts the waiting calls in their order, before any later call.</summary>
    public void Open()
    {
        lock (_lock)
        {
            Release(isAdmitted: true);
            _isOpen = true;
        }
    }

    /// <summary>Starts a call when the gate opens.</summary>
    /// <param name="arguments">The caller's arguments, for exceptions.</param>
    /// <param name="start">Submits the call, without blocking.</param>
    /// <param name="timeout">How long the call waits for the gate.</param>
    /// <param name="cancellationToken">Withdraws a call that is still waiting.</param>
    public async ValueTask<T> PassAsync<TArguments, T>(TArguments arguments, Func<ValueTask<T>> start, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var decided = new Signal(context.Scheduler, context.TimeProvider);
        Task<T>? call = null;
        LinkedListNode<Action<bool>>? place = null;
        lock (_lock)
        {
            if (_isOpen)
                call = StartAsync();
            else if (!_obstacle.IsLasting && _waiting.Count < MaxWaiting)
                place = _waiting.AddLast(Decide);
        }

        try
        {
            if (place is not null)
                await decided.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                place?.List?.Remove(place);
        }

        return await (call ?? throw Refusal(arguments)).ConfigureAwait(false);

        async Task<T> StartAsync() => await start().ConfigureAwait(false);

        void Decide(bool isAdmitted)
        {
            call = isAdmitted ? StartAsync() : null;
            decided.Set();
        }
    }

    private void Release(bool isAdmitted)
    {
        while (_waiting.First is { } first)
        {
            _waiting.RemoveFirst();
            first.Value(isAdmitted);
        }
    }

    private sealed record Obstacle(string Reason, bool IsLasting);
}
