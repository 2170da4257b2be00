using System.Net;
using Mosaik.Mdns.Protocol;

namespace Mosaik.Mdns.Tests;

/// <summary>Simulates a LAN in virtual time. Every message immediately reaches every node, including its sender.</summary>
public sealed class MdnsCoreTests
{
    [Theory]
    [InlineData(2, 1), InlineData(10, 2), InlineData(50, 2)]
    public void Every_node_discovers_a_peer_quickly(int count, int seconds)
    {
        var lan = new Lan(count);
        lan.Run(TimeSpan.FromSeconds(seconds));
        Assert.All(lan.Nodes, static n => Assert.NotEmpty(n.Discovered));
        lan.Run(TimeSpan.FromMinutes(10));
        Assert.All(lan.Nodes, n => Assert.Equal(count - 1, n.Discovered.Count));
    }

    [Theory]
    [InlineData(1), InlineData(2), InlineData(10), InlineData(50)]
    public void The_load_does_not_grow_with_the_network(int count)
    {
        var lan = new Lan(count) { IsIsolated = false };
        lan.Run(TimeSpan.FromMinutes(2));
        (lan.Queries, lan.Answers) = (0, 0);
        lan.Run(TimeSpan.FromMinutes(10));
        Assert.InRange(lan.Queries, 50, 61); // one query every 10 to 11 s across all nodes
        Assert.InRange(lan.Answers, lan.Queries * Math.Min(count, 2) * 9 / 10, lan.Queries * 4);
    }

    [Fact]
    public void An_isolated_node_queries_often_for_a_minute()
    {
        var lan = new Lan(1);
        lan.Run(TimeSpan.FromSeconds(60));
        Assert.InRange(lan.Queries, 70, 86);
        lan.Queries = 0;
        lan.Run(TimeSpan.FromSeconds(60));
        Assert.InRange(lan.Queries, 5, 7);

        lan.IsIsolated = false;
        lan.Run(TimeSpan.FromSeconds(60));
        lan.IsIsolated = true; // its last neighbor has gone
        lan.Run(TimeSpan.FromSeconds(12));
        lan.Queries = 0;
        lan.Run(TimeSpan.FromSeconds(30));
        Assert.InRange(lan.Queries, 35, 43);
    }

    [Fact]
    public void Boosting_the_query_rate_brings_the_next_query_forward()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero) { HasIpv4 = true };
        var now = TimeSpan.FromMinutes(5);
        Assert.True(core.TakeDueMessage(now, isIsolated: false)!.Value.IsQuery);
        now = core.NextTimeout;
        Assert.False(core.TakeDueMessage(now, isIsolated: false)!.Value.IsQuery);
        Assert.InRange(core.NextTimeout - now, TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(11));
        core.BoostQueryRate(now);
        Assert.InRange(core.NextTimeout - now, TimeSpan.FromSeconds(0.7), TimeSpan.FromSeconds(0.8));
    }

    [Fact]
    public void A_response_uses_the_ip_version_of_the_query()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero) { HasIpv4 = true };
        core.OnQuery(overIpv6: true, TimeSpan.Zero);
        core.OnQuery(overIpv6: false, TimeSpan.Zero); // ignored: a response to the first query is pending
        Assert.Equal(new MdnsSendRequest(IsQuery: false, OverIpv6: true), core.TakeDueMessage(core.NextTimeout, isIsolated: true));
        Assert.Equal(new MdnsSendRequest(IsQuery: true, OverIpv6: false), core.TakeDueMessage(core.NextTimeout, isIsolated: true));
    }

    [Fact]
    public void Two_responses_from_peers_suppress_the_local_response()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero);
        core.OnQuery(overIpv6: false, TimeSpan.Zero);
        Assert.True(core.OnResponse(Announcement("b", 1), TimeSpan.Zero));
        Assert.False(core.OnResponse(Announcement("b", 1), TimeSpan.Zero)); // a duplicate is not counted
        Assert.False(core.OnResponse(Announcement("a", 1), TimeSpan.Zero)); // nor is the node's own response
        Assert.InRange(core.NextTimeout, TimeSpan.Zero, TimeSpan.FromSeconds(0.2));
        core.OnResponse(Announcement("c", 1), TimeSpan.Zero);
        Assert.True(core.TakeDueMessage(core.NextTimeout, isIsolated: true)!.Value.IsQuery);
    }

    [Fact]
    public void A_node_is_reported_again_after_an_address_change_or_expiry()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero);
        Assert.True(core.OnResponse(Announcement("b", 1), TimeSpan.Zero));
        Assert.False(core.OnResponse(Announcement("b", 1), TimeSpan.Zero));
        Assert.True(core.OnResponse(Announcement("b", 2), TimeSpan.Zero));
        var later = core.GetAnnouncementLifetime(TimeSpan.Zero);
        Assert.Equal(TimeSpan.FromSeconds(30), later);
        core.TakeDueMessage(later, isIsolated: true);
        Assert.True(core.OnResponse(Announcement("b", 2), later));
    }

    [Fact]
    public void The_number_of_known_nodes_is_bounded()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero);
        for (var i = 0; i < KnownNodes.Capacity + 100; i++)
            core.OnResponse(Announcement($"{i}", 1), TimeSpan.Zero);
        Assert.Equal(KnownNodes.Capacity, core.NodeCount);
        Assert.Equal(TimeSpan.FromMinutes(5), core.GetAnnouncementLifetime(TimeSpan.Zero));
    }

    private static MdnsAnnouncement Announcement(string name, int port) => new(name, [new IPEndPoint(IPAddress.Parse("10.0.0.1"), port)], []);

    private sealed class Lan
    {
        private TimeSpan _now;

        public Lan(int count)
        {
            var random = new Random(count);
            for (var i = 0; i < count; i++)
                Nodes.Add(new LanNode($"{i}", new MdnsCore($"{i}", random.NextDouble, TimeSpan.Zero) { HasIpv4 = true }, []));
        }

        public List<LanNode> Nodes { get; } = [];

        public bool IsIsolated { get; set; } = true;

        public int Queries { get; set; }

        public int Answers { get; set; }

        public void Run(TimeSpan time)
        {
            var end = _now + time;
            while (Nodes.MinBy(static n => n.Core.NextTimeout) is { } next && next.Core.NextTimeout <= end)
            {
                _now = next.Core.NextTimeout;
                if (next.Core.TakeDueMessage(_now, IsIsolated) is not { } sending)
                    throw new InvalidOperationException("Nothing was due.");
                _ = sending.IsQuery ? Queries++ : Answers++;
                foreach (var other in Nodes)
                {
                    if (sending.IsQuery)
                        other.Core.OnQuery(sending.OverIpv6, _now);
                    else if (other.Core.OnResponse(Announcement(next.Name, 1), _now))
                        other.Discovered.Add(next.Name);
                }
            }

            _now = end;
        }
    }

    private sealed record LanNode(string Name, MdnsCore Core, HashSet<string> Discovered);
}
