namespace Mosaik.Streams.Driver;

/// <summary>Identifies one handle of a producer, so that disposing the handle fails only its own pending sends.</summary>
internal sealed class ProducerHandle
{
    private int _isClosed;

    public bool IsClosed => Volatile.Read(ref _isClosed) != 0;

    /// <summary>Closes the handle. Returns true only for the first call.</summary>
    public bool TryClose() => Interlocked.Exchange(ref _isClosed, 1) == 0;
}
