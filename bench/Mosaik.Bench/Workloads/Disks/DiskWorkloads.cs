using System.Globalization;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;
using Mosaik.Bench.Workloads.Groups;

namespace Mosaik.Bench.Workloads.Disks;

/// <summary>Defines benchmarks D1 and D3 to D5: groups and collections with a data directory on a real disk.</summary>
internal static class DiskWorkloads
{
    private const string Etcd = "etcd-disk";

    public static IReadOnlyList<Workload> All { get; } = [D1(), D3(), D4(), D5()];

    public static INodeRole? CreateRole(string name) => name switch
    {
        StoredMapNode.Role => new StoredMapNode(),
        StoredMapMember.Role => new StoredMapMember(),
        _ => null,
    };

    private static Workload D1() => new(
        "D1", "groups, execute on the leader, every member flushes", "rate", ["n=3,inflight=1", "n=3,inflight=128", "n=3,inflight=1024"], 2,
        [Placement.Free])
    {
        Ours = static variant =>
            new ClusterSide("mosaik", "group-member", variant + ",disk", 3, "1/s", Catalog.CreateRole) { IsEncrypted = true, HasLongWarmUp = true },
        Peers = static variant =>
        [
            () => new ClusterSide(Etcd, "etcd-client", variant + ",disk", 1, "1/s", Catalog.CreateRole) { UnavailableReason = Brokers.GetUnavailableReason(Etcd), HasLongWarmUp = true },
            () => new ClusterSide("dotnext-disk", "dotnext-member", variant + ",log,disk", 3, "1/s", Catalog.CreateRole) { HasLongWarmUp = true },
        ],
        Targets = static (variant, peer) => (variant, peer) is ("n=3,inflight=128", Etcd) ? new Target(3, null) : null,
    };

    private static Workload D3() => new(
        "D3", "a new process opens a map of 100-byte values from its disk", "time", ["entries=1000000", "entries=10000"], 2, [Placement.Free])
    {
        QuickVariants = ["entries=1000000"],
        Ours = static variant => new StoredMapSide(int.Parse(variant.Split('=')[1], CultureInfo.InvariantCulture)),
        Peers = static _ => [static () => new FixedLimit("open-limit", 2000, "ms")],
        Targets = static (variant, _) => variant == "entries=1000000" ? new Target(1, null) : null,
    };

    private static Workload D4() => new(
        "D4", "a map on three disks: 64 callers on the leader", "rate", ["inflight=64,size=1024", "inflight=64,size=16384"], 2, [Placement.Free])
    {
        Ours = static variant => new ClusterSide("mosaik", StoredMapMember.Role, variant, 3, "1/s", Catalog.CreateRole)
        {
            IsEncrypted = true,
            HasLongWarmUp = true,
        },
        Peers = static variant =>
            [() => new ClusterSide(Etcd, "etcd-client", variant + ",disk", 1, "1/s", Catalog.CreateRole) { UnavailableReason = Brokers.GetUnavailableReason(Etcd) }],
        Targets = static (variant, _) => variant == "inflight=64,size=1024" ? new Target(5, 8) : new Target(3, 4),
    };

    private static Workload D5() => new(
        "D5", "the longest write while a map of 100-byte values saves a snapshot", "longest", ["entries=5000000", "entries=1000000"], 1, [Placement.Free])
    {
        QuickVariants = ["entries=1000000"],
        Ours = static variant => new SnapshotPauseSide(int.Parse(variant.Split('=')[1], CultureInfo.InvariantCulture)),
        Peers = static _ => [static () => new FixedLimit("pause-limit", 300, "ms")],
        Targets = static (_, _) => new Target(1, 3),
    };
}
