using System.Net;
using Mosaik.Mdns.Protocol;

namespace Mosaik.Mdns.Tests;

/// <summary>Simulates a LAN in virtual time. Every message immediately reaches every node, including its sender.</summary>
public sealed class MdnsCoreTests
{
    [Theory]
    [InlineData(2, 1), InlineData(10, 2), InlineData(50, 2)]
    public void Everybody_soon_knows_somebody(int count, int seconds)
    {
        var lan = new Lan(count);
        lan.Run(TimeSpan.FromSeconds(seconds));
        Assert.All(lan.Nodes, static n => Assert.NotEmpty(n.Heard));
        lan.Run(TimeSpan.FromMinutes(10));
        Assert.All(lan.Nodes, n => Assert.Equal(count - 1, n.Heard.Count));
    }

    [Theory]
    [InlineData(1), InlineData(2), InlineData(10), InlineData(50)]
    public void The_load_does_not_grow_with_the_network(int count)
    {
        var lan = new Lan(count) { IsAlone = false };
        lan.Run(TimeSpan.FromMinutes(2));
        (lan.Queries, lan.Answers) = (0, 0);
        lan.Run(TimeSpan.FromMinutes(10));
        Assert.InRange(lan.Queries, 50, 61); // one query every 10 to 11 s across all nodes
        Assert.InRange(lan.Answers, lan.Queries * Math.Min(count, 2) * 9 / 10, lan.Queries * 4);
    }

    [Fact]
    public void A_node_that_is_alone_asks_often_for_a_minute()
    {
        var lan = new Lan(1);
        lan.Run(TimeSpan.FromSeconds(60));
        Assert.InRange(lan.Queries, 70, 86);
        lan.Queries = 0;
        lan.Run(TimeSpan.FromSeconds(60));
        Assert.InRange(lan.Queries, 5, 7);

        lan.IsAlone = false;
        lan.Run(TimeSpan.FromSeconds(60));
        lan.IsAlone = true; // its last neighbor has gone
        lan.Run(TimeSpan.FromSeconds(12));
        lan.Queries = 0;
        lan.Run(TimeSpan.FromSeconds(30));
        Assert.InRange(lan.Queries, 35, 43);
    }

    [Fact]
    public void Who_is_in_a_hurry_does_not_wait_for_the_next_round()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero) { HasIpv4 = true };
        var now = TimeSpan.FromMinutes(5);
        Assert.True(core.TakeDue(now, isIsolated: false)!.Value.IsQuery);
        now = core.NextTimeout;
        Assert.False(core.TakeDue(now, isIsolated: false)!.Value.IsQuery);
        Assert.InRange(core.NextTimeout - now, TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(11));
        core.BoostQueryRate(now);
        Assert.InRange(core.NextTimeout - now, TimeSpan.FromSeconds(0.7), TimeSpan.FromSeconds(0.8));
    }

    [Fact]
    public void An_answer_goes_where_the_question_came_from()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero) { HasIpv4 = true };
        core.OnQuery(overIpv6: true, TimeSpan.Zero);
        core.OnQuery(overIpv6: false, TimeSpan.Zero); // ignored: a response to the first query is pending
        Assert.Equal(new MdnsSendRequest(IsQuery: false, OverIpv6: true), core.TakeDue(core.NextTimeout, isIsolated: true));
        Assert.Equal(new MdnsSendRequest(IsQuery: true, OverIpv6: false), core.TakeDue(core.NextTimeout, isIsolated: true));
    }

    [Fact]
    public void Two_answers_are_enough()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero);
        core.OnQuery(overIpv6: false, TimeSpan.Zero);
        Assert.True(core.OnResponse(At("b", 1), TimeSpan.Zero));
        Assert.False(core.OnResponse(At("b", 1), TimeSpan.Zero)); // a duplicate is not counted
        Assert.False(core.OnResponse(At("a", 1), TimeSpan.Zero)); // nor is the node's own response
        Assert.InRange(core.NextTimeout, TimeSpan.Zero, TimeSpan.FromSeconds(0.2));
        core.OnResponse(At("c", 1), TimeSpan.Zero);
        Assert.True(core.TakeDue(core.NextTimeout, isIsolated: true)!.Value.IsQuery);
    }

    [Fact]
    public void A_node_is_news_when_it_has_moved_or_was_gone()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero);
        Assert.True(core.OnResponse(At("b", 1), TimeSpan.Zero));
        Assert.False(core.OnResponse(At("b", 1), TimeSpan.Zero));
        Assert.True(core.OnResponse(At("b", 2), TimeSpan.Zero));
        var later = core.LifetimeAt(TimeSpan.Zero);
        Assert.Equal(TimeSpan.FromSeconds(30), later);
        core.TakeDue(later, isIsolated: true);
        Assert.True(core.OnResponse(At("b", 2), later));
    }

    [Fact]
    public void What_is_remembered_has_a_bound()
    {
        var core = new MdnsCore("a", static () => 0.5, TimeSpan.Zero);
        for (var i = 0; i < KnownNodes.Capacity + 100; i++)
            core.OnResponse(At($"{i}", 1), TimeSpan.Zero);
        Assert.Equal(KnownNodes.Capacity, core.NodeCount);
        Assert.Equal(TimeSpan.FromMinutes(5), core.LifetimeAt(TimeSpan.Zero));
    }

    private static MdnsAnnouncement At(string name, int port) => new(name, [new IPEndPoint(IPAddress.Parse("10.0.0.1"), port)], []);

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

        public bool IsAlone { get; set; } = true;

        public int Queries { get; set; }

        public int Answers { get; set; }

        public void Run(TimeSpan time)
        {
            var end = _now + time;
            while (Nodes.MinBy(static n => n.Core.NextTimeout) is { } next && next.Core.NextTimeout <= end)
            {
                _now = next.Core.NextTimeout;
                if (next.Core.TakeDue(_now, IsAlone) is not { } sending)
                    throw new InvalidOperationException("Nothing was due.");
                _ = sending.IsQuery ? Queries++ : Answers++;
                foreach (var other in Nodes)
                {
                    if (sending.IsQuery)
                        other.Core.OnQuery(sending.OverIpv6, _now);
                    else if (other.Core.OnResponse(At(next.Name, 1), _now))
                        other.Heard.Add(next.Name);
                }
            }

            _now = end;
        }
    }

    private sealed record LanNode(string Name, MdnsCore Core, HashSet<string> Heard);
}
