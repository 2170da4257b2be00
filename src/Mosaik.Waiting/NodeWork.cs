using System.ComponentModel;

namespace Mosaik.Waiting;

/// <summary>Distinguishes the work of a node, which must continue while the thread pool is starved, from the work of the application.</summary>
/// <remarks>
/// The same wait may be awaited by a node's loop or, through any number of Mosaik's async methods, by the application. Only the root of
/// the call chain decides, so the root puts a marker into its execution context. The standby thread runs only marked work.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class NodeWork
{
    private static readonly AsyncLocal<object?> Marker = new();

    [ThreadStatic]
    private static List<Action>? DeferredRegistrations, SpareRegistrations;

    /// <summary>
    /// Not null while a blocking call is starting its operation on this thread. Waits add their registration here, so that none resumes
    /// before the async methods above it have awaited each other: the runtime queues a continuation to the pool if it loses that race.
    /// </summary>
    internal static List<Action>? Deferred => DeferredRegistrations;

    /// <summary>Whether the calling code is node work.</summary>
    internal static bool IsCurrent => Marker.Value is not null;

    /// <summary>Marks the calling code and all async methods that it starts, until the scope is disposed.</summary>
    internal static Scope Enter()
    {
        var scope = new Scope(Marker.Value);
        Marker.Value = Marker;
        return scope;
    }

#pragma warning disable VSTHRD002 // these methods implement synchronous interfaces, and what they wait for does not need the caller's thread
    /// <summary>
    /// Blocks on an operation that runs no application code. The operation counts as node work, so it completes even if all threads of
    /// the pool are blocked in this method.
    /// </summary>
    public static T Block<T>(Func<ValueTask<T>> operation)
    {
        using var scope = Enter();
        Task<T> task;
        using (Deferral.Begin())
        {
            var started = operation();
            if (started.IsCompletedSuccessfully)
                return started.Result;
            task = started.AsTask();
        }

        return task.GetAwaiter().GetResult();
    }

    /// <summary>Blocks on an operation without a result, like the other overload.</summary>
    public static void Block(Func<Task> operation)
    {
        using var scope = Enter();
        Task task;
        using (Deferral.Begin())
            task = operation();
        task.GetAwaiter().GetResult();
    }
#pragma warning restore VSTHRD002

    /// <summary>Cancels a token that the application holds. The token changes immediately, but its callbacks never run on the standby thread.</summary>
    /// <exception cref="AggregateException">A callback threw an exception.</exception>
    public static async Task CancelForApplicationAsync(CancellationTokenSource source)
    {
        Marker.Value = null; // an async method does not change its caller's context
        if (StandbyThread.IsCurrent)
            await source.CancelAsync().ConfigureAwait(false);
        else
            source.Cancel();
    }

    /// <summary>Restores the marker when it is disposed.</summary>
    internal readonly struct Scope(object? previous) : IDisposable
    {
        public void Dispose() => Marker.Value = previous;
    }

    /// <summary>Collects the continuation registrations on this thread, and performs them when it is disposed.</summary>
    private readonly struct Deferral(List<Action>? outer, List<Action> registrations) : IDisposable
    {
        public static Deferral Begin()
        {
            var (outer, registrations) = (DeferredRegistrations, SpareRegistrations ?? []);
            (DeferredRegistrations, SpareRegistrations) = (registrations, null);
            return new Deferral(outer, registrations);
        }

        public void Dispose()
        {
            DeferredRegistrations = outer;
            registrations.ForEach(static register => register());
            registrations.Clear();
            SpareRegistrations = registrations;
        }
    }
}
