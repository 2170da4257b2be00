using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>The counters of a stream's producer or consumer on this node.</summary>
/// <param name="Stream">The stream.</param>
/// <param name="MessageType">The message type.</param>
/// <param name="IsProducer">True for a producer, false for a consumer.</param>
/// <param name="ConnectedCount">The number of connected channels.</param>
/// <param name="MessageCount">The messages sent (counted once per consumer), or read by the application.</param>
/// <param name="Bytes">The payload bytes of those messages.</param>
/// <param name="MissedCount">The messages that a producer's consumers missed because they lagged.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StreamTrafficCounters(
    StreamId Stream, Type MessageType, bool IsProducer, int ConnectedCount, long MessageCount, long Bytes, long MissedCount)
{
    /// <summary>Whether the producer or consumer is part of a broadcast.</summary>
    public bool IsBroadcast { get; init; }

    /// <summary>Sums the counters of two producers or two consumers.</summary>
    public static StreamTrafficCounters Add(StreamTrafficCounters left, StreamTrafficCounters right) => left with
    {
        ConnectedCount = left.ConnectedCount + right.ConnectedCount,
        MessageCount = left.MessageCount + right.MessageCount,
        Bytes = left.Bytes + right.Bytes,
        MissedCount = left.MissedCount + right.MissedCount,
    };
}
