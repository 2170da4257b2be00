namespace Mosaik.Streams.Driver;

/// <summary>The non-generic view of a consumer, which the node uses for statistics and shutdown.</summary>
internal interface IConsumerWorker
{
    /// <summary>The consumer's current counters.</summary>
    StreamTrafficCounters Counters { get; }

    /// <summary>Starts stopping the consumer.</summary>
    void BeginStop();

    /// <summary>Completes when all of the consumer's links are closed.</summary>
    ValueTask StoppedAsync();
}
