using Mosaik.Groups;
using Mosaik.Monitoring;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Tests.Collections;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Monitoring;

/// <summary>Nodes request status reports from each other.</summary>
public sealed class MonitorTests : IDisposable
{
    private readonly CollectionWorld _world = new(seed: 77);

    private GroupWorld Nodes => _world.Nodes;

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Bonds_are_reported_to_members_and_non_members() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(4);
        var groups = nodes.Take(3).Select(n => GroupWorld.Join(n)).ToArray();
        await Nodes.UntilAsync(() => groups.All(g => g.Bonds.Count == 2), 30, "all are bonded");
        await Nodes.UntilAsync(() => nodes[3].Discovery.Catalog.PeersOf(groups[0].Id).Count() == 3, 30, "the members are known");
        var members = nodes.Take(3).Select(n => n.Local.Id).Order().ToArray();
        foreach (var asker in new[] { nodes[0], nodes[3] })
        {
            var mesh = await asker.Monitor.BondsAsync(groups[0].Id);
            Assert.Equal(members, mesh.Keys);
            Assert.All(mesh, member => Assert.Equal(members.Where(id => id != member.Key), member.Value));
        }

        nodes[2].Abort();
        await Nodes.UntilAsync(() => groups.Take(2).All(g => g.Bonds.Count == 1), 30, "its bonds have ended");
        await Nodes.DelayAsync(1); // an answer may be a moment old
        var rest = await nodes[3].Monitor.BondsAsync(groups[0].Id);
        Assert.Equal(2, rest.Count);
        Assert.Equal([nodes[1].Local.Id], rest[nodes[0].Local.Id]);
    });

    [Fact]
    public void A_node_reports_its_streams_and_groups() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(3);
        var producer = nodes[0].Streams.Produce<string>("words");
        var consumer = nodes[1].Streams.Consume<string>("words");
        var groups = nodes.Take(2).Select(n => GroupWorld.Join(n)).ToArray();
        var map = nodes[0].Collections.Map<string, int>("prices");
        var queue = nodes[0].Collections.PriorityQueue<int, string, int>("jobs");
        var set = nodes[0].Collections.Set<long>("seen");
        await _world.OnlineAsync(map, queue, set);
        await Nodes.UntilAsync(() => groups.All(static g => g.IsOnline), 60, "the group is online");
        await Nodes.WithinAsync(producer.When.Online().WaitAsync(), 60);
        await map.SetAsync("ETH", 1);
        await groups[0].ExecuteAsync(GroupWorld.Increment(1));
        await producer.WriteAsync("one");
        await producer.WriteAsync("three");
        Assert.Equal("one", await consumer.ReadAsync());
        await Nodes.UntilAsync(() => consumer.Count == 1, 1, "the second datum has arrived");

        var status = await nodes[2].Monitor.AskAsync(nodes[0].Local.Id);
        Assert.Equal(nodes[0].Local.Id, status.Peer);
        Assert.True(status.Uptime > TimeSpan.Zero);
        Assert.NotEmpty(status.Version);
        var sent = Assert.Single(status.Streams);
        Assert.Equal(
            new StreamFigures { Id = "words", Datum = "String", IsProducer = true, Connected = 1, Datums = 2, Bytes = 10 }, sent);
        Assert.Equal(["Counter", "Map<String, Int32>", "PriorityQueue<Int32, String, Int32>", "Set<Int64>"], status.Groups.Select(g => g.Machine).Order(StringComparer.Ordinal));
        Assert.Equal(("prices", 1), (Store(status, "Map"), status.Groups.Single(g => g.Machine[0] == 'M').Items));
        var counter = status.Groups.Single(g => g.Items is null);
        Assert.Equal((groups[0].Id, groups[0].Leader, new LogIndex(1), 1, true), (counter.Id, counter.Leader, counter.Committed, counter.Bonds, counter.IsOnline));

        var other = await nodes[2].Monitor.AskAsync(nodes[1].Local.Id);
        Assert.Equal((false, 1, 4), (other.Streams[0].IsProducer, other.Streams[0].Datums, other.Streams[0].Bytes));

        // The totals still include messages that were sent to consumers that have left.
        await consumer.DisposeAsync();
        await Nodes.UntilAsync(() => producer.Consumers.Count == 0, 5, "the consumer has gone");
        Assert.Equal((0, 2), (nodes[0].Monitor.Here.Streams[0].Connected, nodes[0].Monitor.Here.Streams[0].Datums));

        static string Store(NodeFigures status, string kind) =>
            status.Groups.Single(g => g.Machine.StartsWith(kind, StringComparison.Ordinal)).Store == "prices" ? "prices" : "another";
    });

    [Fact]
    public void A_watcher_sees_changes_over_one_connection() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        var map = nodes[0].Collections.Map<int, int>("m");
        await _world.OnlineAsync(map);
        List<long?> seen = [];
        await foreach (var status in nodes[1].Monitor.WatchAsync(nodes[0].Local.Id, TimeSpan.FromSeconds(1)))
        {
            seen.Add(status.Groups[0].Items);
            if (seen.Count == 4)
                break;
            await map.SetAsync(seen.Count, 1);
        }

        Assert.Equal([0, 1, 2, 3], seen);
    });

    [Fact]
    public void Type_names_use_CSharp_syntax() => _world.Run(async () =>
    {
        var node = (await _world.StartAsync(1))[0];
        await using var lists = node.Streams.Produce<List<int>[]>("lists");
        await using var bytes = node.Streams.Produce<byte[]>("bytes");
        Assert.Equal(["Byte[]", "List<Int32>[]"], node.Monitor.Here.Streams.Select(static s => s.Datum).Order(StringComparer.Ordinal));
    });

    [Fact]
    public void A_watcher_may_ask_seldom() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        List<TimeSpan> uptimes = [];
        await foreach (var status in nodes[1].Monitor.WatchAsync(nodes[0].Local.Id, TimeSpan.FromMinutes(5)))
        {
            uptimes.Add(status.Uptime);
            if (uptimes.Count == 3)
                break;
        }

        Assert.InRange((uptimes[2] - uptimes[0]).TotalMinutes, 10, 11);
    });

    [Fact]
    public void Status_is_refused_if_sharing_is_off_or_the_network_differs() => _world.Run(async () =>
    {
        var shy = await Nodes.Discovery.StartAsync(configure: options => options with { SharesStatus = false });
        var nodes = await _world.StartAsync(2);
        await Nodes.DiscoverAsync([shy, .. nodes]);
        Assert.Empty(shy.Monitor.Here.Groups);
        var refused = await Assert.ThrowsAsync<LinkException>(async () => await nodes[0].Monitor.AskAsync(shy.Local.Id));
        Assert.Equal(LinkPhase.Open, refused.Phase);

        var link = await nodes[0].Local.OpenLinkAsync(WireProtocol.Status, nodes[1].Local.Address, nodes[0].Local.Termination, default);
        await using var closing = link;
        await link.SendRawAsync(new byte[32]);
        var ended = await Assert.ThrowsAsync<LinkException>(async () => await link.ReceiveAsync());
        Assert.Equal(CloseCode.DifferentNetwork, ended.RemoteCode);
    });

    [Theory]
    [InlineData(true, 204), InlineData(false, 102)]
    public void A_watcher_learns_whether_a_node_shut_down_gracefully(bool isGraceful, ulong code) => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        var ended = await Assert.ThrowsAsync<LinkException>(async () =>
        {
            await foreach (var _ in nodes[1].Monitor.WatchAsync(nodes[0].Local.Id, TimeSpan.FromSeconds(1)))
            {
                if (!isGraceful)
                    nodes[0].Abort();
                await nodes[0].DisposeAsync();
            }
        });
        Assert.Equal(code, ended.RemoteCode?.Value);
    });

    [Fact]
    public void Nobody_is_answered_more_than_ten_times_a_second() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        var began = Nodes.Now;
        var answers = 0;
        await foreach (var _ in nodes[1].Monitor.WatchAsync(nodes[0].Local.Id, TimeSpan.Zero))
        {
            if (++answers == 21)
                break;
        }

        Assert.InRange((Nodes.Now - began).TotalSeconds, 2, 4);
    });
}
