using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments;

/// <summary>Crashes and partitions, one at a time, within the limits of what Raft can promise (tests/Mosaik.Simulation/README.md).</summary>
internal sealed class Outages(DeploymentsWorld world)
{
    private readonly RandomSource _random = world.RandomOf("outages");
    private Pod[] _isolated = [];

    /// <summary>Whether an outage has begun and the pods that it hit have not recovered yet.</summary>
    public bool IsActive { get; private set; }

    private IReadOnlyList<Pod> Pods => world.Cluster.Pods;

    /// <summary>Whether more pods with empty volumes may start: during an outage, too few to bootstrap a group of their own.</summary>
    public bool AllowsFreshPods(int count) => !IsActive || HasFewFreshPods(count);

    /// <summary>Extends the partition to the address of a pod that starts.</summary>
    public void Admit(Pod pod)
    {
        if (_isolated.Length > 0)
            Separate(pod);
    }

    /// <summary>Causes one outage after a random delay, and returns when it is over.</summary>
    public async Task RunAsync()
    {
        await world.DelayAsync(_random.Milliseconds(0, _random.Pick(300, 2500)));

        // Voters that are being deleted may fail to hand over their votes during an outage, so they have to be a minority.
        await world.Cluster.WaitAsync(
            () => HasFewFreshPods(0) && world.Cluster.Deleting.Count <= (world.FewestVoters - 1) / 2 && Candidates().Any(),
            "the new pods are ready and the old pods have stopped");
        IsActive = true;
        var candidates = _random.Shuffled(Candidates());
        var victims = candidates[..(_random.OneIn(2) ? 1 : 1 + _random.NextBelow(candidates.Length))];
        await (_random.OneIn(2) || victims.Length == Pods.Count ? Task.WhenAll(victims.Select(CrashAsync)) : PartitionAsync(victims));

        // Retransmissions resume within a second, and the readiness probe needs another second to notice a failure.
        await world.DelayAsync(TimeSpan.FromSeconds(2));
        await world.Cluster.WaitAsync(() => Pods.All(ServesStableStores), "the pods recover from the outage");
        IsActive = false;
    }

    private static bool ServesStableStores(Pod pod) =>
        pod.Network is not null && pod.Replicas.All(static replica => replica.Store.IsInTransition || replica.IsOnline);

    private IEnumerable<Pod> Candidates() => Pods.Where(static pod => pod is { Network: not null, IsTerminating: false });

    private bool HasFewFreshPods(int more) => Pods.Count(static pod => pod.IsFresh) + more < world.FewestVoters;

    private async Task CrashAsync(Pod pod)
    {
        world.Faults.Count(FaultKind.Crash);
        await pod.CrashAsync();
        await world.DelayAsync(_random.Milliseconds(0, _random.Pick(300, 4000)));
        await pod.StartAsync();
    }

    private async Task PartitionAsync(Pod[] isolated)
    {
        world.Faults.Count(FaultKind.Partition);
        _isolated = isolated;
        foreach (var pod in isolated)
        {
            world.Record(pod.Index, "is isolated");
            Separate(pod);
        }

        await world.DelayAsync(_random.Milliseconds(300, _random.Pick(3000, 8000)));
        world.Record(isolated[0].Index, "is reconnected");
        _isolated = [];
        world.Transports.Links.Heal();
    }

    private void Separate(Pod pod) => world.Transports.Links.Partition(
        [pod.Address],
        Pods.Concat(world.Cluster.Deleting).Where(other => _isolated.Contains(other) != _isolated.Contains(pod)).Select(static other => other.Address));
}
