using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Bench.Peers.Messaging;
using Mosaik.Bench.Workloads.Groups;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>Defines benchmarks S8 and S9: the throughput of a shared subscription, and its pauses when the members change.</summary>
internal static class SharingWorkloads
{
    public static IReadOnlyList<Workload> All { get; } =
    [
        new("S8", "a shared subscription with three members, maximum rate", "rate", ["members=3,keys=1000"], PoolProducer.Members + 1, [Placement.Free])
        {
            Ours = static _ => new PoolRateSide("mosaik"),
            Peers = static _ => [static () => Nats("nats-queue"), static () => Nats("nats-jetstream")],
            Targets = static (_, peer) => new Target(peer == "nats-queue" ? 1 : 5, null),
        },
        new("S9", "a shared subscription whose members change: the longest delay", "time", ["kill", "freeze", "join"], PoolProducer.Members + 1, [Placement.Free])
        {
            Ours = static variant => new PoolPauseSide("mosaik", variant),
            Peers = static variant => variant == "join"
                ? [static () => new PoolPauseSide("no-join", "none")]
                : [() => new FixedLimit("limit", variant == "kill" ? 1000 : 3000, "ms")],

            // A join must cause no pause beyond noise. The longest delay is noisy itself, so twice the baseline counts as noise.
            Targets = static (variant, _) => new Target(variant == "join" ? 0.5 : 1, null),
        },
    ];

    public static INodeRole? CreateRole(string name) => name switch
    {
        "mosaik-pool-producer" => new SharingProducer(),
        "mosaik-pool-member" => new SharingMember(),
        _ => null,
    };

    private static PoolRateSide Nats(string system) => new(system) { UnavailableReason = Brokers.GetUnavailableReason("nats") };
}
