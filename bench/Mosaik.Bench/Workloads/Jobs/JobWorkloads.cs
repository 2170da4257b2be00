using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;
using Mosaik.Bench.Workloads.Groups;

namespace Mosaik.Bench.Workloads.Jobs;

/// <summary>Defines benchmarks J1 and J2: throughput and memory of work queues.</summary>
internal static class JobWorkloads
{
    public static IReadOnlyList<Workload> All { get; } =
    [
        new("J1", "a work queue on three disks: completed jobs", "rate", ["inflight=128,size=256"], 2, [Placement.Free])
        {
            Ours = static variant => new ClusterSide("mosaik", QueueMember.Role, variant, 3, "1/s", Catalog.CreateRole) { IsEncrypted = true, HasLongWarmUp = true },
            Peers = static variant => [() => Broker("rabbitmq", variant), () => Broker("jetstream", variant), () => Broker("hangfire", variant)],
            Targets = static (_, peer) => new Target(peer switch { "hangfire" => 10, "rabbitmq" => 3, _ => 1 }, null),
        },
        new("J2", "the memory of each of a million waiting jobs, without its content", "memory", ["plain", "keys", "ids"], 1, [Placement.Free])
        {
            Ours = static variant => new BacklogSide(variant),
            Peers = static _ => [static () => new FixedLimit("memory-limit", 150, "B")],
            Targets = static (_, _) => new Target(1, null),
        },
    ];

    private static ClusterSide Broker(string name, string variant) =>
        new(name, $"{name}-client", variant, 1, "1/s", Catalog.CreateRole) { UnavailableReason = Brokers.GetUnavailableReason(name), HasLongWarmUp = true };
}
