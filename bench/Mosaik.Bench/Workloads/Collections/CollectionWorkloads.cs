using System.Globalization;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>Defines benchmarks C3 (a new replica loads a collection) and W3 (cache).</summary>
internal static class CollectionWorkloads
{
    private const string OneSource = "one-source";

    public static IReadOnlyList<Workload> All { get; } = [C3(), W3()];

    public static INodeRole? CreateRole(string name) => name switch
    {
        "collection-member" => new CollectionMember(joinsLate: false),
        "collection-late" => new CollectionMember(joinsLate: true),
        "cache-node" => new CacheNode(),
        "redis-cache-client" => new RedisCacheClient(),
        "redis-replicated-cache-client" => new ReplicatedRedisClient(),
        _ => null,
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
            ("idle,sources=1,entries=1000000", "quic-stream") => new Target(0.4, 0.7),
            ("warm,sources=1,entries=1000000", "quic-stream") => new Target(0.4, 0.7),
            ("idle,sources=2,entries=1000000", OneSource) => new Target(1.3, null),
            _ => null,
        },
    };

    private static Workload W3() => new(
        "W3", "a cache of three nodes: get and set of 1 KB; a set counts when the other two have it", "rate",
        ["get,callers=64", "set,callers=64", "set,callers=1", "set,callers=64,first"], 3, [Placement.Free])
    {
        QuickVariants = ["get,callers=64", "set,callers=64", "set,callers=64,first"],
        Ours = static _ => new CacheSide("mosaik", "cache-node", processes: 3),
        Peers = static variant => variant.StartsWith("get", StringComparison.Ordinal)
            ? [static () => CreateRedis("redis")]
            : [static () => CreateRedis("redis"), static () => CreateRedis("redis-replicated")],
        Targets = static (variant, peer) => (variant, peer) switch
        {
            ("get,callers=64", _) => new Target(16, null),
            ("set,callers=64", "redis-replicated") => new Target(1, 2),
            ("set,callers=64,first", "redis") => new Target(0.4, 0.7),
            _ => null,
        },
    };

    private static CacheSide CreateRedis(string name) => new(name, $"{name}-cache-client", processes: 1) { UnavailableReason = Brokers.GetUnavailableReason(name) };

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
