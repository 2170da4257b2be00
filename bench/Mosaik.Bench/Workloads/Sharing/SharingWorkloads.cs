using System.Linq.Expressions;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Bench.Peers;
using Mosaik.Bench.Workloads.Groups;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>
/// Defines benchmarks S1, S8 and S9: the throughput of a stream and of a shared subscription, and the subscription's pauses when its
/// members change. The system "mosaik" has the default settings, and the system "postcard" is Mosaik with that format set explicitly.
/// </summary>
internal static class SharingWorkloads
{
    public const int Members = 3;

    private static readonly string[] Types = ["tick", "order"];

    public static IReadOnlyList<Workload> Rates { get; } =
    [
        new("S1", "a stream with one consumer, maximum rate", "rate", [.. Types, "tick,postcard", "order,postcard"], 2, [Placement.Free])
        {
            QuickVariants = Types,
            Ours = static variant => CreateOurs(variant, receivers: 1),
            Peers = static variant => [() => CreatePeer("nats", variant, receivers: 1), () => CreatePeer("postcard", variant, receivers: 1)],
            Targets = static (variant, peer) => Types.Contains(variant) ? new Target(peer == "nats" ? 4 : 0.85, null) : null,
        },
        new("S8", "a shared subscription with three members and 1,000 keys, maximum rate", "rate", [.. Types, "tick,postcard", "order,postcard"], Members + 1, [Placement.Free])
        {
            QuickVariants = Types,
            Ours = static variant => CreateOurs(variant, Members),
            Peers = static variant => variant == "tick"
                ? [() => CreatePeer("nats-queue", variant, Members), () => CreatePeer("nats-jetstream", variant, Members)]
                : [() => CreatePeer("nats-queue", variant, Members)],
            Targets = static (variant, peer) => Types.Contains(variant) ? new Target(peer == "nats-queue" ? 1.5 : 5, null) : null,
        },
    ];

    public static Workload Pauses { get; } =
        new("S9", "a shared subscription whose members change: the longest delay", "time", ["kill", "freeze", "join"], Members + 1, [Placement.Free])
        {
            Ours = static variant => new PoolPauseSide("mosaik", variant),
            Peers = static variant => variant == "join"
                ? [static () => new PoolPauseSide("no-join", "none")]
                : [() => new FixedLimit("limit", variant == "kill" ? 1000 : 3000, "ms")],

            // A join must cause no pause beyond noise. The longest delay is noisy itself, so twice the baseline counts as noise.
            Targets = static (variant, _) => new Target(variant == "join" ? 0.5 : 1, null),
        };

    /// <summary>Creates a role whose name is <c>SYSTEM/TYPE/producer</c>, <c>SYSTEM/TYPE/consumer</c> or <c>SYSTEM/TYPE/member</c>.</summary>
    public static INodeRole? CreateRole(string name) => name.Split('/') switch
    {
        [var system, "tick", var role] => CreateRole(system, role, static (key, _) => Tick.Create(key), tick => tick.Symbol),
        [var system, "order", var role] => CreateRole(system, role, static (key, _) => Order.Create(key), order => order.Customer),
        [var system, "keyed", var role] => CreateRole(system, role, static (key, dueAt) => new KeyedMessage(key, dueAt), message => message.Key),
        _ => null,
    };

    private static INodeRole CreateRole<T>(string system, string role, Func<int, long, T> create, Expression<Func<T, object?>> key)
    {
        if (system.StartsWith("nats", StringComparison.Ordinal))
            return PeerList.CreateNatsRole(system, isProducer: role == "producer", create);

        // The lag policy is the default. Release 0.3 had another one, so the explicit side sets it to get the same settings in bench/compare.
        var (node, producer) = system == "postcard"
            ? (NodeOptions.Loopback with { Format = DatumFormat.Postcard }, new ProducerOptions<T> { Lagging = LagPolicy.SlowProducer })
            : (NodeOptions.Loopback, null);
        return role == "producer" ? new SharingProducer<T>(node, producer, create) : new SharingMember<T>(node, role == "member" ? key : null);
    }

    private static PoolRateSide CreateOurs(string variant, int receivers) =>
        new("mosaik", Types.Contains(variant) ? "mosaik" : "postcard", variant.Split(',')[0], receivers);

    private static PoolRateSide CreatePeer(string system, string variant, int receivers) => new(system, system, variant.Split(',')[0], receivers);
}
