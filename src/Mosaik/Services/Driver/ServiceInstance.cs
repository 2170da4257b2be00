using Mosaik.Primitives;
using Mosaik.Services.Protocol;

namespace Mosaik.Services.Driver;

/// <summary>An open instance of a data type, which all of its handles on this node share.</summary>
internal abstract class ServiceInstance(ServiceDefinition definition)
{
    public ServiceDefinition Definition => definition;

    public StoreId StoreId => definition.Store;

    /// <summary>The number of open handles, guarded by the lock of the <see cref="ServiceRegistry"/>.</summary>
    public int HandleCount { get; set; }

    /// <summary>The number of items in status reports, or null if they do not list the instance as a collection.</summary>
    public virtual int? Count => null;

    /// <summary>Captures the local replica, even if it has no leader or is fenced. Returns null if the type has no export.</summary>
    public virtual ExportedState? Export() => null;

    /// <summary>Makes the last writes before the node leaves the group. It may be called more than once.</summary>
    public virtual Task BeforeLeavingAsync() => Task.CompletedTask;

    /// <summary>Leaves the group. The synchronous part runs under the lock of the <see cref="ServiceRegistry"/>.</summary>
    public abstract ValueTask CloseAsync();
}

/// <summary>Identifies an instance of a data type by its name, its type arguments and their wire names.</summary>
internal sealed record ServiceDefinition(DataType Type, StoreId Store, Type[] Types, string[] WireNames);
