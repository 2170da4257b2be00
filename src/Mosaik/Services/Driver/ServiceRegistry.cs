using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Services.Driver;

/// <summary>
/// Tracks the services that are open on a node. A <i>service</i> is a named instance of a replicated data type, such as one map or one work
/// queue, and runs in its own Raft group. Each caller that opens a service gets a handle, and releasing the last handle closes the service.
/// This class is thread-safe.
/// </summary>
internal sealed class ServiceRegistry(NetworkGroups groups)
{
    private readonly Lock _lock = new();
    private readonly OrderedDictionary<GroupId, ServiceInstance> _openInstances = [];

    public NetworkGroups Groups => groups;

    /// <summary>Lists the instances that have a handle, including those whose group has failed.</summary>
    public List<T> GetInstances<T>()
    {
        lock (_lock)
            return [.. _openInstances.Values.Where(static instance => instance.HandleCount > 0).OfType<T>()];
    }

    /// <summary>Opens an instance, or adds a handle if the instance is already open. Both callbacks run under the registry's lock.</summary>
    /// <param name="definition">The data type, the instance's name (its store id) and the type arguments.</param>
    /// <param name="options">The options of the handle.</param>
    /// <param name="create">
    /// Creates the instance. The callback must join the group with the given options, with <see cref="GroupOptions.OwningService"/> set to the
    /// new instance.
    /// </param>
    /// <param name="onAlreadyOpen">Called if the instance is already open. Must throw if the new handle is incompatible with the instance.</param>
    public T Open<T>(ServiceDefinition definition, ReplicationOptions options, Func<GroupOptions, T> create, Action<T>? onAlreadyOpen = null)
        where T : ServiceInstance
    {
        var (dataType, storeId, typeArguments, typeArgumentWireNames) = definition;
        var groupOptions = dataType.CreateGroupOptions($"{storeId:N}", options, groups.DefaultSafety);

        // Only data types that store application values, such as maps and queues, have wire names (type names as other nodes see them).
        // These data types share one namespace: reusing a map's name for a queue is reported as a conflict.
        var storesApplicationValues = typeArgumentWireNames.Length > 0;
        var mayRevealNameToPeers = options.Secret is null;
        if (storesApplicationValues)
        {
            var label = dataType.FormatLabel(storeId, typeArgumentWireNames);
            groupOptions = groupOptions with { Label = label, Collection = (storeId.Name, IsReported: mayRevealNameToPeers) };
        }

        var id = GroupIdentity.WithSafety(dataType.ComputeBaseId(storeId, typeArgumentWireNames, groupOptions), groupOptions.Safety);
        lock (_lock)
        {
            if ((_openInstances.GetValueOrDefault(id) ?? groups.FindAdopted(id)?.Options.OwningService) is ServiceInstance instance && IsGroupRunning(instance))
            {
                if (instance.HandleCount == 0)
                    throw new InvalidOperationException(
                        $"\"{storeId:N}\" is still closing on this node. Await its DisposeAsync before you open it again.");
                var openTypes = instance.Definition.TypeArguments;
                OptionCheck.Require(
                    openTypes.SequenceEqual(typeArguments), FormatTypeNames(typeArguments),
                    $"cannot be used for \"{storeId:N}\", which is already open on this node with {FormatTypeNames(openTypes)}. "
                    + "Use the same types, or another name");
                onAlreadyOpen?.Invoke((T)instance);
            }
            else
            {
                _openInstances[id] = instance = create(groupOptions);
            }

            instance.HandleCount++;
            return (T)instance;
        }

        bool IsGroupRunning(ServiceInstance service) => Array.Exists(groups.Drivers, driver => driver.Options.OwningService == service);
        static string FormatTypeNames(Type[] types) => string.Join(", ", types.Select(static type => type.GetDisplayName()));
    }

    /// <summary>Moves all handles of an instance to another one, and closes the instance. Returns false if nothing has changed.</summary>
    /// <param name="instance">The instance.</param>
    /// <param name="openSuccessor">Opens another instance with one handle, or returns null. It runs under the registry's lock.</param>
    public bool TryReplace(ServiceInstance instance, Func<ServiceInstance?> openSuccessor)
    {
        lock (_lock)
        {
            if (instance.HandleCount == 0 || openSuccessor() is not { } successor)
                return false;
            successor.HandleCount += instance.HandleCount - 1;
            instance.HandleCount = 0;
            instance.Successor = successor;
            _openInstances.Remove(_openInstances.First(entry => entry.Value == instance).Key);
            var closeTask = instance.CloseAsync().AsTask();
            groups.Context.Discovery.Driver.StartBackgroundTask(() => closeTask);
            return true;
        }
    }

    public async ValueTask ReleaseAsync(ServiceInstance instance)
    {
        lock (_lock)
        {
            instance = GetLatest(instance);
            if (instance.HandleCount > 1)
            {
                instance.HandleCount--;
                return;
            }
        }

        // The handle still counts during the final writes, so that another caller can open the instance in the meantime.
        await instance.PrepareToLeaveAsync().ConfigureAwait(false);
        ValueTask closeTask;
        lock (_lock)
        {
            instance = GetLatest(instance);
            if (--instance.HandleCount > 0)
                return;

            // Start leaving under the lock, so that a later Open call rejoins the group instead of reusing the instance that is stopping.
            closeTask = instance.CloseAsync();
        }

        await closeTask.ConfigureAwait(false);

        // Search by instance, because Open may have reused the id for a new instance. The default key then removes nothing.
        lock (_lock)
            _openInstances.Remove(_openInstances.FirstOrDefault(entry => entry.Value == instance).Key);
    }

    /// <summary>Lets all instances perform their final writes. Called at the start of a graceful shutdown.</summary>
    public Task PrepareToLeaveAsync() => Task.WhenAll(GetInstances<ServiceInstance>().Select(static instance => instance.PrepareToLeaveAsync()));

    private static ServiceInstance GetLatest(ServiceInstance instance) => instance.Successor is { } successor ? GetLatest(successor) : instance;
}
