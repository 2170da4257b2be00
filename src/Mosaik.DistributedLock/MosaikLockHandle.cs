using Medallion.Threading;
using Mosaik.Collections.Driver;
using Mosaik.DistributedLock.Driver;
using Mosaik.DistributedLock.Protocol;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock;

/// <summary>
/// Represents an acquired lock, which is held until the handle is disposed or garbage-collected. All handles from a
/// <see cref="MosaikLockProvider"/> have this type.
/// </summary>
public sealed class MosaikLockHandle : IDistributedSynchronizationHandle
{
    private readonly LockDriver _driver;
    private readonly Claim _claim; // this process's request in the replicated lock table
    private readonly LockCaller _caller;
    private int _isDisposed;

    internal MosaikLockHandle(LockDriver driver, Claim claim, LockCaller caller) =>
        (_driver, _claim, _caller, FencingToken) = (driver, claim, caller, claim.FencingToken);

    /// <summary>Releases the lock of a handle that was not disposed, and cancels its <see cref="HandleLostToken"/>.</summary>
#pragma warning disable MA0055 // DistributedLock requires that an abandoned handle does not hold its lock forever
    ~MosaikLockHandle() => _driver.ReleaseLeakedLock(_claim, _caller);
#pragma warning restore MA0055

    /// <summary>
    /// A fencing token that is greater than the token of every earlier holder. The order is not guaranteed among callers that may hold a
    /// semaphore or a read lock concurrently. A resource that rejects tokens lower than the highest token it has seen is protected even
    /// from a holder whose process was paused for longer than the lease.
    /// </summary>
    public long FencingToken { get; }

    /// <summary>
    /// A token that is canceled when the lock may have been lost. Cancellation occurs one fifth of the lease duration before another server
    /// can acquire the lock. Stop the protected work when the token is canceled.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The handle is disposed.</exception>
    public CancellationToken HandleLostToken
    {
        get
        {
            ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
            return _caller.LostSource.Token;
        }
    }

    /// <summary>The holder's read scope, which lasts until the lock is released. Null without read-your-writes.</summary>
    internal ReadScope? ReadScope { get; set; }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose()
    {
        GC.SuppressFinalize(this);
        NodeWork.Block(() => DisposeAsync().AsTask());
    }

    /// <summary>
    /// Releases the lock and waits until the other servers have recorded the release. This method does not throw and
    /// does not wait for unreachable servers, which are notified later.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        GC.SuppressFinalize(this);
        ReadScope?.Dispose();
        _driver.Close(_claim);
        try
        {
            var releaseRecorded = _caller.Removal.WaitAsync().AsTask();
            var timeout = _driver.Group.IsOnline ? _driver.LeaseDuration / 2 : TimeSpan.Zero;
            await releaseRecorded.WaitAsync(timeout, _driver.Time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            LocksLog.NotReleasedYet(_driver.Logger, _caller.DisplayName);
        }
    }
}
