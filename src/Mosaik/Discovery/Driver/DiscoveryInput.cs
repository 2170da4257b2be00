using Mosaik.Discovery.Protocol;
using Mosaik.Networking;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>A work item for the discovery event loop. Other threads access discovery state only by posting work items to the loop.</summary>
internal abstract class DiscoveryInput
{
    /// <summary>An empty item that makes the loop check its timers.</summary>
    public static DiscoveryInput Wake { get; } = new Command(static _ => { });

    /// <summary>Executes the work item. Called on the loop.</summary>
    public abstract void Apply(DiscoveryTime now);

    /// <summary>Called if the loop exits before completing this item.</summary>
    public virtual void Abort()
    {
    }

    /// <summary>A fire-and-forget item.</summary>
    internal sealed class Command(Action<DiscoveryTime> body) : DiscoveryInput
    {
        public override void Apply(DiscoveryTime now) => body(now);
    }

    /// <summary>An item whose result the caller awaits.</summary>
    internal sealed class Request<T>(Func<DiscoveryTime, T> body, TaskScheduler scheduler) : DiscoveryInput
    {
        private T? _result;

        public Completion<T> Completion { get; } = new(scheduler);

        public override void Apply(DiscoveryTime now) => _result = body(now);

        public override void Complete() => Completion.TrySetResult(_result!); // set by Apply

        public override void Abort() => Completion.TrySetException(new NetworkClosedException());
    }

    /// <summary>
    /// Called after <see cref="Apply"/>, once the loop has also performed the resulting actions, such as publishing the catalog.
    /// </summary>
    public virtual void Complete()
    {
    }
}
