using Mosaik.DistributedLock;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

/// <summary>Calls that hold a lock or a semaphore for a while.</summary>
internal sealed class LockTraffic(string name, Choices choices, Surroundings surroundings) : ITraffic
{
    private readonly int _permits = choices.Pick(1, 1, 3);
    private readonly double _holdMs = choices.Pick(0, 1, 5) * surroundings.RoundTripMs;
    private readonly TimeSpan _timeout = TimeSpan.FromMilliseconds(choices.Pick(30_000, 200 * surroundings.RoundTripMs));

    public Load Load { get; } = Load.Draw(choices, surroundings);

    public string Description => $"hold the key's {(_permits == 1 ? "lock" : $"semaphore of {_permits}")} for {_holdMs} ms; timeout {_timeout.TotalMilliseconds} ms";

    public async Task<Application> StartAsync(Cluster cluster)
    {
        var replicas = await cluster.OpenAsync(node => new MosaikLockProvider(node, new MosaikLockOptions { Name = name }));
        var holders = new int[Load.Keys];
        return new(async call =>
        {
            var locks = replicas[call.Node].Handle;
            await using var handle = _permits == 1
                ? await locks.CreateLock($"{call.Key}").AcquireAsync(_timeout)
                : await locks.CreateSemaphore($"{call.Key}", _permits).AcquireAsync(_timeout);
            cluster.Check(++holders[call.Key] <= _permits, "A lock had too many holders.");
            await cluster.DelayAsync(_holdMs);
            holders[call.Key]--;
            return "held";
        });
    }
}
