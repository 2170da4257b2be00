using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Monitoring;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Tests.Monitoring;

/// <summary>
/// The health analysis of prepared overviews. Nodes a, b and c have the tag ams and are the voters of the group carts. Nodes d, e and f
/// have the tag fra.
/// </summary>
public sealed class HealthAnalyzerTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    private static readonly Dictionary<char, PeerId> Ids = "abcdefx".ToDictionary(static name => name, static name => SecretKey.FromText($"{name}").PeerId);

    private static readonly GroupView Carts = new("carts", "carts")
    {
        Members = [.. "abc".Select(Member)],
        Leader = Ids['a'],
        Voters = [Ids['a'], Ids['b'], Ids['c']],
        TargetVoterCount = 3,
        PresentVoterCount = 3,
        Quorum = 2,
    };

    private static readonly NetworkOverview Healthy = new("shop", Now)
    {
        WatcherName = "laptop",
        Nodes = [.. "abcdef".Select(static name => new NodeView(Ids[name], $"{name}", NodeState.Up) { Uptime = TimeSpan.FromHours(1), Tags = [name < 'd' ? ("ams", "ams") : ("fra", "fra")] })],
        Groups = [Carts],
        GetNodeName = static id => $"{Ids.Single(one => one.Value == id).Key}",
    };

    [Theory]
    [InlineData("", 3, false, 0, "The network is healthy.", "", "")]
    [InlineData("D", 3, false, 1, "d does not answer.", "No group depends on it.", "Restart d. It rejoins automatically.")]
    [InlineData("d", 3, false, 1, "d does not answer.", "No group depends on it.", "Check the process of d. Resume a process that is paused")]
    [InlineData("B", 2, false, 1, "b does not answer.", "'carts' still accepts writes with 2 of 3 voters, but cannot lose another one.", "Restart b.")]
    [InlineData("CDEF", 2, false, 1, "c, d and 2 more do not answer.", "with 2 of 3 voters", "They rejoin")]
    [InlineData("BC", 1, true, 2, "'carts' has lost its quorum: 2 of 3 voters are unavailable.", "Local reads still work on a.", "Restart b and c with their data directories")]
    [InlineData("BC", 1, false, 2, "'carts' has lost its quorum: 2 of 3 voters are unavailable.", "Writes wait or fail.", "a restart does not restore the quorum: keep a running, and run 'mosaik cluster recover'")]
    [InlineData("bcD", 1, false, 2, "'carts' has lost its quorum: 2 of 3 voters are unavailable.", "Writes wait or fail.", "Check the processes of b and c.")]
    [InlineData("ABC", 0, false, 2, "'carts' has lost its quorum: 3 of 3 voters are unavailable.", "'carts' has no other member.", "The state of a, b and c was held in memory only")]
    [InlineData("abcdef", 0, false, 1, "No node answers.", "is unknown", "Check the network connection of this host")]
    public void Silent_nodes_are_one_problem(string silent, int present, bool isStored, int level, string sentence, string impact, string fix)
    {
        var verdict = HealthAnalyzer.Analyze(WithSilent(silent) with { Groups = [Without(silent) with { PresentVoterCount = present, IsPersisted = isStored }] });
        Assert.Equal(((Level)level, sentence, level > 0 ? 1 : 0), (verdict.Level, verdict.Headline, verdict.Problems.Count));
        Assert.All(verdict.Problems, problem => Assert.Contains(impact, problem.Impact, StringComparison.Ordinal));
        Assert.All(verdict.Problems, problem => Assert.Contains(fix, problem.Fix, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("def", "d, e and f: requests time out, so the process is paused or hung, or its host is down or unreachable. They all have the tag fra, so the connection to fra may be down.")]
    [InlineData("Ef", "e: its port is closed, so the process has exited or a firewall rejects the packets. f: requests time out, so the process is paused or hung, or its host is down or unreachable.")]
    public void The_cause_is_reported_for_each_unresponsive_node(string silent, string why) => Assert.Equal(why, HealthAnalyzer.Analyze(WithSilent(silent)).Problems[0].Cause);

    [Theory]
    [InlineData("ad", "ad", 0, "The network is healthy.")]
    [InlineData("ad", "ab", 1, "a and d cannot reach each other.")]
    [InlineData("fa fb fd", "ab bd", 1, "f cannot reach a, b and d.")]
    [InlineData("ad be", "ab de", 2, "The network is partitioned: ams and fra cannot reach each other.")]
    [InlineData("ad bd be ce cf", "", 2, "The network is partitioned: ams and fra cannot reach each other.")]
    [InlineData("ab de", "ad be", 2, "The network is partitioned: a and d cannot reach b and e.")]
    [InlineData("ac ce ea bd df fb", "ab cd ef", 2, "The network is partitioned into 3 sides: a and b; c and d; e and f.")]
    [InlineData("ad be", "ab bd de", 1, "2 pairs of nodes cannot reach each other, for example a and d.")]
    public void Failing_paths_are_one_problem(string failing, string working, int level, string sentence)
    {
        var paths = ParsePaths(failing, PeerProbeState.Unresponsive).Concat(ParsePaths(working, PeerProbeState.Direct).Select(static path => path with { From = path.To, To = path.From }));
        var verdict = HealthAnalyzer.Analyze(Healthy with { Paths = [.. paths], Groups = [] });
        Assert.Equal(((Level)level, sentence, level > 0 ? 1 : 0), (verdict.Level, verdict.Headline, verdict.Problems.Count));

        static IEnumerable<PathView> ParsePaths(string pairs, PeerProbeState state) =>
            pairs.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(pair => new PathView(Ids[pair[0]], Ids[pair[1]], state));
    }

    [Theory]
    [InlineData(1, 200, "d is too slow for 'prices' and misses messages.")]
    [InlineData(1, 640, "d is too slow for 'prices' and misses messages.")]
    [InlineData(30, 200, "d is too slow for 'prices' and misses messages.")]
    [InlineData(4, 640, "The network is healthy.")]
    [InlineData(70, 200, "The network is healthy.")]
    public void A_consumer_is_too_slow_while_it_misses_items_or_falls_behind_again(int missedAgo, double taken, string sentence) =>
        Assert.Equal(sentence, HealthAnalyzer.Analyze(Healthy with { Streams = [Prices(missedAgo, taken)] }).Headline);

    [Theory]
    [InlineData(nameof(NodeEventKind.TakenBack), 'a', 30, 1, "'carts' has lost writes.")]
    [InlineData(nameof(NodeEventKind.TakenBack), 'a', 70, 1, "The network is healthy.")]
    [InlineData(nameof(NodeEventKind.NewLeader), 'a', 500, 5, "The network is healthy.")]
    [InlineData(nameof(NodeEventKind.NewLeader), 'a', 500, 6, "'carts' changes its leader frequently.")]
    [InlineData(nameof(NodeEventKind.ClocksDiffer), 'x', 60, 2, "x cannot join because of clock skew.")]
    [InlineData(nameof(NodeEventKind.ClockIgnored), 'd', 60, 2, "The clock of d is skewed.")]
    [InlineData(nameof(NodeEventKind.ClockIgnored), 'd', 200, 1, "The network is healthy.")]
    [InlineData(nameof(NodeEventKind.TimeAhead), 'd', 60, 1, "The agreed time of 'carts' is in the future.")]
    [InlineData(nameof(NodeEventKind.ClocksDiffer), 'd', 60, 1, "The network is healthy.")]
    [InlineData(nameof(NodeEventKind.OtherNetwork), 'x', 200, 1, "The network is healthy.")]
    [InlineData(nameof(NodeEventKind.GroupEnded), 'd', 900, 1, "'carts' has stopped on d: its state machine threw an exception.")]
    [InlineData(nameof(NodeEventKind.GroupEnded), 'c', 900, 1, "The network is healthy.")]
    [InlineData(nameof(NodeEventKind.Undecodable), 'd', 100, 2, "b cannot deserialize messages of 'carts'.")]
    public void An_event_is_a_problem_while_it_holds(string kind, char peer, int secondsAgo, int times, string sentence)
    {
        var what = new NodeEvent(Enum.Parse<NodeEventKind>(kind), Ids[peer]) { Subject = Carts.Id, OtherPeer = Ids['c'], Text = "10.0.0.9:7001" };
        var verdict = HealthAnalyzer.Analyze(Healthy with { Events = [.. Enumerable.Repeat(new EventView(1, Now.AddSeconds(-secondsAgo), what, [Ids['b']]), times)] });
        Assert.Equal(sentence, verdict.Headline);
        Assert.InRange(verdict.Problems.Count, 0, 1);
    }

    [Theory]
    [InlineData(2, 0, null, null, "'carts' has 2 of 3 voters.")]
    [InlineData(1, 0, 60, null, "'carts' has lost its quorum: 2 of 3 voters are unavailable.")]
    [InlineData(1, 2, 60, null, "'carts' has lost its quorum: 2 of 3 voters have restarted without their state.")]
    [InlineData(3, 0, 3, null, "The network is healthy.")]
    [InlineData(3, 0, 9, null, "'carts' has no leader and cannot accept writes.")]
    [InlineData(3, 0, null, 5, "The network is healthy.")]
    [InlineData(3, 0, null, 20, "c is not catching up with 'carts'.")]
    public void Groups_whose_nodes_all_answer(int present, int withoutState, int? leaderlessFor, int? stuckFor, string sentence)
    {
        var group = Carts with
        {
            PresentVoterCount = present,
            LostStateVoterCount = withoutState,
            LeaderlessSince = Now - (leaderlessFor * TimeSpan.FromSeconds(1)),
            Members = [Member('a'), Member('b'), Member('c') with { Lag = 1000, StuckSince = Now - (stuckFor * TimeSpan.FromSeconds(1)) }],
        };
        var verdict = HealthAnalyzer.Analyze(Healthy with { Groups = [group] });
        Assert.Equal(sentence, verdict.Headline);
        Assert.InRange(verdict.Problems.Count, 0, 1);
    }

    [Fact]
    public void A_dead_consumer_is_not_also_a_slow_one_and_of_two_causes_the_worse_comes_first()
    {
        Assert.Single(HealthAnalyzer.Analyze(WithSilent("D") with { Streams = [Prices(1, 0)] }).Problems);
        var both = HealthAnalyzer.Analyze(WithSilent("BC") with { Groups = [Without("BC") with { PresentVoterCount = 1 }], Streams = [Prices(1, 0)] });
        Assert.Equal(["'carts' has lost its quorum: 2 of 3 voters are unavailable.", "d is too slow for 'prices' and misses messages."], both.Problems.Select(static p => p.Summary));
        Assert.Equal((Level.Unhealthy, Level.Degraded, Level.Healthy), (both.GetLevel(Ids['b']), both.GetLevel(Ids['d']), both.GetLevel(Ids['a'])));
        var dry = HealthAnalyzer.Analyze(WithSilent("E") with { Streams = [Prices(600, 0)] });
        Assert.Equal((Level.Unhealthy, "e does not answer.", "'prices' has no other producer."), (dry.Level, dry.Headline, dry.Problems[0].Impact));
    }

    [Fact]
    public void Names_are_in_the_order_of_their_numbers() =>
        Assert.Equal(["web", "web-1", "web-2", "web-10", "web-19", "web-100", "web-a"], new[] { "web-a", "web-100", "web-10", "web", "web-2", "web-19", "web-1" }.Order(Phrases.NaturalOrder));

    private static MemberView Member(char name) => new(Ids[name], "follower") { Status = new GroupFigures { Id = "carts", Committed = new LogIndex(7) } };

    private static GroupView Without(string silent) =>
        Carts with { Members = [.. "abc".Select(name => silent.Contains(name, StringComparison.OrdinalIgnoreCase) ? new MemberView(Ids[name], "?") : Member(name))] };

    private static StreamView Prices(int missedAgo, double taken) => new("prices", "prices")
    {
        Producers = [Ids['e']],
        Rate = 640,
        Consumers = [new ConsumerView(Ids['d'], taken, 1024, 5000, (Now.AddSeconds(-missedAgo - 10), Now.AddSeconds(-missedAgo)))],
    };

    /// <summary>
    /// Marks nodes as unresponsive. An uppercase letter means that the node's port is closed, and a lowercase letter that requests time
    /// out.
    /// </summary>
    private static NetworkOverview WithSilent(string silent) => Healthy with
    {
        Nodes =
        [
            .. Healthy.Nodes.Select(node => !silent.Contains(node.Name, StringComparison.OrdinalIgnoreCase) ? node : node with
            {
                State = NodeState.Unresponsive,
                Outage = (Now, silent.Contains(node.Name, StringComparison.Ordinal) ? OutageReason.NoResponse : OutageReason.PortClosed),
            }),
        ],
    };
}
