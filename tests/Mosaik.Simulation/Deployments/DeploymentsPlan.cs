using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments;

/// <summary>The properties of a run that do not change while it lasts.</summary>
internal sealed record DeploymentsPlan
{
    public DeploymentsPlan(RandomSource random, bool isSparse)
    {
        Replicas = isSparse ? 3 : random.Pick<int?>(null, 1, 1, 3, 3, 3, 3, 3, 3, 3, 3, 5);
        Pods = Replicas is { } voters ? voters + Math.Min(voters - 1, isSparse ? 2 : random.Pick(0, 0, 0, 1, 2)) : random.Pick(1, 2, 3, 3);
        FirstStore = random.Pick(StoreKind.Map, StoreKind.Map, StoreKind.MachineWithLog, StoreKind.MachineWithSnapshots);
        HasSecondStore = random.OneIn(5);
        Operations = random.Pick(2, 2, 3);
        MaxLatency = TimeSpan.FromMilliseconds(random.Pick(1, 2, 10));
        SlowestFlush = random.Pick(2, 5, 20);
        ProbePeriod = TimeSpan.FromMilliseconds(random.Pick(20, 100, 250));
        KeepsAddresses = random.OneIn(3);
        ClosesHandlesFirst = random.OneIn(3);
    }

    /// <summary>The <c>Replicas</c> setting of the first release.</summary>
    public int? Replicas { get; }

    /// <summary>The number of pods at the first start.</summary>
    public int Pods { get; }

    public StoreKind FirstStore { get; }

    /// <summary>Whether the first release has a second map, which a later release may remove.</summary>
    public bool HasSecondStore { get; }

    public int Operations { get; }

    public TimeSpan MaxLatency { get; }

    /// <summary>The longest time that a disk operation takes, in milliseconds.</summary>
    public int SlowestFlush { get; }

    public TimeSpan ProbePeriod { get; }

    /// <summary>Whether a restarted pod keeps its IP address, as on a virtual machine. In Kubernetes it gets a new one.</summary>
    public bool KeepsAddresses { get; }

    /// <summary>Whether the application disposes its maps and groups one after the other before it disposes the node.</summary>
    public bool ClosesHandlesFirst { get; }
}
