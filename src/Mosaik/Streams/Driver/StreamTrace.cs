using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>The spans of streams. Asked for only where somebody listens.</summary>
internal static class StreamTrace
{
    /// <summary>From the caller's request until the datum is accepted.</summary>
    public static Activity? Publish<T>(ProducerDriver<T> producer) =>
        Begin("publish", ActivityKind.Producer, producer.Context.NetworkId, producer.StreamId, typeof(T));

    /// <summary>The application takes a datum: a moment.</summary>
    public static void Consume(NetworkId network, StreamId stream, Type datum, int bytes) =>
        Tracing.End(Begin("consume", ActivityKind.Consumer, network, stream, datum)?.SetTag("mosaik.bytes", bytes));

    private static Activity? Begin(string verb, ActivityKind kind, NetworkId network, StreamId stream, Type datum) =>
        Tracing.Begin($"{verb} {datum.Name}", kind)?
            .SetTag("mosaik.network", network.ToString("S", null))
            .SetTag("mosaik.stream", stream.ToString("S", null))
            .SetTag("mosaik.name", stream.Name);
}
