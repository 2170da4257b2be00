using Medallion.Threading;
using Mosaik.DistributedLock.Driver;
using Mosaik.DistributedLock.Protocol;

namespace Mosaik.DistributedLock;

/// <summary>A lock that is held until this is disposed. Every handle of a <see cref="MosaikLockProvider"/> is one.</summary>
public sealed class MosaikLockHandle : IDistributedSynchronizationHandle
{
    private readonly LockDriver _driver;
    private readonly Claim _claim;
    private readonly LockCaller _caller;
    private int _isDisposed;

    internal MosaikLockHandle(LockDriver driver, Claim claim, LockCaller caller) =>
        (_driver, _claim, _caller, FencingToken) = (driver, claim, caller, claim.FencingToken);

    /// <summary>
    /// Greater than that of every earlier holder. What the lock protects can refuse a smaller one than it has seen, and is then safe even
    /// from a holder whose process stood still for longer than its lease.
    /// </summary>
    public long FencingToken { get; }

    /// <summary>Cancelled when the lock may be lost, a fifth of the lease before another can have it: stop the work.</summary>
    /// <exception cref="ObjectDisposedException">The handle is disposed.</exception>
    public CancellationToken HandleLostToken
    {
        get
        {
            ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
            return _caller.Lost.Token;
        }
    }

    /// <inheritdoc cref="DisposeAsync"/>
#pragma warning disable VSTHRD002 // nothing that it waits for needs the caller's thread
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();
#pragma warning restore VSTHRD002

    /// <summary>
    /// Gives the lock back, and waits until the others know. It does not throw, and does not wait for servers that are out of reach: they
    /// are told later.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        _driver.Close(_claim);
        try
        {
            await _caller.Gone.WaitAsync().AsTask().WaitAsync(_driver.Group.IsOnline ? _driver.Lease / 2 : TimeSpan.Zero, _driver.Time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            LocksLog.NotReleasedYet(_driver.Logger, _claim.Name);
        }
    }
}
