using Mosaik.Primitives;
using Mosaik.Services.Protocol;

namespace Mosaik.Services.Driver;

/// <summary>
/// An open instance of a replicated data type, such as a map or a work queue. All handles to the instance on this node share this object.
/// </summary>
internal abstract class ServiceInstance(ServiceDefinition definition)
{
    public ServiceDefinition Definition { get; set; } = definition;

    /// <summary>The id that is derived from the instance's name.</summary>
    public StoreId StoreId => Definition.Store;

    /// <summary>The number of open handles, guarded by the lock of the <see cref="ServiceRegistry"/>.</summary>
    public int HandleCount { get; set; }

    /// <summary>The instance that has taken over this instance's handles (<see cref="ServiceRegistry.TryReplace"/>), or null.</summary>
    public ServiceInstance? Successor { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The item count to show in status reports, or null if the instance is not reported as a collection.</summary>
    public virtual int? Count => null;

    /// <summary>
    /// Exports the contents of the local replica, even if the group has no leader or is refusing calls because of a split brain. Returns
    /// null if the data type does not support export.
    /// </summary>
    public virtual ExportedState? Export() => null;

    /// <summary>
    /// Waits until the local replica has all acknowledged writes, but only if <paramref name="idWithoutSafety"/> identifies this collection.
    /// Unlike the actual group id, that id does not depend on the quorum settings.
    /// </summary>
    public virtual ValueTask CatchUpAsync(GroupId idWithoutSafety, CancellationToken cancellationToken) => default;

    /// <summary>Performs any final writes before the node leaves the Raft group. May be called more than once.</summary>
    public virtual Task PrepareToLeaveAsync() => Task.CompletedTask;

    /// <summary>Leaves the group. The synchronous part runs under the lock of the <see cref="ServiceRegistry"/>.</summary>
    public abstract ValueTask CloseAsync();
}

/// <summary>
/// Identifies an instance of a data type by its name and type arguments. <c>WireNames</c> contains the names that identify the type
/// arguments to other nodes.
/// </summary>
internal sealed record ServiceDefinition(DataType Type, StoreId Store, Type[] TypeArguments, string[] WireNames);
