using Mosaik.Bench.Overload;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Quotas;

public sealed class CommandBacklogTests : IDisposable
{
    private static readonly byte[] Megabyte = new byte[1 << 20];

    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_burst_waits_up_to_the_quota_and_the_rest_has_no_effect() => _world.Run(async () =>
    {
        var group = await JoinAsync();
        var calls = Enumerable.Range(0, 20).Select(_ => group.ExecuteAsync(Megabyte).AsTask()).ToList();
        await Task.WhenAll(calls[..15]);
        await Assert.ThrowsAsync<QuotaExceededException>(() => calls[^1]);
        await group.ExecuteAsync(Megabyte);
        Assert.Equal(1 + calls.Count(static call => call.IsCompletedSuccessfully), (await group.QueryAsync(default)).Result);
    });

    [Fact]
    public void A_long_backlog_drops_canceled_commands() => _world.Run(async () =>
    {
        var group = await JoinAsync();
        using var cancellation = new CancellationTokenSource();
        var calls = Enumerable.Range(0, 14).Select(_ => group.ExecuteAsync(Megabyte, cancellation.Token).AsTask()).ToList();
        cancellation.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(calls));
        await group.ExecuteAsync([]);
        Assert.InRange((await group.QueryAsync(default)).Result, 1, 9);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_small_quota_refuses_no_burst_that_fits_the_heap(bool hasHeapLimit) => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", new() { Replicas = 1, MemoryQuota = "8MiB", ResourceProbe = hasHeapLimit ? new FixedHeap(1024) : null });
        var group = node.Groups.Join(GroupKey.FromSecret("backlog"), static () => new Counter());
        await group.When.Online();
        await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => group.ExecuteAsync(Megabyte).AsTask()));

        var (table, value) = (node.Collections.Table<int, string>("rows"), new string('x', 100_000));
        await table.SetAsync(0, value);
        await Task.WhenAll(Enumerable.Range(0, 200).Select(_ => table.SetAsync(0, value).AsTask()));
    });

    private async Task<Group<byte[], Unit, int>> JoinAsync()
    {
        var node = await _world.StartAsync("shop", new() { Replicas = 1, ResourceProbe = new FixedHeap(48) });
        var group = node.Groups.Join(GroupKey.FromSecret("backlog"), static () => new Counter());
        await group.When.Online();
        return group;
    }

    private sealed class Counter : IStateMachine<byte[], Unit, int>, ISnapshotable<int>
    {
        public int State { get; set; }

        public UniqueId Signature => UniqueId.From("backlog");

        public void Apply(byte[] command, in ApplyContext context) => State++;

        public int Query(Unit query) => State;
    }
}
