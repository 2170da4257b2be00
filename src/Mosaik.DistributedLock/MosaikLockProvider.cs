using Medallion.Threading;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.DistributedLock.Driver;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Services.Protocol;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock;

/// <summary>
/// Provides distributed locks, semaphores and reader-writer locks that are replicated among the nodes of a network.
/// With dependency injection, register it with <c>AddMosaikLocks()</c>.
/// </summary>
/// <remarks>
/// This class is thread-safe. Providers on the same node with the same <see cref="MosaikLockOptions.Name"/> share one replica of the lock
/// state. Waiters acquire a lock in first-in, first-out order. Under overload, a new caller may take over the queue position of a waiter
/// that has timed out.
/// </remarks>
public sealed class MosaikLockProvider
    : IDistributedLockProvider, IDistributedSemaphoreProvider, IDistributedReaderWriterLockProvider, IAsyncDisposable, IDisposable
{
    private static readonly DataType LockDataType = new("lock-group") { PartitionHazard = "grant the same lock", UsesLeaderTimestamps = true };

    private readonly ServiceRegistry _services; // the node's open replicated data types, which it shares by reference counting
    private readonly SharedInstance _sharedInstance;
    private readonly LockDriver _driver;
    private int _isDisposed;

    /// <summary>Creates the provider and joins the Raft group that stores the locks.</summary>
    /// <param name="network">The node.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="logger">The logger for events such as lost locks, or null to disable logging.</param>
    /// <exception cref="MosaikConfigurationException">An option is invalid, or <c>Replicas</c> is not configured.</exception>
    public MosaikLockProvider(Network network, MosaikLockOptions? options = null, ILogger<MosaikLockProvider>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(network);
        options ??= new MosaikLockOptions();
        if (options.Lease < TimeSpan.FromSeconds(1) || options.Lease > TimeSpan.FromDays(1))
            throw CreateOptionError(nameof(options.Lease), "must be between one second and one day");
        if (string.IsNullOrEmpty(options.Name))
            throw CreateOptionError(nameof(options.Name), "must not be empty");
        var replication = options.Replication?.Invoke(options.BaseReplicationOptions) ?? options.BaseReplicationOptions;
        var groupOptions = LockDataType.CreateGroupOptions(options.Name, replication, network.Groups.DefaultSafety);
        var hashedName = (StoreId)UniqueId.From("mosaik.net/locks").Derive(options.Name);
        var definition = new ServiceDefinition(LockDataType, Store: hashedName, TypeArguments: [], WireNames: []);
        _services = network.Services;

        // The first provider of a name creates the shared instance. Later providers reuse it, and only check that their lease matches.
        _sharedInstance = _services.Open(definition, groupOptions, Create, existingInstance => OptionCheck.Require(
            existingInstance.Driver.LeaseDuration == options.Lease,
            nameof(options.Lease),
            "must be the same for all lock providers of one name on a node"));
        _driver = _sharedInstance.Driver;

        SharedInstance Create(GroupOptions group)
        {
            var instance = new SharedInstance(definition);
            group = group with { Name = options.Name, OwningService = instance };
            var driverLogger = logger ?? NullLogger<MosaikLockProvider>.Instance;
            instance.Driver = new LockDriver(network, GroupKey.FromName(definition.Store), group, options.Lease, driverLogger);
            return instance;
        }
    }

    /// <summary>
    /// Provides conditions of the lock group that can be awaited. Locks can be acquired while the group is online (has a leader).
    /// </summary>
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
    /// The maximum number of concurrent holders. If callers pass different values, a caller acquires the semaphore when the number of
    /// holders and waiters ahead of it is less than the value that this caller passed.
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
    /// Disposes the provider. When the last provider with this name on the node is disposed, the node leaves the lock group. Locks that are
    /// still held are then lost, and become available to other servers when the lease expires.
    /// </summary>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isDisposed, 1) == 0 ? _services.ReleaseAsync(_sharedInstance) : default;

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    private static MosaikConfigurationException CreateOptionError(string property, string problem) =>
        new($"{nameof(MosaikLockOptions)}.{property}", problem);

    private sealed class SharedInstance(ServiceDefinition definition) : ServiceInstance(definition)
    {
        public LockDriver Driver { get; set; } = null!; // set before a provider exists

        public override ValueTask CloseAsync() => Driver.DisposeAsync();
    }
}
