using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>The non-generic view of a consumer, which the node uses for statistics and shutdown.</summary>
internal interface IConsumerWorker
{
    StreamTrafficCounters Counters { get; }

    StreamId StreamId { get; }

    /// <summary>Reports another consumer on this node, so that the two do not both receive one format.</summary>
    void OnOtherConsumer(StreamId stream);

    /// <summary>Returns a notice if an access rule has left the consumer without a producer for long, and otherwise null.</summary>
    Finding? Diagnose();

    void BeginStop();

    /// <summary>Completes when all of the consumer's links are closed.</summary>
    ValueTask WhenStoppedAsync();
}
