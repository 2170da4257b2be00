namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>A broadcast as its node sees it during shutdown.</summary>
internal interface ILingering
{
    bool IsDisposed { get; }

    /// <summary>Whether recent messages have not reached a peer that is about to connect.</summary>
    bool MustLinger { get; }

    /// <summary>Waits while <see cref="MustLinger"/> is true, up to the limit.</summary>
    ValueTask LingerAsync(TimeSpan limit);

    /// <summary>Ends the wait, and logs what was not delivered.</summary>
    void End();

    /// <summary>Closes the producer, so that the name can be used again.</summary>
    void Release();
}
