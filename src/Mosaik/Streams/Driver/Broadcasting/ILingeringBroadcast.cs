namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>
/// Lets a stopping node keep a broadcast open briefly (linger), so that peers that are still connecting receive its recent messages.
/// </summary>
internal interface ILingeringBroadcast
{
    bool IsDisposed { get; }

    /// <summary>Whether recent messages have not reached a peer that is about to connect.</summary>
    bool MustLinger { get; }

    /// <summary>Waits while <see cref="MustLinger"/> is true, up to the limit.</summary>
    ValueTask LingerAsync(TimeSpan limit);

    /// <summary>Stops lingering, and logs a warning if messages were not delivered.</summary>
    void StopLingering();

    /// <summary>Closes the broadcast's producer, so that the broadcast name can be used again.</summary>
    void CloseProducer();
}
