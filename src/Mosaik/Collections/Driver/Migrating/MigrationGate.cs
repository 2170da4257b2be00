using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// Holds back the application's calls while a migration copies an older collection's items into this collection. A waiting call starts when
/// the gate opens, or fails after its timeout. A database also uses gates, and closes them again while its catalog does not match
/// the application's schema. Thread-safe.
/// </summary>
internal sealed class MigrationGate(StoreId store, GroupsContext context)
{
    /// <summary>The maximum number of waiting calls. Further calls fail immediately.</summary>
    private const int MaxWaiters = 65_536;

    private readonly Lock _lock = new();
    private readonly LinkedList<Action<bool>> _waiters = [];
    private volatile bool _isOpen, _isCopyComplete;
    private volatile ClosedState _closedState = new("its migration is starting", FailsFast: false);

    public bool IsOpen => _isOpen;

    public bool FailsFast => _closedState.FailsFast;

    /// <summary>
    /// Whether the local replica has received all migrated items. If so, other nodes may already be using the collection, even if this
    /// node's gate stays closed.
    /// </summary>
    public bool IsCopyComplete { get => _isCopyComplete; set => _isCopyComplete = value; }

    /// <summary>Why the gate is closed, phrased to be embedded in a sentence.</summary>
    public string ClosedReason => _closedState.ClosedReason;

    /// <summary>Returns why the group has no leader, or null.</summary>
    public Func<string?>? DescribeOutage { get; init; }

    public CollectionOfflineException<T> CreatePendingException<T>(T arguments) =>
        new(store, arguments, _closedState.Kind, DescribeOutage?.Invoke() is { } outage ? $"{ClosedReason} ({outage})" : ClosedReason);

    public void Close(OfflineReason kind, string reason, bool failsFast)
    {
        lock (_lock)
        {
            SetClosedReason(reason, failsFast, kind);
            _isOpen = false;
        }
    }

    /// <summary>Sets why the gate is closed. With <paramref name="failsFast"/>, calls fail immediately instead of waiting.</summary>
    public void SetClosedReason(string reason, bool failsFast, OfflineReason kind = OfflineReason.MigrationPending)
    {
        lock (_lock)
        {
            _closedState = new ClosedState(reason, failsFast, kind);
            if (failsFast)
                ReleaseWaiters(isAdmitted: false);
        }
    }

    /// <summary>Opens the gate. The waiting calls start in arrival order, before any new call.</summary>
    public void Open()
    {
        lock (_lock)
        {
            ReleaseWaiters(isAdmitted: true);
            _isOpen = true;
        }
    }

    /// <summary>
    /// Calls <paramref name="start"/>, which must not block, when the gate opens. If the call is rejected or times out, the exception
    /// returns <paramref name="arguments"/> to the caller.
    /// </summary>
    public async ValueTask<T> RunWhenOpenAsync<TArguments, T>(
        TArguments arguments, Func<ValueTask<T>> start, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var releaseSignal = new Signal(context.Scheduler, context.TimeProvider);
        Task<T>? call = null; // started under the lock, to keep the order of calls; stays null if the call is rejected or times out
        LinkedListNode<Action<bool>>? node = null;
        lock (_lock)
        {
            if (_isOpen)
                call = StartAsync();
            else if (!_closedState.FailsFast && _waiters.Count < MaxWaiters)
                node = _waiters.AddLast(OnReleased);
        }

        try
        {
            if (node is not null)
                await releaseSignal.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                node?.List?.Remove(node);
        }

        return await (call ?? throw CreatePendingException(arguments)).ConfigureAwait(false);

        // The async wrapper puts a synchronous exception into the task, so that it does not reach the thread that opens the gate.
        async Task<T> StartAsync() => await start().ConfigureAwait(false);

        void OnReleased(bool isAdmitted)
        {
            call = isAdmitted ? StartAsync() : null;
            releaseSignal.Set();
        }
    }

    private void ReleaseWaiters(bool isAdmitted)
    {
        while (_waiters.First is { } first)
        {
            _waiters.RemoveFirst();
            first.Value(isAdmitted);
        }
    }

    private sealed record ClosedState(string ClosedReason, bool FailsFast, OfflineReason Kind = OfflineReason.MigrationPending);
}
