using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Consensus;
using Mosaik.Bench.Peers.Messaging;
using Mosaik.Bench.Workloads.Groups;

namespace Mosaik.Bench.Workloads.Tables;

/// <summary>Defines benchmarks T1 to T4, a table with three members on a real disk, and T5 for index builds.</summary>
internal static class TableWorkloads
{
    private const string Etcd = "etcd-disk";

    public static IReadOnlyList<Workload> All { get; } =
    [
        ComparedWithEtcd("T1", "table, transactions of two conditions and two writes", "inflight=128", target: 4),
        ComparedWithEtcd("T2", "table, a range of 100 among a million rows", "inflight=1,read", target: 50),
        new("T3", "table, the lag of 100,000 rows that expire within one second", "time", ["rows=100000"], 2, [Placement.Free])
        {
            Ours = static _ => new ExpirySide(),
            Peers = static _ => [static () => new FixedLimit("expiry-limit", 1000, "ms")],
            Targets = static (_, _) => new Target(1, null),
        },
        new("T4", "T1 with a continuous backup to a directory on the same disk", "rate", ["inflight=128"], 2, [Placement.Free])
        {
            Ours = static variant => CreateCluster("mosaik", "table-member-backup", variant),
            Peers = static variant => [() => CreateCluster("without-backup", "table-member", variant)],
            Targets = static (_, _) => new Target(0.9, null),
        },
        new("T5", "one node indexes a million rows beside a writer", "time", ["rows=1000000"], 1, [Placement.Free])
        {
            Ours = static _ => new IndexBuildSide(),
            Peers = static _ => [static () => new FixedLimit("limit", 10, "s")],
            Targets = static (_, _) => new Target(1, null),
        },
    ];

    public static INodeRole? CreateRole(string name) => name switch
    {
        "table-member" => new TableMember(backsUp: false),
        "table-member-backup" => new TableMember(backsUp: true),
        "table-expiry" => new ExpiryMember(),
        "etcd-table" => new EtcdTableRole(),
        _ => null,
    };

    private static ClusterSide CreateCluster(string name, string role, string variant) =>
        new(name, role, variant, 3, "1/s", Catalog.CreateRole) { IsEncrypted = true, HasLongWarmUp = true };

    private static Workload ComparedWithEtcd(string id, string title, string onlyVariant, int target) => new(id, title, "rate", [onlyVariant], 2, [Placement.Free])
    {
        Ours = static variant => CreateCluster("mosaik", "table-member", variant),
        Peers = static variant =>
            [() => new ClusterSide(Etcd, "etcd-table", variant, 1, "1/s", Catalog.CreateRole) { UnavailableReason = Brokers.GetUnavailableReason(Etcd), HasLongWarmUp = true }],
        Targets = (_, _) => new Target(target, null),
    };
}
