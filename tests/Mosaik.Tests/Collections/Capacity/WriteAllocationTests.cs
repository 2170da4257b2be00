using Mosaik.Groups.Protocol.Calls;
using Mosaik.Tables.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Collections.Capacity;

/// <summary>Counts the heap copies of a written value. The simulated world runs all nodes on the test's thread.</summary>
public sealed class WriteAllocationTests : IDisposable
{
    private const int ValueBytes = 30_000, Callers = 8, Rounds = 20;

    private readonly SimulatedWorld _world = new();
    private readonly byte[] _value = new byte[ValueBytes];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_map_write_allocates_its_value_once_on_the_leader() => _world.Run(async () =>
    {
        var map = (await StartAsync()).Collections.Map<int, byte[]>("map");
        await map.When.Online();
        Assert.Equal(1, await CountCopiesAsync(key => map.SetAsync(key, _value).AsTask()));
    });

    [Fact]
    public void A_cache_write_allocates_its_value_once_on_the_writer() => _world.Run(async () =>
    {
        var cache = (await StartAsync()).Collections.Cache<int, byte[]>("cache");
        await _world.DelayAsync(TimeSpan.FromMinutes(1)); // until then, the broadcast's replay buffer may grow
        Assert.Equal(1, await CountCopiesAsync(key => cache.SetAsync(key, _value).AsTask()));
    });

    [Fact]
    public void A_table_replica_allocates_only_the_rows_of_a_batch()
    {
        var proposal = new Proposal([ReadCondition.FromKey([2], 0)], [new(WriteKind.Set, [1], TableItem.EncodeContent([1], new byte[1000]))]);
        var (table, batch) = (new TableCore(TableLimits.Default), CreateBatch(2));
        table.Apply(CreateBatch(1), term: 1, time: 0);
        var before = GC.GetAllocatedBytesForCurrentThread();
        table.Apply(batch, term: 1, time: 0);
        Assert.InRange((GC.GetAllocatedBytesForCurrentThread() - before) / 500, 1000, 1150);

        byte[] CreateBatch(ulong number) => new TableCommand.Batch(new CommandNumber(7, number, 0), [.. Enumerable.Repeat(proposal, 500)]).Encode();
    }

    private async Task<Network> StartAsync() => await _world.StartAsync("copies", new NetworkOptions { Replicas = 1 });

    // The cheapest round counts, because the first rounds fill the shared array pool, and concurrent tests may drain that pool.
    private async Task<long> CountCopiesAsync(Func<int, Task> writeAsync)
    {
        var minBytes = long.MaxValue;
        for (var round = 0; round < Rounds; round++)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            await Task.WhenAll(Enumerable.Range(0, Callers).Select(writeAsync));
            await _world.DelayAsync(TimeSpan.FromMilliseconds(1));
            minBytes = Math.Min(minBytes, GC.GetAllocatedBytesForCurrentThread() - before);
        }

        return minBytes / (Callers * ValueBytes);
    }
}
