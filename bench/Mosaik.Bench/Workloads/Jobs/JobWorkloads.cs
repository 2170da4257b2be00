using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;
using Mosaik.Bench.Workloads.Groups;

namespace Mosaik.Bench.Workloads.Jobs;

/// <summary>Defines benchmarks J1 to J4: throughput and memory of work queues, and the outbox of a state machine.</summary>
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
        new("J3", "a state machine on three disks that enqueues one job per command: commands", "rate", ["inflight=128,size=64"], 2, [Placement.Free])
        {
            Ours = static variant => CreateGroup("mosaik", PublisherMember.Role, variant, "1/s"),
            Peers = static variant => [() => CreateGroup("without-jobs", "group-member", variant + ",disk,defaults", "1/s")],
            Targets = static (_, _) => new Target(0.5, null),
        },
        new("J4", "a state machine on three disks: from a command until the worker has its job", "latency", ["inflight=1,size=64"], 2, [Placement.Free])
        {
            Ours = static variant => CreateGroup("mosaik", PublisherMember.Role, variant, "us"),
            Peers = static _ => [static () => new FixedLimit("time-limit", 10_000, "us")],
            Targets = static (_, _) => new Target(1, null),
        },
    ];

    private static ClusterSide CreateGroup(string name, string role, string variant, string metric) =>
        new(name, role, variant, 3, metric, Catalog.CreateRole) { IsEncrypted = true, HasLongWarmUp = true };

    private static ClusterSide Broker(string name, string variant) =>
        new(name, $"{name}-client", variant, 1, "1/s", Catalog.CreateRole) { UnavailableReason = Brokers.GetUnavailableReason(name), HasLongWarmUp = true };
}
