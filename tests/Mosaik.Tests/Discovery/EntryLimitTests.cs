using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Discovery;

/// <summary>A change that would make the local entry too large for peers to accept throws at the call.</summary>
public sealed class EntryLimitTests : IDisposable
{
    private readonly DiscoveryWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_change_beyond_the_limit_is_rejected_without_effect_and_the_full_entry_still_syncs() => _world.Run(async () =>
    {
        var (node, other) = (await _world.StartAsync(), await _world.StartAsync());
        node.Discovery.AddTags(Tags(0, 8100));
        var count = 8100;
        var error = Assert.Throws<EntryLimitException>(() =>
        {
            for (; count < 8300; count++)
                node.Discovery.AddTags(Tags(count, 1));
        });
        Assert.Contains($"{count + 1} tags", error.Message, StringComparison.Ordinal);
        Assert.Throws<EntryLimitException>(() => node.Streams.Produce<int>("one more"));
        Assert.Throws<EntryLimitException>(() => node.Groups.Join(GroupKey.FromSecret("one more")));
        Assert.Throws<EntryLimitException>(() => node.Collections.Map<int, int>("one more"));
        await other.SyncWithAsync(node.Local.Address);
        var known = other.Discovery.Catalog.Get(node.Local.Id)!;
        Assert.Equal((count, 0, 0), (known.Tags.Count, known.Streams.Count, known.Groups.Count));

        node.Discovery.RemoveTags(Tags(0, 3));
        await using var producer = node.Streams.ProduceNew(new Mosaik.Streams.ProducerOptions<int> { StreamId = "one more" });
        await using var group = node.Groups.Join(GroupKey.FromSecret("one more"));
        await using var map = node.Collections.Map<int, int>("one more");
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.Equal((1, 2), (node.Discovery.Me.Entry.Streams.Count, node.Discovery.Me.Entry.Groups.Count));
    });

    [Fact]
    public void Too_many_tags_fail_startup() => _world.Run(
        () => Assert.ThrowsAsync<EntryLimitException>(() => _world.StartAsync(DiscoveryWorld.Quiet with { Tags = [.. Tags(0, 8300)] })));

    [Fact]
    public void A_growing_entry_is_warned_of_once_per_doubling() => _world.Run(async () =>
    {
        var node = await _world.StartAsync(configure: options => options with { LoggerFactory = _log });
        for (var i = 0; i < 600; i += 3)
        {
            node.Discovery.AddTags(Tags(i, 3));
            await _world.DelayAsync(TimeSpan.FromMilliseconds(20));
        }

        Assert.Equal([2018, 2019, 2019, 2019], _log.Lines.Select(static l => l.Id).Where(static id => id is 2018 or 2019)); // 4, 8 and 16 KB
    });

    [Fact]
    public void An_entry_of_another_node_that_is_too_large_is_not_called_a_forgery() => _world.Run(async () =>
    {
        var node = await _world.StartAsync(configure: options => options with { LoggerFactory = _log });
        var raw = new RawPeer(_world, SecretKey.FromText("large"));
        var version = new PeerVersion(_world.NowMs, _world.NowMs);
        var entry = PeerEntry.Create(_world.Id, raw.Address, version).AddTags(default, Tags(0, 8300)).Sign(raw.Key);
        var connection = await raw.ConnectAsync(node, Mosaik.Networking.Protocol.WireProtocol.Sync.Alpn);
        var stream = await connection.OpenStreamAsync(Mosaik.Networking.Transport.TransportStreamDirection.Bidirectional);
        await stream.WriteAsync(RawPeer.Frame([1, .. entry.Bytes.Span]));
        await _world.UntilAsync(() => _log.Lines.Exists(static l => l.Id == 2005), TimeSpan.FromSeconds(5), "the line");
        Assert.Contains("are larger than", _log.Lines.Single(static l => l.Id == 2005).Text, StringComparison.Ordinal);
    });

    [Fact]
    public void In_place_list_edits_match_a_set_model()
    {
        var random = new SimulationRandom(3);
        var entry = PeerEntry.Create("net", SecretKey.FromText("node").PeerId, new PeerVersion(1, 1)).AddTicket(default, new Ticket("class", new byte[9]));
        SortedSet<UniqueId>[] model = [[], [], []];
        for (var step = 0; step < 1500; step++)
        {
            var (list, isAdded) = (random.NextBelow(3), random.NextBelow(2) == 0);
            UniqueId[] ids = [.. Enumerable.Range(0, random.NextBelow(9)).Select(_ => UniqueId.From($"{random.NextBelow(256)}"))]; // counts cross 127
            var isChange = false;
            foreach (var id in ids)
                isChange |= isAdded ? model[list].Add(id) : model[list].Remove(id);
            var (tags, streams, groups) = (Array.ConvertAll(ids, id => (Tag)id), Array.ConvertAll(ids, id => (StreamId)id), Array.ConvertAll(ids, id => (GroupId)id));
            var changed = (list, isAdded) switch
            {
                (0, true) => entry.AddTags(default, tags),
                (0, false) => entry.RemoveTags(default, tags),
                (1, true) => entry.AddStreams(default, streams),
                (1, false) => entry.RemoveStreams(default, streams),
                (_, true) => entry.AddGroups(default, groups),
                _ => entry.RemoveGroups(default, groups),
            };
            Assert.Equal(isChange, changed.IsNewerThan(entry));
            entry = changed;
            Assert.True(model[0].SequenceEqual(entry.Tags.Select(static id => (UniqueId)id)));
            Assert.True(model[1].SequenceEqual(entry.Streams.Select(static id => (UniqueId)id)));
            Assert.True(model[2].SequenceEqual(entry.Groups.Select(static id => (UniqueId)id)));
        }

        Assert.Single(entry.Tickets);
    }

    private static Tag[] Tags(int from, int count) => [.. Enumerable.Range(from, count).Select(static i => Tag.From($"tag {i}"))];
}
