using Mosaik.Collections;

namespace Mosaik.Tests.Collections;

/// <summary>Replication behavior that maps, sets, lists and queues share, with several writers, readers and joining members.</summary>
public sealed class ReplicationTests : IDisposable
{
    private readonly CollectionWorld _world = new();

    public static TheoryData<string> Kinds => [.. Bag.Kinds];

    public void Dispose() => _world.Dispose();

    [Theory, MemberData(nameof(Kinds))]
    public void Several_writers_and_readers_agree(string kind) => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(4);
        Bag[] bags = [Bag.Write(kind, nodes[0]), Bag.Write(kind, nodes[1]), Bag.Read(kind, nodes[2]), Bag.Read(kind, nodes[3])];
        var readers = bags.Select(b => b.Reader).ToArray();
        await _world.OnlineAsync(readers);
        await _world.ReachAsync(await bags[0].AddMany([1, 2, 3]), readers);
        await _world.ReachAsync(await bags[1].AddMany([4, 5]), readers);
        await _world.ReachAsync(await bags[0].RemoveMany([1]), readers);
        await _world.ReachAsync(await bags[1].Add(6), readers);
        Assert.All(bags, b => Assert.Equal([2, 3, 4, 5, 6], b.Sorted));
        Assert.All(bags, b => Assert.Equal(bags[0].Content(), b.Content()));
    });

    [Theory, MemberData(nameof(Kinds))]
    public void Readers_that_come_at_different_times_see_the_same(string kind) => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        await using var writer = Bag.Write(kind, nodes[0]);
        await _world.OnlineAsync(writer.Reader);
        for (var i = 0UL; i < 50; i++)
            await writer.Add(i);
        var early = await _world.JoinAsync(nodes);
        await using var first = Bag.Read(kind, early);
        await _world.OnlineAsync(first.Reader);
        for (var i = 50UL; i < 80; i++)
            await writer.Add(i);
        var late = await _world.JoinAsync(nodes[0], early);
        await using var second = Bag.Read(kind, late);
        await _world.OnlineAsync(second.Reader);
        await _world.ReachAsync(await writer.Add(80), first.Reader, second.Reader);
        Assert.Equal(Enumerable.Range(0, 81).Select(i => (ulong)i), first.Sorted);
        Assert.Equal(first.Content(), second.Content());
    });

    [Theory, MemberData(nameof(Kinds))]
    public void A_late_writer_catches_up_and_writes(string kind) => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        await using var first = Bag.Write(kind, nodes[0]);
        await _world.OnlineAsync(first.Reader);
        await first.AddMany([1, 2, 3, 4, 5]);
        await using var second = Bag.Write(kind, await _world.JoinAsync(nodes));
        await _world.OnlineAsync(second.Reader);
        Assert.Equal(5, second.Reader.Count);
        await _world.ReachAsync(await second.Add(6), first.Reader);
        Assert.Equal(first.Content(), second.Content());
        Assert.Equal(6, first.Reader.Count);
    });

    [Theory, MemberData(nameof(Kinds))]
    public void Cleared_items_do_not_return(string kind) => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        await using var writer = Bag.Write(kind, nodes[0]);
        await using var reader = Bag.Read(kind, nodes[1]);
        await _world.OnlineAsync(writer.Reader, reader.Reader);
        await writer.AddMany([1, 2, 3]);
        await writer.Clear();
        Assert.True(writer.Reader.IsEmpty);
        await _world.ReachAsync(await writer.AddMany([7, 8]), reader.Reader);
        Assert.Equal([7, 8], reader.Sorted);
        await using var late = Bag.Read(kind, await _world.JoinAsync(nodes));
        await _world.OnlineAsync(late.Reader);
        Assert.Equal([7, 8], late.Sorted);
    });

    [Theory, MemberData(nameof(Kinds))]
    public void An_empty_batch_is_not_written(string kind) => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        await using var writer = Bag.Write(kind, nodes[0]);
        Assert.Equal(default, await writer.AddMany([])); // offline too
        await _world.OnlineAsync(writer.Reader);
        var revision = await writer.Add(1);
        Assert.Equal(revision, await writer.AddMany([]));
        Assert.Equal(revision, await writer.RemoveMany([]));
        Assert.True(await writer.RemoveMany([99]) > revision); // has no effect, but was written
        Assert.Equal([1], writer.Sorted);
    });

    [Theory]
    [InlineData("Map", 1, 100), InlineData("Set", 100, 30), InlineData("Vec", 1000, 100), InlineData("PriorityQueue", 1000, 1)]
    [InlineData("Map", 0, 10), InlineData("Vec", 10_000, 1000), InlineData("PriorityQueue", 10_000, 10_000), InlineData("Map", 10, 100_000)]
    public void Snapshots_are_transferred_in_batches_of_any_size(string kind, int size, int batch) => _world.Run(async () =>
    {
        var options = new CollectionOptions { Sync = new SnapshotSyncOptions { FetchBatchSize = batch } };
        var nodes = await _world.StartAsync(2);
        await using var writer = Bag.Write(kind, nodes[0], options);
        await using var reader = Bag.Read(kind, nodes[1], options);
        await _world.OnlineAsync(writer.Reader, reader.Reader);
        var revision = await writer.AddMany(Enumerable.Range(0, size).Select(i => (ulong)i));
        await using var late = Bag.Read(kind, await _world.JoinAsync(nodes), options);
        await _world.OnlineAsync(late.Reader);
        await _world.ReachAsync(revision, reader.Reader, late.Reader);
        Assert.Equal(size, late.Reader.Count);
        Assert.Equal(writer.Content(), late.Content());
        await _world.ReachAsync(await writer.Add(1_000_000), late.Reader);
        Assert.Equal(size + 1, late.Reader.Count);
    });

    [Theory, MemberData(nameof(Kinds))]
    public void Writes_continue_while_members_catch_up(string kind) => _world.Run(async () =>
    {
        var options = new CollectionOptions { Sync = new SnapshotSyncOptions { FetchBatchSize = 20 } };
        var nodes = await _world.StartAsync(2);
        await using var writer = Bag.Write(kind, nodes[0], options);
        await using var reader = Bag.Read(kind, nodes[1], options);
        await _world.OnlineAsync(writer.Reader, reader.Reader);
        await writer.AddMany(Enumerable.Range(0, 2000).Select(i => (ulong)i));
        var joining = new List<Bag>();
        foreach (var _ in Enumerable.Range(0, 5))
            joining.Add(Bag.Read(kind, await _world.JoinAsync(nodes), options));
        Revision last = default;
        for (var i = 0UL; i < 500; i++)
            last = await writer.Add(10_000 + i);
        foreach (var late in joining)
        {
            await _world.ReachAsync(last, late.Reader);
            Assert.Equal(writer.Content(), late.Content());
            await late.DisposeAsync();
        }
    });
}
