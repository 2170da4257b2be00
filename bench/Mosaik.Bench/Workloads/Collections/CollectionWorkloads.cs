using System.Globalization;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>Defines benchmarks C1 to C4 (local, replicated and catch-up performance of collections) and W3 (cache).</summary>
internal static class CollectionWorkloads
{
    private const string OneSource = "one-source";

    public static IReadOnlyList<Workload> All { get; } = [C1(), C2(), C3(), C4(), W3()];

    public static INodeRole? CreateRole(string name) => name switch
    {
        "collection-member" => new CollectionMember(joinsLate: false),
        "collection-late" => new CollectionMember(joinsLate: true),
        "map-member" => new MapMember(),
        "cache-node" => new CacheNode(),
        "redis-cache-client" => new RedisCacheClient(),
        _ => null,
    };

    private static Workload C1() => new(
        "C1", "map: insert, 1000 entries in one write, get; on one node and replicated", "time",
        [
            "insert,entries=1000000", "insert,entries=10000", "insert-alone,entries=1000000", "extend,entries=1000000", "extend,entries=10000",
            "get,entries=1000000", "get,entries=10000", "extend,members=3", "extend,members=1",
        ], 1, [Placement.Free])
    {
        QuickVariants = ["insert,entries=1000000", "get,entries=1000000"],
        Ours = static variant => Split(variant) is (var operation, "entries", var entries)
            ? new StructureSide("mosaik", () => MosaikStructures.Prepare(operation, entries))
            : new ExtendSide(Split(variant).Number),
        Peers = static variant => Split(variant).Unit == "entries" ? BclPeers(variant) : [static () => new RedisSetSide()],
        // "At most k times the peer's time" is stored as a ratio of at least 1/k.
        Targets = static (variant, _) => variant switch
        {
            "insert,entries=1000000" => new Target(2, 3),
            "insert-alone,entries=1000000" => new Target(1, null),
            "get,entries=1000000" => new Target(1.5, null),
            "extend,members=3" => new Target(0.25, 0.65),
            _ => null,
        },
    };

    private static Workload C2() => new(
        "C2", "sequences, sets, queues and values on one node", "time",
        [
            "vec-push,entries=1000000", "vec-get,entries=1000000", "set-add,entries=1000000", "queue-set,entries=1000000",
            "register-exchange,entries=1",
        ], 1, [Placement.Free])
    {
        Ours = static variant => new StructureSide("mosaik", () => MosaikStructures.Prepare(Split(variant).Operation, Split(variant).Number)),
        Peers = static variant => BclPeers(variant),
        Targets = static (variant, _) => variant.StartsWith("vec-push", StringComparison.Ordinal) ? new Target(4, null) : null,
    };

    private static Workload C3() => new(
        "C3", "a joining node fetches a map of 100-byte values", "rate",
        [
            "writes,sources=3,entries=1000000", "idle,sources=1,entries=1000000", "idle,sources=2,entries=1000000",
            "warm,sources=1,entries=1000000", "idle,sources=1,entries=100000", "idle,sources=1,entries=10000",
        ], 2, [Placement.Free])
    {
        QuickVariants = ["writes,sources=3,entries=1000000"],
        Ours = static variant => CatchUp("mosaik", variant),
        Peers = static variant => variant.Contains("sources=1", StringComparison.Ordinal)
            ? [static () => Catalog.OneStream("quic-stream")]
            : [static () => Catalog.OneStream("quic-stream"), () => CatchUp(OneSource, WithOneSource(variant))],
        Targets = static (variant, peer) => (variant, peer) switch
        {
            ("idle,sources=1,entries=1000000", "quic-stream") => new Target(0.3, 0.5),
            ("warm,sources=1,entries=1000000", "quic-stream") => new Target(0.4, 0.6),
            ("idle,sources=2,entries=1000000", OneSource) => new Target(1.3, null),
            _ => null,
        },
    };

    private static Workload C4() => new(
        "C4", "a map with JSON values on three nodes: writes and linearizable reads of 128 callers on a follower", "rate",
        ["write", "read"], 2, [Placement.Free])
    {
        Ours = static variant => ThreeNodeMap("mosaik", variant, ",json"),
        Peers = static variant =>
        [
            () => ThreeNodeMap("postcard", variant, ""),
            () => new ClusterSide("etcd", "etcd-client", PlanOf(variant), 1, "1/s", Catalog.CreateRole)
            {
                UnavailableReason = Brokers.GetUnavailableReason("etcd"),
                HasLongWarmUp = true,
            },
        ],
        Targets = static (variant, peer) => (variant, peer) switch
        {
            (_, "postcard") => new Target(0.7, null),
            ("read", "etcd") => new Target(11, null),
            _ => null,
        },
    };

    private static ClusterSide ThreeNodeMap(string name, string variant, string format) =>
        new(name, "map-member", PlanOf(variant) + format, 3, "1/s", Catalog.CreateRole) { IsEncrypted = true, HasLongWarmUp = true };

    private static string PlanOf(string variant) => variant == "read" ? "inflight=128,read" : "inflight=128";

    private static Workload W3() => new(
        "W3", "a cache of three nodes: get and set of 1 KB; a set counts when the other two have it", "rate",
        ["get,callers=64", "set,callers=64", "set,callers=1", "set,callers=64,first"], 3, [Placement.Free])
    {
        QuickVariants = ["get,callers=64", "set,callers=64", "set,callers=64,first"],
        Ours = static _ => new CacheSide("mosaik", "cache-node", processes: 3),
        Peers = static _ => [static () => new CacheSide("redis", "redis-cache-client", processes: 1) { UnavailableReason = Brokers.GetUnavailableReason("redis") }],
        Targets = static (variant, _) => variant switch
        {
            "get,callers=64" => new Target(16, null),
            "set,callers=64" => new Target(1, 1.3),
            "set,callers=64,first" => new Target(0.4, 0.7),
            _ => null,
        },
    };

    private static IReadOnlyList<Func<IWorkloadSide>> BclPeers(string variant)
    {
        var (operation, _, entries) = Split(variant);
        return BclStructures.NameOf(operation) is { } name
            ? [() => new StructureSide(name, () => BclStructures.Prepare(operation, entries))]
            : [];
    }

    private static (string Operation, string Unit, int Number) Split(string variant)
    {
        var parts = variant.Split(',', '=');
        return (parts[0], parts[^2], int.Parse(parts[^1], CultureInfo.InvariantCulture));
    }

    private static string WithOneSource(string variant) =>
        $"{variant.Split(',')[0]},sources=1,entries={Split(variant).Number.ToString(CultureInfo.InvariantCulture)}";

    private static CatchUpSide CatchUp(string name, string variant)
    {
        var parts = variant.Split(',', '=');
        return new CatchUpSide(
            name, Split(variant).Number, int.Parse(parts[2], CultureInfo.InvariantCulture), hasWrites: parts[0] == "writes")
        {
            IsWarm = parts[0] == "warm",
        };
    }
}
