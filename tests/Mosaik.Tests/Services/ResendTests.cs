using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Services;

/// <summary>A request is never resent after its caller has been told that it failed. Each write adds a number to a sum.</summary>
public sealed class ResendTests : IDisposable
{
    private readonly SimulatedWorld _world = new(seed: 1);

    public static TheoryData<string> Kinds => ["map", "map update", "table", "queue"];

    public void Dispose() => _world.Dispose();

    [Theory, MemberData(nameof(Kinds))]
    public void A_write_that_has_timed_out_is_not_resent_when_the_partition_heals(string kind) => _world.Run(async () =>
    {
        var (_, follower) = await StartAsync(kind);
        _world.Isolate(follower.Node);
        var error = await Assert.ThrowsAnyAsync<MosaikException>(() => follower.Add(1, default));
        Assert.False(error.IsSafeToRepeat); // it was sent
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        _world.Heal();
        await follower.When.Online();
        await follower.Add(2, default);
        await _world.DelayAsync(TimeSpan.FromSeconds(2));
        Assert.Equal(2, follower.Sum());
    });

    [Theory, MemberData(nameof(Kinds))]
    public void A_failover_resends_a_batch_without_its_canceled_write(string kind) => _world.Run(async () =>
    {
        var (leader, follower) = await StartAsync(kind);
        _world.Isolate(leader.Node);
        using var stop = new CancellationTokenSource(TimeSpan.FromMilliseconds(100), _world.Time);
        var (before, canceled, after) = (follower.Add(1, default), follower.Add(2, stop.Token), follower.Add(4, default));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => canceled);
        await Task.WhenAll(before, after);
        await _world.DelayAsync(TimeSpan.FromSeconds(2));
        Assert.Equal(5, follower.Sum());
    });

    private static Replica Open(Network node, string kind)
    {
        switch (kind)
        {
            case "table":
                var table = node.Collections.Table<int, int>("numbers");
                return new(node, table.SharedInstance.Group.When, (n, token) => table.SetAsync(n, n, cancellationToken: token).AsTask(), () => table.Sum(static row => row.Value));
            case "queue":
                var (queue, sum) = (node.Jobs.WorkQueue<int>("numbers"), 0);
                _ = queue.ProcessAsync((job, _) => Task.FromResult(sum += job.Value), new() { ConsumerGroup = $"{node.Local.Id:S}" });
                return new(node, queue.When, (n, token) => queue.EnqueueAsync(n, cancellationToken: token).AsTask(), () => sum);
            default:
                var map = node.Collections.Map<int, int>("numbers");
                return new(
                    node,
                    map.SharedInstance.Group.When,
                    (n, token) => kind == "map" ? map.SetAsync(n, n, token).AsTask() : map.UpdateAsync(0, old => old + n, token).AsTask(),
                    () => map.Values.Sum());
        }
    }

    private async Task<(Replica Leader, Replica Follower)> StartAsync(string kind)
    {
        List<Replica> replicas = [];
        while (replicas.Count < 3)
            replicas.Add(Open(await _world.StartAsync("shop", new NetworkOptions { Replicas = 3 }), kind));
        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        return (replicas.Single(static replica => replica.When.IsLeader().IsMet), replicas.First(static replica => !replica.When.IsLeader().IsMet));
    }

    private sealed record Replica(Network Node, GroupWhen When, Func<int, CancellationToken, Task> Add, Func<int> Sum);
}
