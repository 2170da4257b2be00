using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>
/// A Mosaik group member for benchmarks R1 to R5 and R7. It runs its own node on loopback, with an identity key that the others can derive.
/// </summary>
internal sealed class BenchGroup : IAsyncDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(50);

    private static readonly ConsensusOptions ComparableTimeouts = new()
    {
        HeartbeatInterval = ElectionTimes.Heartbeat,
        HeartbeatJitter = TimeSpan.Zero,
        ElectionTimeout = ElectionTimes.MinTimeout,
        ElectionTimeoutJitter = ElectionTimes.MaxTimeout - ElectionTimes.MinTimeout,
        BootstrapDelay = TimeSpan.FromSeconds(1),
    };

    private readonly Network _network;
    private readonly DiskFolder? _folder;

    private BenchGroup(Network network, Group<byte[], Unit, long> group, DiskFolder? folder) => (_network, Group, _folder) = (network, group, folder);

    public Group<byte[], Unit, long> Group { get; }

    /// <summary>Starts the member, and waits until the group has a leader and all its voters.</summary>
    /// <param name="localEndPoint">The member's address. If it is not in <paramref name="all"/>, the node joins as a non-voting client.</param>
    /// <param name="all">The addresses of the members.</param>
    /// <param name="plan">The settings.</param>
    /// <param name="directory">A data directory that outlives the member, or null for a temporary one if the plan needs a disk.</param>
    public static async Task<BenchGroup> StartAsync(IPEndPoint localEndPoint, IPEndPoint[] all, ConsensusPlan plan, string? directory = null)
    {
        var folder = plan.IsOnDisk && directory is null ? new DiskFolder() : null;
        directory ??= folder?.Path;
        var network = plan.HasDefaults
            ? await Network.StartAsync("bench", NodeOptions.Create(localEndPoint, all, directory))
            : await StartNodeAsync(localEndPoint, directory);
        var options = plan switch
        {
            { HasDefaults: true, IsOnDisk: true } => new GroupOptions(),
            { HasDefaults: true } => GroupOptions.Replicas(all.Length) with { IsStored = false },
            { IsAvailable: true } => new GroupOptions { Consensus = ComparableTimeouts },
            _ => GroupOptions.Replicas(all.Length) with
            {
                Consensus = ComparableTimeouts,
                VoterReplacementDelay = ElectionTimes.MaxTimeout,
                Role = all.Contains(localEndPoint) ? GroupRole.Voter : GroupRole.Learner,
            },
        };
        var group = network.Groups.Join(GroupKey.FromSecret("bench"), new CountingMachine(), options);
        var started = new BenchGroup(network, group, folder);
        try
        {
            await started.WaitForMembersAsync(localEndPoint, all).WaitAsync(WaitTimeout);
        }
        catch (TimeoutException)
        {
            throw new TimeoutException(
                $"not complete after {WaitTimeout.TotalSeconds} s: {network.Discovery.Catalog.SignedPeersCount} peers, "
                + $"{group.Bonds.Count} bonds leader {group.Leader?.ToString() ?? "none"}, {group.Voters.Count} voters, committed {group.Committed}, log {group.LogPosition}");
        }

        return started;
    }

    /// <summary>Starts a node whose identity key is derived from its address.</summary>
    public static async Task<Network> StartNodeAsync(IPEndPoint localEndPoint, string? dataDirectory, string? backup = null) => await OpenNode.StartAsync("bench", new NetworkOptions
    {
        SecretKey = NodeOptions.KeyOf(localEndPoint),
        DataDirectory = dataDirectory,
        Backup = backup,
        BindAddresses = [localEndPoint],
        Relay = RelayMode.Disabled,
    });

    /// <summary>Contacts nodes that start at the same time as this one.</summary>
    public static Task SyncWithPeersAsync(Network network, IEnumerable<IPEndPoint> others) => Task.WhenAll(others.Select(async other =>
    {
        try
        {
            await network.SyncWithAsync(new EndpointAddress(NodeOptions.KeyOf(other).PeerId, new TransportAddress.Ip(other)));
        }
        catch (MosaikException)
        {
            // That node has not started yet, and will contact this one.
        }
    }));

    public async ValueTask DisposeAsync()
    {
        await Group.DisposeAsync();
        await _network.DisposeAsync();
        _folder?.Dispose();
    }

    private async Task WaitForMembersAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        var others = all.Where(a => !a.Equals(localEndPoint)).ToList();
        await SyncWithPeersAsync(_network, others);
        await Group.Bonds.WhenAny(b => b.Count >= others.Count);
        await Group.When.RosterComplete();
    }
}
