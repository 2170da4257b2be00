using Medallion.Threading;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.DistributedLock.Driver;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.DistributedLock;

/// <summary>Locks that the nodes of a network keep among themselves. In a host <c>AddMosaikLocks()</c> makes it.</summary>
/// <remarks>Thread-safe. One for each node and <see cref="MosaikLockOptions.Name"/>. Who waits for a lock gets it in the order of asking.</remarks>
public sealed class MosaikLockProvider : IDistributedLockProvider, IAsyncDisposable
{
    private readonly LockDriver _driver;
    private int _isDisposed;

    /// <summary>Joins the group that keeps the locks.</summary>
    /// <param name="network">The node.</param>
    /// <param name="options">Settings; null = the defaults.</param>
    /// <param name="logger">Hears of lost locks; null = nobody.</param>
    /// <exception cref="MosaikConfigurationException">A setting cannot work, or nobody has said how many servers there are.</exception>
    public MosaikLockProvider(Network network, MosaikLockOptions? options = null, ILogger<MosaikLockProvider>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(network);
        options ??= new MosaikLockOptions();
        var safety = options.Safety ?? network.Groups.Context.DefaultSafety;
        if (safety == Safety.Available)
            throw Invalid(nameof(options.Safety), "has to be a majority, or both sides of a split would give out a lock: set Mosaik:Replicas to the number of servers");
        if (options.Lease < TimeSpan.FromSeconds(1) || options.Lease > TimeSpan.FromDays(1))
            throw Invalid(nameof(options.Lease), "must be from a second to a day");
        if (string.IsNullOrEmpty(options.Name))
            throw Invalid(nameof(options.Name), "must not be empty");
        _driver = new LockDriver(
            network,
            GroupKey.FromSecret(UniqueId.From("mosaik.net/locks").Derive(options.Name)),
            new GroupOptions { Name = options.Name, Safety = safety, AgreesOnTime = true, AffectsReadiness = options.AffectsReadiness, Format = DatumFormat.Postcard },
            options.Lease,
            logger ?? NullLogger<MosaikLockProvider>.Instance);
    }

    /// <summary>Conditions of the group that keeps the locks: they can be taken while it is online.</summary>
    public GroupWhen When => _driver.Group.When;

    /// <inheritdoc/>
    public IDistributedLock CreateLock(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return new SharedLock(_driver, name);
    }

    /// <summary>Leaves the group. Locks that are still held are lost, and end with the lease.</summary>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isDisposed, 1) == 0 ? _driver.DisposeAsync() : default;

    private static MosaikConfigurationException Invalid(string property, string problem) => new($"{nameof(MosaikLockOptions)}.{property}", problem);
}
