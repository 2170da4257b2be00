using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>Creates the tracing spans of streams. Call it only while tracing is enabled.</summary>
internal static class StreamTrace
{
    /// <summary>Starts a span that lasts until the message is accepted.</summary>
    public static Activity? Publish<T>(ProducerDriver<T> producer) =>
        Begin("publish", ActivityKind.Producer, producer.Context.NetworkId, producer.StreamId, typeof(T));

    /// <summary>Records an instantaneous span when the application reads a message.</summary>
    public static void Consume(NetworkId network, StreamId stream, Type datum, int bytes) =>
        Tracing.End(Begin("consume", ActivityKind.Consumer, network, stream, datum)?.SetTag("mosaik.bytes", bytes));

    private static Activity? Begin(string verb, ActivityKind kind, NetworkId network, StreamId stream, Type datum) =>
        Tracing.Begin($"{verb} {datum.Name}", kind)?
            .SetTag("mosaik.network", network.ToString("S", null))
            .SetTag("mosaik.stream", stream.ToString("S", null))
            .SetTag("mosaik.name", stream.Name);
}
