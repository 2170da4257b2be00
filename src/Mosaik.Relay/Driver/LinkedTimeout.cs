namespace Mosaik.Relay.Driver;

/// <summary>Provides a token that is canceled after a timeout or on shutdown.</summary>
internal sealed class LinkedTimeout : IDisposable
{
    private readonly CancellationTokenSource _timeoutSource;
    private readonly CancellationTokenSource _linkedSource;

    public LinkedTimeout(TimeSpan timeout, TimeProvider timeProvider, CancellationToken shutdown)
    {
        _timeoutSource = new CancellationTokenSource(timeout, timeProvider);
        _linkedSource = CancellationTokenSource.CreateLinkedTokenSource(_timeoutSource.Token, shutdown);
    }

    public CancellationToken Token => _linkedSource.Token;

    public void Dispose()
    {
        _linkedSource.Dispose();
        _timeoutSource.Dispose();
    }
}
