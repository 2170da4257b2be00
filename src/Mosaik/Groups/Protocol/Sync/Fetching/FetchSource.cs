namespace Mosaik.Groups.Protocol.Sync.Fetching;

/// <summary>The adaptive request window, batch size and backoff for one peer from which data is fetched.</summary>
internal sealed class FetchSource(FetchLimits limits)
{
    private const int InitialBatchSize = 8;
    private const int SmallResponseBytes = 64 * 1024;
    private const int LargeResponseBytes = 512 * 1024;
    private const int MaxFailures = 3;
    private const int MaxDoublings = 16;
    private static readonly TimeSpan FastResponseTime = TimeSpan.FromMilliseconds(500);

    private int _failureCount;

    /// <summary>The minimum window size. It is enough to keep the peer busy on a low-latency link.</summary>
    public int MinWindow { get; } = Math.Min(2, limits.MaxWindow);

    /// <summary>The maximum number of requests in flight. A fast response raises it by one, and a slow response lowers it by one.</summary>
    public int Window { get; private set; } = Math.Min(2, limits.MaxWindow);

    /// <summary>The number of items per request. It grows while responses are small or arrive well within the timeout.</summary>
    public int BatchSize { get; private set; } = Math.Min(InitialBatchSize, limits.MaxBatch);

    public TimeSpan RespondedAt { get; private set; } = TimeSpan.MinValue;

    public TimeSpan BackoffUntil { get; private set; }

    /// <summary>Whether the source has timed out so often that it should be replaced.</summary>
    public bool IsUnresponsive => _failureCount >= MaxFailures;

    /// <summary>
    /// Adjusts the window and the batch size after a response that contained <paramref name="count"/> of the <paramref name="requestedCount"/>
    /// items.
    /// </summary>
    public void OnResponse(int requestedCount, int count, int bytes, TimeSpan elapsed, TimeSpan now)
    {
        _failureCount = 0;
        RespondedAt = now;
        BackoffUntil = TimeSpan.Zero;
        Window = elapsed <= FastResponseTime ? Math.Min(Window + 1, limits.MaxWindow) : Math.Max(Window - 1, MinWindow);

        // Halve the batch if a response has used over half of the timeout. Double it if twice the time would still be within that half,
        // unless the response is already large. The time of a small response is ignored, because a smaller batch would not shorten it.
        if (elapsed > limits.Timeout / 2 && bytes > SmallResponseBytes)
            BatchSize = Math.Max(1, count / 2);
        else if (count < requestedCount)
            BatchSize = count; // the peer could not fit more items into one response
        else if (bytes <= SmallResponseBytes || (elapsed <= limits.Timeout / 4 && bytes < LargeResponseBytes))
            BatchSize = (int)Math.Min(Math.Max(BatchSize, count * 2L), limits.MaxBatch);
    }

    /// <summary>Handles a timeout with exponential backoff.</summary>
    public void OnTimeout(TimeSpan now)
    {
        var backoff = limits.Timeout * (1 << Math.Min(_failureCount++, MaxDoublings));
        BackoffUntil = now + (backoff < limits.MaxBackoff ? backoff : limits.MaxBackoff);
        Window = MinWindow;
        BatchSize = Math.Max(1, BatchSize / 2);
    }
}
