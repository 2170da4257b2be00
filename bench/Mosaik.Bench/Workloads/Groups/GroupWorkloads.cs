using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Consensus;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>
/// Defines benchmarks R1 to R5 and R7: commands, elections and restarts of a Raft group. Mosaik uses <c>Safety.Majority(n)</c> unless the
/// variant contains <c>available</c>.
/// </summary>
internal static class GroupWorkloads
{
    private const string Rate = "1/s";
    private const string Time = "us";

    // The in-flight limit is high enough that the pipelining client never waits.
    private const string FeedVariant = ",inflight=4096,feed";

    public static IReadOnlyList<Workload> All { get; } = [R1(), R2(), R3(), R4(), R5(), R7()];

    public static INodeRole? CreateRole(string name) => name switch
    {
        "group-member" => new GroupBenchMember(),
        "group-failover" => new GroupFailoverMember(),
        "group-rolling" => new RollingMember(isClient: false),
        "group-rolling-client" => new RollingMember(isClient: true),
        _ => null,
    };

    private static Workload R1() => new(
        "R1", "groups, execute on the leader, one at a time", "p50", ["n=3", "n=1", "n=5", "n=3,available"], 2,
        [Placement.Free])
    {
        QuickVariants = ["n=3"],
        Ours = static variant => Ours(variant, Time),
        Peers = static variant => Peers(variant, Time, "dotnext"),
        // "At most k times the peer's time" is stored as a ratio of at least 1/k.
        Targets = static (variant, peer) => (variant, peer) switch
        {
            ("n=3", "dotnext") => new Target(1 / 2.0, 1),
            ("n=3", "etcd") => new Target(4, null),
            _ => null,
        },
        Floor = "udp-round-trip",
    };

    private static Workload R2() => new(
        "R2", "groups, execute on the leader, many in flight", "rate",
        ["n=3,inflight=128", "n=3,inflight=16", "n=3,inflight=1024", "n=3,inflight=128,available"], 2, [Placement.Free])
    {
        QuickVariants = ["n=3,inflight=128"],
        Ours = static variant => Ours(ConsensusPlan.Parse(variant).IsAvailable ? variant : variant + ",defaults", Rate),
        Peers = static variant => Peers(variant, Rate, "dotnext", "dotnext-log"),
        Targets = static (variant, peer) => (variant, peer) switch
        {
            ("n=3,inflight=128", "etcd") => new Target(12, null),
            ("n=3,inflight=128", "dotnext-log") => new Target(1.5, 3),
            ("n=3,inflight=128", "dotnext") => new Target(0, 0.5),
            _ => null,
        },
    };

    private static Workload R3() => new(
        "R3", "groups, feed, pipelined; commits counted", "rate",
        ["size=32", "size=256", "size=4096", "size=32,available"], 2, [Placement.Free])
    {
        QuickVariants = ["size=32"],
        Ours = static variant => Ours(variant + FeedVariant, Rate),
        Peers = static variant => [DotNext("dotnext", WithoutSafetyMode(variant) + ",inflight=128", Rate)],
        Targets = static (variant, _) => variant == "size=32" ? new Target(2, null) : null,
    };

    private static Workload R4() => new(
        "R4", "groups, the leader is killed: time to the next commit", "p99", ["n=3"], 2, [Placement.Free])
    {
        Ours = static variant => new GroupFailoverSide(variant) { IsEncrypted = true },
        Peers = static _ =>
        [
            // The maximum election timeout plus a margin.
            static () => new FixedLimit("election-limit", ElectionTimes.MaxTimeout.TotalMilliseconds + 300, "ms"),
            static () => new EtcdFailoverSide(Brokers.EtcdPorts) { UnavailableReason = Brokers.GetUnavailableReason("etcd") },
        ],
        // The limit applies to the 99th percentile of 100 kills, so every round must meet it.
        ChecksWorstRound = true,
        Targets = static (_, peer) => peer == "election-limit" ? new Target(1, null) : new Target(0, 1),
    };

    private static Workload R5() => new(
        "R5", "groups, all members are restarted one after the other: longest write of a client", "longest", ["n=3", "n=5"], 2,
        [Placement.Free])
    {
        QuickVariants = ["n=3"],
        Ours = static variant => new GroupRestartSide(variant),
        Peers = static _ => [static () => new FixedLimit("restart-limit", 100, "ms")],
        ChecksWorstRound = true,
        Targets = static (_, _) => new Target(1, null),
    };

    private static Workload R7() => new(
        "R7", "groups with default settings and disks, the leader is killed or frozen: time to the next commit", "p50", ["killed", "silent"], 2, [Placement.Free])
    {
        Ours = static variant => new GroupFailoverSide("n=3,disk,defaults") { IsEncrypted = true, FreezesLeader = variant == "silent", ReportsMedian = true },
        Peers = static variant =>
        [
            .. variant == "killed" ? [static () => new FixedLimit("crash-limit", 500, "ms")] : Array.Empty<Func<IWorkloadSide>>(),
            () => new EtcdFailoverSide(Brokers.EtcdDefaultsPorts)
            {
                UnavailableReason = Brokers.GetUnavailableReason("etcd-defaults"),
                FreezesLeader = variant == "silent",
                ReportsMedian = true,
            },
        ],
        Targets = static (_, peer) => peer == "etcd" ? new Target(1, 1 / 0.75) : new Target(1, 2.5),
    };

    private static ClusterSide Ours(string variant, string metric) =>
        new("mosaik", "group-member", variant, ConsensusPlan.Parse(variant).Members, metric, Catalog.CreateRole)
        {
            IsEncrypted = true,
            HasLongWarmUp = true,
        };

    private static List<Func<IWorkloadSide>> Peers(string variant, string metric, params IEnumerable<string> dotNext)
    {
        var plain = WithoutSafetyMode(variant);
        List<Func<IWorkloadSide>> peers = [.. dotNext.Select(name => DotNext(name, plain, metric))];
        // bench/peers.sh starts three members.
        if (ConsensusPlan.Parse(variant).Members == 3)
        {
            peers.Add(() => new ClusterSide("etcd", "etcd-client", plain, 1, metric, Catalog.CreateRole)
            {
                UnavailableReason = Brokers.GetUnavailableReason("etcd"),
            });
        }

        return peers;
    }

    private static Func<IWorkloadSide> DotNext(string name, string variant, string metric) => () => new ClusterSide(
        name, "dotnext-member", name == "dotnext-log" ? variant + ",log" : variant, ConsensusPlan.Parse(variant).Members, metric,
        Catalog.CreateRole)
    {
        HasLongWarmUp = true,
    };

    private static string WithoutSafetyMode(string variant) => variant.Replace(",available", "", StringComparison.Ordinal);
}
