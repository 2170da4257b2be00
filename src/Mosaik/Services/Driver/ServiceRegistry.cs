using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Services.Driver;

/// <summary>Tracks the open instances of all data types on a node, and counts their handles. This class is thread-safe.</summary>
internal sealed class ServiceRegistry(NetworkGroups groups)
{
    private readonly Lock _lock = new();
    private readonly OrderedDictionary<GroupId, ServiceInstance> _open = [];

    public NetworkGroups Groups => groups;

    /// <summary>Lists the instances that have a handle, including those whose group has failed.</summary>
    public List<T> List<T>()
    {
        lock (_lock)
            return [.. _open.Values.Where(static instance => instance.HandleCount > 0).OfType<T>()];
    }

    /// <summary>Adds a handle to an instance. Both callbacks run under the lock.</summary>
    /// <param name="definition">Identifies the instance, together with the options.</param>
    /// <param name="options">The options of the handle.</param>
    /// <param name="create">Creates the instance, which joins its group with the given options and itself as <see cref="GroupOptions.Service"/>.</param>
    /// <param name="share">Receives an instance that is already open, and throws if the new handle cannot use it.</param>
    public T Open<T>(ServiceDefinition definition, ReplicationOptions options, Func<GroupOptions, T> create, Action<T>? share = null)
        where T : ServiceInstance
    {
        var (type, store, types, names) = definition;
        var group = type.GroupOptionsOf($"{store:N}", options, groups.DefaultSafety);

        // The types that hold the application's values share one namespace, so a map that becomes a queue is a definition conflict.
        if (names.Length > 0)
            group = group with { Label = type.LabelOf(store, names), Collection = (store.Name, IsReported: options.Secret is null) };
        var id = GroupIdentity.WithSafety(type.BaseIdOf(store, names, group), group.Safety);
        lock (_lock)
        {
            if (_open.TryGetValue(id, out var instance) && Array.Exists(groups.Drivers, driver => driver.Options.Service == instance))
            {
                if (instance.HandleCount == 0)
                    throw new InvalidOperationException($"\"{store:N}\" is still closing on this node. Await its DisposeAsync before you open it again.");
                OptionCheck.Require(
                    instance.Definition.Types.SequenceEqual(types), NamesOf(types),
                    $"are not the types that \"{store:N}\" was opened with ({NamesOf(instance.Definition.Types)}), although they have the same wire names");
                share?.Invoke((T)instance);
            }
            else
            {
                _open[id] = instance = create(group);
            }

            instance.HandleCount++;
            return (T)instance;
        }

        static string NamesOf(Type[] types) => string.Join(", ", types.Select(static type => type.Name));
    }

    /// <summary>Closes a handle. The last one closes the instance.</summary>
    public async ValueTask ReleaseAsync(ServiceInstance instance)
    {
        if (instance.HandleCount == 1)
            await instance.BeforeLeavingAsync().ConfigureAwait(false);
        ValueTask closing;
        lock (_lock)
        {
            if (--instance.HandleCount > 0)
                return;

            // Leaving starts under the lock, so that a later open joins a new group instead of the one that is stopping.
            closing = instance.CloseAsync();
        }

        await closing.ConfigureAwait(false);
        lock (_lock)
            _open.Remove(_open.FirstOrDefault(entry => entry.Value == instance).Key);
    }

    /// <summary>Makes the last writes of all instances, at the start of a graceful shutdown.</summary>
    public Task BeforeLeavingAsync() => Task.WhenAll(List<ServiceInstance>().Select(static instance => instance.BeforeLeavingAsync()));
}
