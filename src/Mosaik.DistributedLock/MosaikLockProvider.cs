using Medallion.Threading;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.DistributedLock.Driver;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock;

/// <summary>
/// Provides distributed locks, semaphores and reader-writer locks that are replicated among the nodes of a network.
/// With dependency injection, register it
/// with <c>AddMosaikLocks()</c>.
/// </summary>
/// <remarks>
/// This class is thread-safe. Create one instance per node and <see cref="MosaikLockOptions.Name"/>. Waiters acquire a
/// lock in first-in, first-out order. Under overload, a new caller may take the place of a waiter that has timed out.
/// </remarks>
public sealed class MosaikLockProvider
    : IDistributedLockProvider, IDistributedSemaphoreProvider, IDistributedReaderWriterLockProvider, IAsyncDisposable, IDisposable
{
    private readonly LockDriver _driver;
    private int _isDisposed;

    /// <summary>Creates the provider and joins the group that stores the locks.</summary>
    /// <param name="network">The node.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="logger">The logger for events such as lost locks, or null to disable logging.</param>
    /// <exception cref="MosaikConfigurationException">
    /// An option is invalid, or <c>Replicas</c> is not configured.
    /// </exception>
    public MosaikLockProvider(Network network, MosaikLockOptions? options = null, ILogger<MosaikLockProvider>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(network);
        options ??= new MosaikLockOptions();
        var safety = options.Safety ?? network.Groups.DefaultSafety;
        if (safety == Safety.Available)
            throw Invalid(nameof(options.Safety),
                "must be Majority or Strict, or both sides of a network partition could grant the same lock. "
                + "Set Mosaik:Replicas to the number of voting replicas, usually 3");
        if (options.Lease < TimeSpan.FromSeconds(1) || options.Lease > TimeSpan.FromDays(1))
            throw Invalid(nameof(options.Lease), "must be between one second and one day");
        if (string.IsNullOrEmpty(options.Name))
            throw Invalid(nameof(options.Name), "must not be empty");
        _driver = new LockDriver(
            network,
            GroupKey.FromName(UniqueId.From("mosaik.net/locks").Derive(options.Name)),
            new GroupOptions { Name = options.Name, Safety = safety, AgreesOnTime = true, AffectsReadiness = options.AffectsReadiness, Format = DatumFormat.Postcard },
            options.Lease,
            logger ?? NullLogger<MosaikLockProvider>.Instance);
    }

    /// <summary>The awaitable conditions of the lock group. Locks can be acquired while the group is online.</summary>
    public GroupWhen When => _driver.Group.When;

    /// <inheritdoc/>
    public IDistributedLock CreateLock(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return new SharedLock(_driver, name);
    }

    /// <summary>Creates a semaphore. It is independent of a lock or reader-writer lock with the same name.</summary>
    /// <param name="name">The name, which is case-sensitive.</param>
    /// <param name="maxCount">
    /// How many callers can hold the semaphore together. If callers pass different values, each is admitted when fewer
    /// than its own value are ahead of it.
    /// </param>
    /// <returns>The semaphore.</returns>
    public IDistributedSemaphore CreateSemaphore(string name, int maxCount)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentOutOfRangeException.ThrowIfLessThan(maxCount, 1);
        return new SharedSemaphore(_driver, name, maxCount);
    }

    /// <summary>Creates a reader-writer lock. It is independent of a lock or semaphore with the same name.</summary>
    /// <param name="name">The name, which is case-sensitive.</param>
    /// <returns>The lock.</returns>
    public IDistributedReaderWriterLock CreateReaderWriterLock(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return new SharedReaderWriterLock(_driver, name);
    }

    /// <summary>
    /// Leaves the lock group. Locks that are still held are lost, and become available when the lease expires.
    /// </summary>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isDisposed, 1) == 0 ? _driver.DisposeAsync() : default;

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    private static MosaikConfigurationException Invalid(string property, string problem) => new($"{nameof(MosaikLockOptions)}.{property}", problem);
}
