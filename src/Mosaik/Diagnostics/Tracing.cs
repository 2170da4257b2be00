using System.Diagnostics;

namespace Mosaik.Diagnostics;

/// <summary>
/// Spans of the source <c>Mosaik</c>. Without a listener all of it costs one look; a listener that throws loses its span and harms
/// nobody.
/// </summary>
/// <remarks>
/// The protocols of streams and groups carry nothing of a trace. The nodes of a group tell each other beside them which commands belong
/// to it.
/// </remarks>
internal static class Tracing
{
    /// <summary>Whether anybody listens.</summary>
    public static bool IsOn => MosaikDiagnostics.ActivitySource.HasListeners();

    /// <summary>The time of the machine, which all spans have.</summary>
    public static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    /// <summary>Begins a span below the caller's, which stays the current one; null = nobody wants it.</summary>
    public static Activity? Begin(
        string name, ActivityKind kind, ActivityContext parent = default, IEnumerable<KeyValuePair<string, object?>>? tags = null, ActivityLink[]? links = null)
    {
        using var callers = CallersSpan.Keep();
        try
        {
            return MosaikDiagnostics.ActivitySource.StartActivity(name, kind, parent, tags, links);
        }
        catch (Exception)
        {
            return null; // of a listener, which has nobody to tell
        }
    }

    /// <summary>A span whose beginning and end are known, below another one; without a parent it is a trace of its own.</summary>
    public static void Add(string name, ActivityContext parent, DateTimeOffset from, DateTimeOffset to, TagList tags = default)
    {
        using var callers = CallersSpan.Keep();
        try
        {
            Activity.Current = null; // or a span without parent would be below it
            using var span = MosaikDiagnostics.ActivitySource.StartActivity(name, ActivityKind.Internal, parent, tags, startTime: from);
            span?.SetEndTime(to.UtcDateTime);
        }
        catch (Exception)
        {
            // As above.
        }
    }

    /// <summary>Ends a span, with an error if there is one. The current one stays.</summary>
    public static void End(Activity? span, Exception? error = null)
    {
        if (span is null)
            return;
        using var callers = CallersSpan.Keep();
        try
        {
            if (error is not null)
                span.SetStatus(ActivityStatusCode.Error, error.Message).SetTag("error.type", error.GetType().FullName);
            span.Dispose();
        }
        catch (Exception)
        {
            // As above.
        }
    }

    /// <summary>Ends a span when an operation has ended.</summary>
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

    /// <summary>The same for an operation with a result.</summary>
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
    /// The current span of a caller, who gets it back. A span that has ended cannot be set again, and a loop that a web request has
    /// started has one: only the context brings it back.
    /// </summary>
    private readonly ref struct CallersSpan(ExecutionContext? context, Activity? span)
    {
        public static CallersSpan Keep() => new(ExecutionContext.Capture(), Activity.Current);

        public void Dispose()
        {
            if (context is not null)
                ExecutionContext.Restore(context);
            else
                Activity.Current = span is { IsStopped: true } ? null : span; // the caller lets no context flow
        }
    }
}
