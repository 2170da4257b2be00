using System.Threading.Tasks.Sources;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver;

/// <summary>Wraps a watch, so that a caller that leaves it continues on a new stack.</summary>
/// <remarks>
/// The body of an <c>await foreach</c> runs on top of the watch's frames, which reference a state. If the caller left the loop and blocked, as
/// <c>app.Run()</c> does, those frames would keep that version of every item alive.
/// </remarks>
internal sealed class StackReleasingWatch<T>(IAsyncEnumerable<T> watch) : IAsyncEnumerable<T>
{
    public IAsyncEnumerator<T> GetAsyncEnumerator(CancellationToken cancellationToken = default) => new Enumerator(watch.GetAsyncEnumerator(cancellationToken));

    private sealed class Enumerator(IAsyncEnumerator<T> inner) : IAsyncEnumerator<T>
    {
        private bool _hasWaited;

        public T Current => inner.Current;

        // The watch resumes its caller inline only after a wait, on a pool thread without a context. In any other case a yield is needless, and
        // could deadlock a caller that blocks on the result. The node's own work must not depend on the thread pool.
        private bool MustYield =>
            _hasWaited && Thread.CurrentThread.IsThreadPoolThread && !NodeWork.IsCurrent
            && SynchronizationContext.Current is null && TaskScheduler.Current == TaskScheduler.Default;

        public ValueTask<bool> MoveNextAsync()
        {
            var next = inner.MoveNextAsync();
            _hasWaited |= !next.IsCompleted;
            return next;
        }

        public ValueTask DisposeAsync()
        {
            var disposal = inner.DisposeAsync();
            if (!MustYield || !disposal.IsCompletedSuccessfully)
                return disposal;
            disposal.GetAwaiter().GetResult();
            return new(new YieldSource(), token: 0);
        }
    }

    /// <summary>
    /// A completed operation that reports itself as pending once, so that an await always yields.
    /// An async method that yields would not suffice, because it can complete before its caller awaits it.
    /// </summary>
    private sealed class YieldSource : IValueTaskSource
    {
        private ManualResetValueTaskSourceCore<bool> _core;
        private bool _wasPolled;

        public YieldSource() => _core.SetResult(true);

        public ValueTaskSourceStatus GetStatus(short token) =>
            Interlocked.Exchange(ref _wasPolled, true) ? ValueTaskSourceStatus.Succeeded : ValueTaskSourceStatus.Pending;

        public void GetResult(short token) => _core.GetResult(token);

        public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
            _core.OnCompleted(continuation, state, token, flags);
    }
}
