namespace Mosaik.Waiting;

/// <summary>
/// Marks code as <em>node work</em>: Mosaik's internal processing, which must keep running while the thread pool is starved. During
/// starvation, node work moves to a dedicated standby thread. Application code keeps waiting for the thread pool.
/// </summary>
/// <remarks>
/// A Mosaik async method can be called both by a node's internal loop and by the application, so the method itself cannot tell whether it
/// is node work. The code at the root of the call chain therefore sets an async-local marker, which flows to everything that it calls.
/// </remarks>
internal static class NodeWork
{
    private static readonly AsyncLocal<object?> Marker = new();

    [ThreadStatic]
    private static List<Action>? DeferredRegistrations, CachedRegistrationList;

    /// <summary>
    /// The continuation registrations that Block postpones while it starts an operation on this thread; otherwise null. Suppose that
    /// method A calls B, and B awaits a signal. If B finished on another thread just as A was attaching its continuation, the runtime
    /// would queue A to the thread pool, which may be starved. B therefore registers with the signal only after A has returned to Block.
    /// </summary>
    internal static List<Action>? CurrentDeferredRegistrations => DeferredRegistrations;

    internal static bool IsCurrent => Marker.Value is not null;

    /// <summary>Marks the calling code, and all async methods that it starts, as node work until the scope is disposed.</summary>
    internal static Scope Enter()
    {
        var scope = new Scope(Marker.Value);
        Marker.Value = Marker; // any non-null object will do
        return scope;
    }

#pragma warning disable VSTHRD002 // blocking is required by synchronous interfaces, and the operation never needs the blocked thread
    /// <summary>
    /// Runs an async operation as node work and blocks until it completes. The operation completes even if every thread pool thread is
    /// blocked in this method. The operation must not run application code.
    /// </summary>
    public static T Block<T>(Func<ValueTask<T>> operation)
    {
        using var scope = Enter();
        Task<T> task;
        using (DeferralScope.Begin())
        {
            var valueTask = operation();
            if (valueTask.IsCompletedSuccessfully)
                return valueTask.Result;
            task = valueTask.AsTask();
        }

        return task.GetAwaiter().GetResult();
    }

    /// <summary>Runs an async operation that has no result as node work, and blocks until it completes.</summary>
    public static void Block(Func<Task> operation)
    {
        using var scope = Enter();
        Task task;
        using (DeferralScope.Begin())
            task = operation();
        task.GetAwaiter().GetResult();
    }
#pragma warning restore VSTHRD002

    /// <summary>
    /// Cancels a token on which the application may have registered callbacks. The token is canceled immediately. If this method is called
    /// on the standby thread, the callbacks run on the thread pool instead.
    /// </summary>
    /// <exception cref="AggregateException">A callback threw an exception.</exception>
    public static async Task CancelForApplicationAsync(CancellationTokenSource source)
    {
        Marker.Value = null; // clears the marker for this async method only, not for its caller
        if (StandbyThread.IsCurrent)
            await source.CancelAsync().ConfigureAwait(false);
        else
            source.Cancel();
    }

    internal readonly struct Scope(object? previous) : IDisposable
    {
        public void Dispose() => Marker.Value = previous;
    }

    /// <summary>Collects the continuation registrations on this thread, and performs them when it is disposed.</summary>
    private readonly struct DeferralScope(List<Action>? outer, List<Action> registrations) : IDisposable
    {
        public static DeferralScope Begin()
        {
            var outer = DeferredRegistrations;
            var registrations = CachedRegistrationList ?? [];
            CachedRegistrationList = null; // a nested scope must not reuse this list
            DeferredRegistrations = registrations;
            return new DeferralScope(outer, registrations);
        }

        public void Dispose()
        {
            DeferredRegistrations = outer;
            registrations.ForEach(static register => register());
            registrations.Clear();
            CachedRegistrationList = registrations;
        }
    }
}
