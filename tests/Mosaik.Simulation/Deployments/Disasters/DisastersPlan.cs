using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments.Disasters;

internal enum Volumes
{
    All,
    None,

    /// <summary>A service without volumes shares the groups of one that has them.</summary>
    Mixed,
}

/// <summary>The properties of a run that do not change while it lasts. Large clusters are rare, because their cost grows quadratically.</summary>
internal sealed record DisastersPlan
{
    public DisastersPlan(RandomSource random, bool isSparse)
    {
        Replicas = random.Pick(1, 1, 1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 4, 5);
        Pods = Replicas + (isSparse ? random.Pick(2, 3) : random.Pick(0, 0, 0, 0, 1, 2));
        Volumes = random.Pick(Volumes.All, Volumes.All, Volumes.None, Volumes.Mixed);
        Groups = random.OneIn(8) ? 2 : 1;
        Operations = random.Pick(1, 1, 1, 2, 2, 3);
        SetsClusterId = random.OneIn(4);
        FirewallRejects = !random.OneIn(3);
        KeepsAddresses = random.OneIn(3);
        MaxLatency = TimeSpan.FromMilliseconds(random.Pick(1, 2, 10));
        SlowestFlush = random.Pick(2, 5, 20);
    }

    public int Replicas { get; }

    public int Pods { get; }

    public Volumes Volumes { get; }

    public int Groups { get; }

    public int Operations { get; }

    /// <summary>Whether every process after the first start is configured with the cluster's id.</summary>
    public bool SetsClusterId { get; }

    /// <summary>Whether a blocked address looks like a closed port. Otherwise the firewall drops packets silently.</summary>
    public bool FirewallRejects { get; }

    public bool KeepsAddresses { get; }

    public TimeSpan MaxLatency { get; }

    /// <summary>The longest time that a disk operation takes, in milliseconds.</summary>
    public int SlowestFlush { get; }
}
