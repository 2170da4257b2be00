namespace Mosaik.Waiting;

/// <summary>
/// Suppresses the flow of the caller's <see cref="ExecutionContext"/> into work that outlives the call.
/// </summary>
/// <remarks>
/// Tasks, timers, threads and event handlers capture the context in which they are created, including every <see cref="AsyncLocal{T}"/>
/// value. Without suppression, a node that is started during a web request would keep the request's state in memory for the node's
/// lifetime.
/// </remarks>
internal static class CallerContext
{
    /// <summary>Suppresses execution context flow on this thread until the end of the <c>using</c> block.</summary>
    /// <returns>A scope that restores the flow when it is disposed. Do not <c>await</c> inside the scope.</returns>
    public static Absence Leave() => new(ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow());

    /// <summary>
    /// Creates a timer like <see cref="TimeProvider.CreateTimer"/>, but does not capture the caller's execution
    /// context. With the system clock, the timer also fires while the thread pool is starved.
    /// </summary>
    /// <param name="timeProvider">The clock.</param>
    /// <param name="callback">The method to call when the timer fires.</param>
    /// <param name="state">The argument for the callback.</param>
    /// <param name="dueTime">The delay before the first call.</param>
    /// <param name="period">The interval between later calls.</param>
    /// <returns>The timer.</returns>
    public static ITimer StartTimer(
        this TimeProvider timeProvider, TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        return ReferenceEquals(timeProvider, TimeProvider.System)
            ? new NodeTimer(callback, state, dueTime, period)
            : CreateTimer(timeProvider, callback, state, dueTime, period);
    }

    /// <summary>
    /// Starts a one-shot timer whose callback may resume the caller inline. Mosaik's internal code (see <see cref="NodeWork"/>) gets a
    /// timer that also fires while the thread pool is starved. Application code gets a regular timer, so that it always resumes on the
    /// thread pool.
    /// </summary>
    internal static ITimer StartCallerTimer(this TimeProvider timeProvider, TimerCallback callback, object? state, TimeSpan dueTime) => NodeWork.IsCurrent
        ? timeProvider.StartTimer(callback, state, dueTime, Timeout.InfiniteTimeSpan)
        : CreateTimer(timeProvider, callback, state, dueTime, Timeout.InfiniteTimeSpan);

    private static ITimer CreateTimer(TimeProvider timeProvider, TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        using (Leave())
            return timeProvider.CreateTimer(callback, state, dueTime, period);
    }

    /// <summary>A scope in which execution context flow is suppressed, so that the caller's context is absent from new work.</summary>
    public readonly ref struct Absence
    {
        private readonly AsyncFlowControl? _flow;

        internal Absence(AsyncFlowControl? flow) => _flow = flow;

        /// <summary>Restores execution context flow.</summary>
        public void Dispose() => _flow?.Undo();
    }
}
