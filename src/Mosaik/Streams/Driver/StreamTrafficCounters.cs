using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>The counters of a stream's producer or consumer on this node.</summary>
/// <param name="Stream">The stream.</param>
/// <param name="MessageType">The message type.</param>
/// <param name="IsProducer">True for a producer, false for a consumer.</param>
/// <param name="Connected">The number of connected channels.</param>
/// <param name="Datums">The messages sent (counted once per consumer), or read by the application.</param>
/// <param name="Bytes">The payload bytes of those messages.</param>
/// <param name="Missed">The messages that a producer's consumers missed because they lagged.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StreamTrafficCounters(
    StreamId Stream, Type MessageType, bool IsProducer, int Connected, long Datums, long Bytes, long Missed)
{
    /// <summary>Sums the counters of two producers or two consumers.</summary>
    public static StreamTrafficCounters Add(StreamTrafficCounters left, StreamTrafficCounters right) => left with
    {
        Connected = left.Connected + right.Connected,
        Datums = left.Datums + right.Datums,
        Bytes = left.Bytes + right.Bytes,
        Missed = left.Missed + right.Missed,
    };
}
