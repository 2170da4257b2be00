using System.Diagnostics;

namespace Mosaik.Diagnostics;

/// <summary>
/// Records spans on the activity source <c>Mosaik</c>. Without a listener, tracing costs one check. If a listener throws, only its span is
/// lost.
/// </summary>
/// <remarks>
/// The stream and group protocols carry no trace context. The members of a group exchange the context of their commands separately.
/// </remarks>
internal static class Tracing
{
    /// <summary>Whether the activity source has a listener.</summary>
    public static bool IsOn => MosaikDiagnostics.ActivitySource.HasListeners();

    /// <summary>The system time, which all spans use.</summary>
    public static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    /// <summary>
    /// Starts a child of the caller's span without changing <see cref="Activity.Current"/>. Returns null if no listener samples it.
    /// </summary>
    public static Activity? Begin(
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

    /// <summary>Records a completed span with the given times. Without a parent, the span starts a new trace.</summary>
    public static void Add(string name, ActivityContext parent, DateTimeOffset from, DateTimeOffset to, TagList tags = default)
    {
        using var scope = CurrentSpanScope.Capture();
        try
        {
            Activity.Current = null; // otherwise it would become the implicit parent
            using var span = MosaikDiagnostics.ActivitySource.StartActivity(name, ActivityKind.Internal, parent, tags, startTime: from);
            span?.SetEndTime(to.UtcDateTime);
        }
        catch (Exception)
        {
            // A listener's exception must not reach the node.
        }
    }

    /// <summary>Stops a span and records the error, if any. Does not change <see cref="Activity.Current"/>.</summary>
    public static void End(Activity? span, Exception? error = null)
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
        Exception? error = null;
        try
        {
            await operation.ConfigureAwait(false);
        }
        catch (Exception e)
        {
            error = e;
            throw;
        }
        finally
        {
            End(span, error);
        }
    }

    /// <summary>Awaits an operation with a result, and then stops its span.</summary>
    public static async ValueTask<T> ObserveAsync<T>(Activity span, ValueTask<T> operation)
    {
        Exception? error = null;
        try
        {
            return await operation.ConfigureAwait(false);
        }
        catch (Exception e)
        {
            error = e;
            throw;
        }
        finally
        {
            End(span, error);
        }
    }

    /// <summary>
    /// Restores the caller's current span on disposal. It restores the execution context because a stopped span cannot be assigned to
    /// <see cref="Activity.Current"/>, and a loop that a web request started has such a span.
    /// </summary>
    private readonly ref struct CurrentSpanScope(ExecutionContext? context, Activity? span)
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
