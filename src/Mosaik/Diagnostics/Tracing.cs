using System.Diagnostics;

namespace Mosaik.Diagnostics;

/// <summary>
/// Records spans on the activity source <c>Mosaik</c>. Without a listener, the only overhead is the <see cref="IsEnabled"/> check. Exceptions
/// from listeners are ignored, and the affected span is dropped.
/// </summary>
/// <remarks>
/// Stream messages and Raft messages carry no trace context. Groups and shared subscriptions send it in separate messages.
/// </remarks>
internal static class Tracing
{
    public static bool IsEnabled => MosaikDiagnostics.ActivitySource.HasListeners();

    /// <summary>The system time, which all spans use.</summary>
    public static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    /// <summary>Starts a child span without changing <see cref="Activity.Current"/>. Returns null if it is not sampled.</summary>
    public static Activity? StartSpan(
        string name, ActivityKind kind, ActivityContext parent = default, IEnumerable<KeyValuePair<string, object?>>? tags = null, ActivityLink[]? links = null)
    {
        using var scope = CurrentSpanScope.Capture();
        try
        {
            return MosaikDiagnostics.ActivitySource.StartActivity(name, kind, parent, tags, links);
        }
        catch (Exception)
        {
            return null; // a listener's exception must not reach the node
        }
    }

    /// <summary>Makes a span the current one until the result is disposed. A null span changes nothing.</summary>
    public static CurrentSpanScope MakeCurrent(Activity? span)
    {
        var scope = CurrentSpanScope.Capture();
        if (span is not null)
            Activity.Current = span;
        return scope;
    }

    /// <summary>Records a completed span with the given times. Without a parent, the span starts a new trace.</summary>
    public static void RecordSpan(string name, ActivityContext parent, DateTimeOffset startTime, DateTimeOffset endTime, TagList tags = default)
    {
        using var scope = CurrentSpanScope.Capture();
        try
        {
            Activity.Current = null; // prevents the current span from becoming the implicit parent
            using var span = MosaikDiagnostics.ActivitySource.StartActivity(name, ActivityKind.Internal, parent, tags, startTime: startTime);
            span?.SetEndTime(endTime.UtcDateTime);
        }
        catch (Exception)
        {
            // A listener's exception must not reach the node.
        }
    }

    /// <summary>Stops a span and records the error, if any. Does not change <see cref="Activity.Current"/>.</summary>
    public static void StopSpan(Activity? span, Exception? error = null)
    {
        if (span is null)
            return;
        using var scope = CurrentSpanScope.Capture();
        try
        {
            if (error is not null)
                span.SetStatus(ActivityStatusCode.Error, error.Message).SetTag("error.type", error.GetType().FullName);
            span.Dispose();
        }
        catch (Exception)
        {
            // A listener's exception must not reach the node.
        }
    }

    /// <summary>Awaits an operation, and then stops its span.</summary>
    public static async ValueTask ObserveAsync(Activity span, ValueTask operation)
    {
        try
        {
            await operation.ConfigureAwait(false);
            StopSpan(span);
        }
        catch (Exception error)
        {
            StopSpan(span, error);
            throw;
        }
    }

    /// <summary>Awaits an operation with a result, and then stops its span.</summary>
    public static async ValueTask<T> ObserveAsync<T>(Activity span, ValueTask<T> operation)
    {
        try
        {
            var result = await operation.ConfigureAwait(false);
            StopSpan(span);
            return result;
        }
        catch (Exception error)
        {
            StopSpan(span, error);
            throw;
        }
    }

    /// <summary>
    /// Restores the caller's current span on disposal. That span may already be stopped, for example in a background loop that was started
    /// by a web request. <see cref="Activity.Current"/> rejects stopped spans, so the whole execution context is restored instead.
    /// </summary>
    internal readonly ref struct CurrentSpanScope(ExecutionContext? context, Activity? span)
    {
        public static CurrentSpanScope Capture() => new(ExecutionContext.Capture(), Activity.Current);

        public void Dispose()
        {
            if (context is not null)
                ExecutionContext.Restore(context);
            else
                Activity.Current = span is { IsStopped: true } ? null : span; // context flow is suppressed
        }
    }
}
