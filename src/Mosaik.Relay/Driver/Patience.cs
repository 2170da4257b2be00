namespace Mosaik.Relay.Driver;

/// <summary>Provides a token that is canceled after a timeout or on shutdown.</summary>
internal sealed class Patience : IDisposable
{
    private readonly CancellationTokenSource _timeout;
    private readonly CancellationTokenSource _either;

    public Patience(TimeSpan time, TimeProvider timeProvider, CancellationToken end)
    {
        _timeout = new CancellationTokenSource(time, timeProvider);
        _either = CancellationTokenSource.CreateLinkedTokenSource(_timeout.Token, end);
    }

    public CancellationToken Token => _either.Token;

    public void Dispose()
    {
        _either.Dispose();
        _timeout.Dispose();
    }
}
