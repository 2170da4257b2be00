using Medallion.Threading;
using Mosaik.DistributedLock.Protocol;

namespace Mosaik.DistributedLock.Driver;

/// <summary>A lock that many readers or one writer can hold. A waiting writer blocks readers that arrive after it.</summary>
internal sealed class SharedReaderWriterLock(LockDriver driver, string name) : IDistributedReaderWriterLock
{
    private readonly SharedLock _readLock = new(driver, name, AccessRequest.Create(AccessKind.Read, name));
    private readonly SharedLock _writeLock = new(driver, name, AccessRequest.Create(AccessKind.Write, name));

    public string Name => _readLock.Name;

    public IDistributedSynchronizationHandle? TryAcquireReadLock(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        _readLock.TryAcquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireReadLockAsync(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        _readLock.TryAcquireAsync(timeout, cancellationToken);

    public IDistributedSynchronizationHandle AcquireReadLock(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _readLock.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle> AcquireReadLockAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _readLock.AcquireAsync(timeout, cancellationToken);

    public IDistributedSynchronizationHandle? TryAcquireWriteLock(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        _writeLock.TryAcquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireWriteLockAsync(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        _writeLock.TryAcquireAsync(timeout, cancellationToken);

    public IDistributedSynchronizationHandle AcquireWriteLock(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _writeLock.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle> AcquireWriteLockAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _writeLock.AcquireAsync(timeout, cancellationToken);
}
