using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Collections;

/// <summary>Members join, leave and crash.</summary>
public sealed class MemberTests : IDisposable
{
    private static readonly CollectionDefinition<Map<ulong, ulong>, MapReader<ulong, ulong>> Numbers =
        CollectionDefinition.Map<ulong, ulong>("numbers", static () => new() { Safety = Safety.Majority(3) });

    private readonly CollectionWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_majority_keeps_what_was_written_and_gives_it_to_readers() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(3);
        var writers = nodes.Select(n => Numbers.Writer(n.Collections)).ToArray();
        await _world.OnlineAsync(writers);
        await writers[0].SetManyAsync(Enumerable.Range(0, 3000).Select(i => KeyValuePair.Create((ulong)i, (ulong)i)));
        await using var reader = Numbers.Reader((await _world.JoinAsync(nodes)).Collections);
        await _world.OnlineAsync(reader);
        Assert.Equal(3000, reader.Count);
        nodes[0].Abort();
        await _world.DelayAsync(30);
        await _world.OnlineAsync(writers[1]);
        await _world.ReachAsync(await writers[1].SetAsync(1, 7), writers[2], reader);
        Assert.Equal(writers[1].ToArray(), reader.ToArray());
        Assert.Equal(7UL, reader[1]);
    });

    [Fact]
    public void A_non_voting_writer_writes_but_never_bootstraps() => _world.Run(async () =>
    {
        var options = new CollectionOptions { Preference = LeadershipPreference.Observer };
        var node = (await _world.StartAsync(1))[0];
        await using var visitor = node.Collections.Map<string, int>("m", options);
        await _world.DelayAsync(60);
        Assert.False(visitor.When.Online().IsMet);
        await using var member = (await _world.JoinAsync(node)).Collections.Map<string, int>("m");
        await _world.OnlineAsync(visitor, member);
        await _world.ReachAsync(await visitor.SetAsync("a", 1), member);
        await visitor.DisposeAsync();
        await _world.DelayAsync(60);
        Assert.True(member.When.Online().IsMet);
        Assert.Equal(1, member["a"]);
    });

    [Fact]
    public void Each_handle_has_its_own_options() => _world.Run(async () =>
    {
        var visiting = new CollectionOptions { Preference = LeadershipPreference.Observer, MaxCommandBytes = 100 };
        var node = (await _world.StartAsync(1))[0];
        await using var view = node.Collections.MapReader<string, string>("m");
        await using var visitor = node.Collections.Map<string, string>("m", visiting);
        await _world.DelayAsync(60);
        Assert.False(visitor.When.Online().IsMet); // neither handle bootstraps the collection
        await using var reluctant = node.Collections.Map<string, string>("m", new() { Preference = LeadershipPreference.Reluctant() });
        await _world.OnlineAsync(visitor);
        await reluctant.SetAsync("a", new string('x', 100));
        Assert.Throws<CollectionEncodingException<KeyValuePair<string, string>>>(() => { _ = visitor.SetAsync("a", new string('x', 100)); });
        Assert.Single(view);
    });

    [Theory]
    [InlineData(0), InlineData(20)]
    public void A_node_that_opens_a_reader_before_its_writer_still_votes(double seconds) => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(3);
        var readers = nodes.Select(n => Numbers.Reader(n.Collections)).ToArray();
        await _world.DelayAsync(seconds);
        var writers = nodes.Select(n => Numbers.Writer(n.Collections)).ToArray();
        await _world.OnlineAsync(readers);
        await _world.ReachAsync(await writers[0].SetAsync(1, 1), readers);
        Assert.All(readers, static r => Assert.Single(r));
    });

    [Fact]
    public void A_reader_is_promoted_to_voter_without_interruption() => _world.Run(async () =>
    {
        var options = new CollectionOptions { Safety = Safety.Majority(3), Preference = LeadershipPreference.Observer };
        var nodes = await _world.StartAsync(4);
        var writers = nodes[..3].Select(n => Numbers.Writer(n.Collections)).ToArray();
        await _world.OnlineAsync(writers);
        await using var visitor = nodes[3].Collections.Map<ulong, ulong>("numbers", options);
        await _world.OnlineAsync(visitor);
        var writes = Enumerable.Range(0, 100).Select(i => visitor.SetAsync((ulong)i, 1).AsTask()).ToList();
        await using var late = Numbers.Writer(nodes[3].Collections);
        writes.AddRange(Enumerable.Range(100, 100).Select(i => late.SetAsync((ulong)i, 1).AsTask()));
        await Task.WhenAll(writes);
        Assert.Equal(200, visitor.Count);

        // Two voters crash in turn. The remaining two have a quorum only if the former reader votes.
        foreach (var gone in nodes[..2])
        {
            gone.Abort();
            await _world.DelayAsync(90);
        }

        await _world.OnlineAsync(late, writers[2]);
        await _world.ReachAsync(await late.SetAsync(200, 1), writers[2]);
        Assert.Equal(201, visitor.Count);
        Assert.Equal(late.ToArray(), writers[2].ToArray());
    });

    [Theory]
    [InlineData(1), InlineData(100_000)]
    public void A_lagging_member_catches_up_and_completes_the_quorum(int retained) => _world.Run(async () =>
    {
        var options = new CollectionOptions { Safety = Safety.Majority(3), Sync = new() { RetainedWrites = retained } };
        var nodes = await _world.StartAsync(3);
        var maps = nodes.Select(n => n.Collections.Map<ulong, ulong>("m", options)).ToArray();
        await _world.OnlineAsync(maps);
        await _world.ReachAsync(await maps[0].SetAsync(0, 0), maps);
        _world.Nodes.Partition([nodes[2]], [nodes[0], nodes[1]]);
        await _world.DelayAsync(10);
        await _world.OnlineAsync(maps[0], maps[1]);
        for (var i = 0UL; i < 10; i++)
            await _world.ReachAsync(await maps[0].SetAsync(i, i), maps[1]);

        // The lagging member is now needed for the quorum.
        nodes[0].Abort();
        _world.Nodes.Transports.Links.Heal();
        await _world.OnlineAsync(maps[1], maps[2]);
        await _world.ReachAsync(await maps[2].SetAsync(99, 99), maps[1]);
        Assert.Equal(11, maps[2].Count);
        Assert.Equal(maps[1].ToArray(), maps[2].ToArray());
    });

    [Theory]
    [InlineData(1), InlineData(2), InlineData(3)]
    public void A_member_catches_up_though_others_vanish(int seed) => _world.Run(async () =>
    {
        var options = new CollectionOptions { Sync = new() { FetchBatchSize = 50, ChunkSoftLimitBytes = 1000 } };
        var nodes = await _world.StartAsync(4);
        var vecs = nodes.Select(n => n.Collections.Vec<string>("v", options)).ToArray();
        await _world.OnlineAsync(vecs);
        var revision = await vecs[0].PushBackManyAsync(Enumerable.Range(0, 20_000).Select(static i => $"element {i}"));
        await _world.ReachAsync(revision, vecs);
        var late = await _world.JoinAsync(nodes);
        await using var reader = late.Collections.VecReader<string>("v", options);
        await _world.DelayAsync(0.3 * seed);
        nodes[seed].Abort();
        await _world.ReachAsync(revision, reader);
        Assert.Equal(vecs[seed == 1 ? 2 : 1].ToArray(), reader.ToArray());
    });

    [Fact]
    public void A_briefly_disconnected_member_catches_up_without_a_snapshot() => _world.Run(async () =>
    {
        using var log = new ListLogger();
        var nodes = await _world.StartAsync(2);
        var away = await _world.JoinAsync(log, nodes);
        await using var writer = nodes[0].Collections.Vec<int>("v");
        await using var reader = away.Collections.VecReader<int>("v");
        await _world.OnlineAsync(writer, reader);
        var revision = await writer.PushBackManyAsync(Enumerable.Range(0, 20_000));
        await _world.ReachAsync(revision, reader);
        _world.Nodes.Partition([away], nodes);
        for (var i = 0; i < 100; i++)
        {
            revision = await writer.PushBackAsync(i);
            await _world.DelayAsync(0.1);
        }

        _world.Nodes.Transports.Links.Heal();
        await _world.ReachAsync(revision, reader);
        Assert.Equal(writer, reader);
        Assert.DoesNotContain(log.Lines, static l => l.Id == 5001); // it has fetched no state
    });

    [Fact]
    public void The_only_writer_comes_back_and_has_what_readers_kept() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(3);
        await using var writer = nodes[0].Collections.Map<string, int>("m");
        var readers = nodes[1..].Select(static n => n.Collections.MapReader<string, int>("m")).ToArray();
        await _world.OnlineAsync([writer, .. readers]);
        await _world.ReachAsync(await writer.SetAsync("a", 1), readers);
        nodes[0].Abort();
        await _world.DelayAsync(10);
        await using var again = (await _world.JoinAsync(nodes[1..])).Collections.Map<string, int>("m");
        await _world.OnlineAsync(again);
        Assert.Equal(1, again["a"]);
        await _world.ReachAsync(await again.SetAsync("b", 2), readers);
        Assert.All(readers, static r => Assert.Equal(2, r.Count));
    });

    [Fact]
    public void A_writer_that_bootstrapped_again_recovers_the_data_of_a_non_voting_writer() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        await using var writer = nodes[0].Collections.Map<string, int>("m");
        await _world.OnlineAsync(writer);
        var visitor = nodes[1].Collections.Map<string, int>("m", new() { Preference = LeadershipPreference.Observer });
        await _world.OnlineAsync(visitor);
        await _world.ReachAsync(await writer.SetAsync("a", 1), visitor);
        nodes[0].Abort();
        var alone = await _world.Nodes.StartAsync();
        await using var again = alone.Collections.Map<string, int>("m");
        await _world.OnlineAsync(again);
        Assert.Empty(again);
        await _world.Nodes.DiscoverAsync([nodes[1], alone]);
        await _world.ReachAsync(visitor.Revision, again);
        Assert.Equal((1, 1), (again["a"], visitor["a"]));
    });

    [Theory]
    [InlineData(false, true), InlineData(true, false), InlineData(true, true)]
    public void Snapshots_are_transferred_between_Rust_and_dotnet_members(bool isPlain, bool hasAnother) => _world.Run(async () =>
    {
        const int Entries = 5000;
        var nodes = await _world.StartAsync(hasAnother ? 3 : 2);
        CollectionOptions ours = new() { DisablesExtensions = !isPlain }, theirs = new() { DisablesExtensions = isPlain };
        await using var writer = nodes[0].Collections.Map<string, int>("m", ours);
        await _world.OnlineAsync(writer);
        await using var other = hasAnother ? nodes[1].Collections.MapReader<string, int>("m", new() { DisablesExtensions = !isPlain }) : null;
        await writer.SetManyAsync(Enumerable.Range(0, Entries).Select(i => KeyValuePair.Create($"k{i}", i)));
        await writer.SetAsync("last", 1);
        await using var late = nodes[^1].Collections.MapReader<string, int>("m", theirs);
        await _world.ReachAsync(writer.Revision, late);
        Assert.Equal(writer.OrderBy(static e => e.Key), late.OrderBy(static e => e.Key));
        await _world.ReachAsync(await writer.SetAsync("then", 2), late);
        Assert.Equal(2, late["then"]);
    });

    [Fact]
    public void A_collection_that_is_reopened_while_it_closes_works() => _world.Run(async () =>
    {
        var node = (await _world.StartAsync(1))[0];
        var first = node.Collections.Register<string>("r");
        await _world.OnlineAsync(first);
        var leaving = first.DisposeAsync();
        await using var second = node.Collections.Register<string>("r");
        await leaving;
        await _world.OnlineAsync(second);
        await second.WriteAsync("new");
        Assert.Equal("new", second.Value.Value);
    });
}
