namespace Mosaik.Streams.Driver;

/// <summary>The non-generic view of a consumer, which the node uses for statistics and shutdown.</summary>
internal interface IConsumerWorker
{
    StreamTrafficCounters Counters { get; }

    void BeginStop();

    /// <summary>Completes when all of the consumer's links are closed.</summary>
    ValueTask WhenStoppedAsync();
}
