using Mosaik.Waiting;

namespace Mosaik.FusionCache;

/// <summary>
/// Runs the handlers of incoming messages concurrently, because a handler may read the L2 cache. Handlers for the same key run in order, so
/// that a slow read cannot restore an entry that a later message has removed. <see cref="TryStartAsync"/> must not be called concurrently.
/// </summary>
internal sealed class MessageHandlers(TimeProvider time)
{
    private const int MaxConcurrency = 1024;

    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Completion> _lastByKey = new(StringComparer.Ordinal);
    private readonly Signal _handlerFinished = new(timeProvider: time);
    private int _runningCount;
    private bool _isStalled; // set after one wait has timed out, so that further calls fail immediately until a handler finishes

    /// <summary>
    /// Starts a handler, which must not throw. Returns false without starting the handler if the concurrency limit is reached and no
    /// running handler finishes in time.
    /// </summary>
    public async ValueTask<bool> TryStartAsync(string key, Func<ValueTask> handler)
    {
        while (Volatile.Read(ref _runningCount) == MaxConcurrency)
        {
            if (_isStalled || !await _handlerFinished.WaitAsync(StallTimeout).ConfigureAwait(false))
            {
                _isStalled = true;
                return false;
            }
        }

        _isStalled = false;
        Interlocked.Increment(ref _runningCount);
        _ = RunAsync(key, handler);
        return true;
    }

    private async Task RunAsync(string key, Func<ValueTask> handler)
    {
        Completion? previous;
        var completion = new Completion();
        lock (_lock)
            (previous, _lastByKey[key]) = (_lastByKey.GetValueOrDefault(key), completion);
        if (previous is not null)
            await previous.WaitAsync().ConfigureAwait(false);
        await handler().ConfigureAwait(false);
        lock (_lock)
        {
            if (_lastByKey[key] == completion)
                _lastByKey.Remove(key);
        }

        Interlocked.Decrement(ref _runningCount);
        completion.TrySetResult();
        _handlerFinished.Set();
    }
}
