using System.Diagnostics;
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

    private static Activity? StartSpan(string verb, ActivityKind kind, NetworkId network, StreamId stream, Type messageType) =>
        Tracing.StartSpan($"{verb} {messageType.Name}", kind)?
            .SetTag("mosaik.network", network.ToString("S", null))
            .SetTag("mosaik.stream", stream.ToString("S", null))
            .SetTag("mosaik.name", stream.Name);
}
