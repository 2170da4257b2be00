using System.Diagnostics;
using System.Text;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>Creates the tracing spans of streams. Call it only while tracing is enabled.</summary>
internal static class StreamTrace
{
    /// <summary>Starts a span that lasts until the message is accepted.</summary>
    public static Activity? StartPublishSpan<T>(ProducerDriver<T> producer) =>
        StartSpan("publish", ActivityKind.Producer, producer.Context.NetworkId, producer.StreamId, producer.DisplayedType);

    /// <summary>Records an instantaneous span when the application reads a message.</summary>
    public static void RecordConsumeSpan(NetworkId network, StreamId stream, Type messageType, int bytes) =>
        Tracing.StopSpan(StartSpan("consume", ActivityKind.Consumer, network, stream, messageType)?.SetTag("mosaik.bytes", bytes));

    /// <summary>Encodes the current span for a member, as its <c>traceparent</c>, a space and its <c>tracestate</c>. Returns null without a span.</summary>
    public static byte[]? EncodeCurrentSpan() =>
        Activity.Current is { IdFormat: ActivityIdFormat.W3C } span ? Encoding.ASCII.GetBytes($"{span.Id} {TraceBaggage.CreateHeader(span)}") : null;

    /// <summary>Starts the span of a handler's run as a child of the writer's span. A malformed context is ignored.</summary>
    public static Activity? StartProcessSpan(string destination, byte[]? trace, TagList tags)
    {
        var (traceParent, header) = Encoding.ASCII.GetString(trace ?? []).Split(' ', 2) is [var first, var second] ? (first, second) : (null, null);
        var hasParent = ActivityContext.TryParse(traceParent, TraceBaggage.GetTraceState(header), isRemote: true, out var parent);
        var span = Tracing.StartSpan($"process {destination}", ActivityKind.Consumer, parent, tags, hasParent ? [new(parent)] : null);
        TraceBaggage.Restore(header, span);
        return span;
    }

    private static Activity? StartSpan(string verb, ActivityKind kind, NetworkId network, StreamId stream, Type messageType) =>
        Tracing.StartSpan($"{verb} {messageType.Name}", kind)?
            .SetTag("mosaik.network", network.ToString("S", null))
            .SetTag("mosaik.stream", stream.ToString("S", null))
            .SetTag("mosaik.name", stream.Name);
}
