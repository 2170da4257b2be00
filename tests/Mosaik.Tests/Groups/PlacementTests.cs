using System.Net;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Disks;
using Mosaik.Testing;
using Mosaik.Tests.Networking;
using CounterGroup = Mosaik.Groups.Group<Mosaik.Tests.Groups.CounterCommand, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Groups;

/// <summary>Complete nodes move their votes and their leader toward the desired placement.</summary>
[Slow]
public sealed partial class PlacementTests : IDisposable
{
    private readonly GroupWorld _world = new();
    private readonly List<Replica> _replicas = [];
    private readonly ListLogger _log = new();
    private bool _reportsHealth;

    private Replica Leader => _replicas.Single(static replica => replica.Group.IsLeader);

    private string Voters => string.Join(' ', _replicas.Where(static r => r.Group.Driver.Status.Current.IsVoter).Select(static r => r.Number).Order());

    private Term Term => Leader.Group.Driver.Status.Current.Core.Term;

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(true), InlineData(false)]
    public void Votes_return_to_the_first_names_without_a_failed_write(bool hasDisks) => _world.Run(async () =>
    {
        await StartAsync([10, 11, 12], hasDisks);
        var term = Term;
        await StartAsync([7, 8, 9], hasDisks);
        await WriteAsync(seconds: 15);
        Assert.Equal("10 11 12", Voters);
        await WriteAsync(seconds: 35);
        Assert.Equal(("7 8 9", term.Next), (Voters, Term));
    });

    [Fact]
    public void The_first_voters_are_the_leader_and_the_first_names() => _world.Run(async () =>
    {
        await StartAsync([12, 11, 10, 9, 8, 7, 6, 5]);
        Assert.Equal(string.Join(' ', ((int[])[Leader.Number, 5, 6, 7]).Distinct().Take(3).Order()), Voters);
    });

    [Fact]
    public void Votes_spread_over_hosts_in_an_idle_group() => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2], host: "a");
        await StartAsync([3, 4], host: "b");
        await StartAsync([5], host: "c");
        await _world.DelayAsync(50);
        Assert.Equal("0 3 5", Voters);
    });

    [Theory, InlineData(false, "3 4 5"), InlineData(true, "0 3 4")]
    public void A_far_region_gets_no_vote_for_its_names_and_no_quorum_for_its_hosts(bool hasOwnHosts, string voters) => _world.Run(async () =>
    {
        await StartAsync([3, 4, 5]);
        foreach (var far in (int[])[0, 1, 2])
        {
            SetRoundTrip(far, [3, 4, 5], milliseconds: 70);
            await StartAsync([far], host: hasOwnHosts ? $"far-{far}" : null);
        }

        await _world.DelayAsync(90);
        Assert.Equal(voters, Voters);
        Assert.InRange(Leader.Number, 3, 5);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void Leadership_leaves_a_slow_link_or_disk_once(bool isLink) => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2]);
        var (slow, term) = (Leader, Term);
        if (isLink)
            SetRoundTrip(slow.Number, [0, 1, 2], milliseconds: 140);
        else
            slow.IsDiskSlow = static () => true;
        await WriteAsync(seconds: 30);
        Assert.Same(slow, Leader);
        await WriteAsync(seconds: 35);
        Assert.NotSame(slow, Leader);
        await WriteAsync(seconds: 45);
        Assert.Equal(term.Next, Term);
    });

    [Fact]
    public void Slowness_that_follows_the_leader_stops_moving_it_when_a_former_leader_leads_again() => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2]);
        var first = Term;
        foreach (var replica in _replicas)
            replica.IsDiskSlow = () => replica.Group.IsLeader;
        await WriteAsync(seconds: 200);
        var last = Term;
        Assert.Contains(last, (Term[])[first.Next.Next, first.Next.Next.Next]);
        await WriteAsync(seconds: 150);
        Assert.Equal(last, Term);
    });

    [Fact]
    public void A_successor_whose_own_disk_becomes_slow_is_replaced_too() => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2]);
        var first = Leader;
        first.IsDiskSlow = () => true;
        while (first.Group.IsLeader)
            await WriteAsync(seconds: 1);
        await WriteAsync(seconds: 5);
        var second = Leader;
        (first.IsDiskSlow, second.IsDiskSlow) = (() => false, () => true);
        await WriteAsync(seconds: 120);
        Assert.NotSame(second, Leader);
    });

    [Fact]
    public void A_slow_leader_keeps_leading_if_the_other_voters_are_reluctant_or_have_stepped_down() => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2]);
        var former = Leader;
        var (slow, reluctant) = (_replicas.First(replica => replica != former), _replicas.Last(replica => replica != former));
        reluctant.Machine.Preference = LeadershipPreference.Reluctant();
        SetRoundTrip(slow.Number, [0, 1, 2], milliseconds: 140);
        Assert.True(await former.Group.Driver.StepDownAsync(slow.Node.Local.Id));
        await _world.DelayAsync(60);
        Assert.Same(slow, Leader);

        reluctant.Machine.Preference = LeadershipPreference.Normal;
        await _world.DelayAsync(90);
        Assert.Same(reluctant, Leader);
    });

    [Fact]
    public void The_first_voters_are_spread_over_hosts() => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2, 3, 4, 5], getHost: static number => $"host-{number / 2}");
        Assert.Equal([0, 1, 2], Voters.Split(' ').Select(static number => (number[0] - '0') / 2));
    });

    // Only real QUIC reports the round trip of a saturated link, which starts the leader's survey.
    [Fact]
    public void An_import_that_saturates_the_links_does_not_move_the_leader()
    {
        using var cluster = new QuicCluster(seed: 1);
        cluster.SetRoundTrip(0.0005);
        cluster.Wire.Links.Default = cluster.Wire.Links.Default with { Bandwidth = 900_000 };
        cluster.Run(async () =>
        {
            List<Network> nodes = [];
            for (var i = 0; i < 3; i++)
                nodes.Add(await cluster.StartAsync(static options => options with { Replicas = 3 }));
            var pages = nodes.ConvertAll(static node => node.Collections.Table<int, byte[]>("pages"));
            await pages[0].SetAsync(0, []);
            await cluster.DelayAsync(22);
            var importer = nodes.FindIndex(static node => GetStatus(node).IsLeader);
            var (term, end) = (GetStatus(nodes[importer]).Term, cluster.Now + 100);
            await Task.WhenAll(Enumerable.Range(0, 16).Select(async key =>
            {
                while (cluster.Now < end)
                    await pages[importer].SetAsync(key, new byte[16_000]);
            }));
            Assert.Equal(term, GetStatus(nodes[importer]).Term);
        });

        static RaftStatus GetStatus(Network node) => node.Groups.Drivers.Single().Status.Current.Core;
    }

    [Theory, InlineData(true, 30, 90), InlineData(false, 300, 450)]
    public void An_import_keeps_a_slow_leader_only_for_a_limited_time(bool isDiskSlow, int minSeconds, int maxSeconds) => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2], hasDisks: isDiskSlow);
        var pages = _replicas.ConvertAll(static replica => replica.Node.Collections.Table<int, byte[]>("pages"));
        await pages[0].SetAsync(0, []);
        var importer = _replicas.FindIndex(replica => FindPages(replica).IsLeader);
        var (term, start) = (FindPages(_replicas[importer]).Term, _world.Now);
        if (isDiskSlow)
            _replicas[importer].IsDiskSlow = static () => true;
        else
            SetRoundTrip(importer, [0, 1, 2], milliseconds: 140);
        while ((_world.Now - start).TotalSeconds <= maxSeconds && FindPages(_replicas[importer]).Term == term)
        {
            var pause = _world.DelayAsync(0.2);
            await pages[importer].SetAsync(0, new byte[120_000]);
            await pause;
        }

        Assert.InRange((_world.Now - start).TotalSeconds, minSeconds, maxSeconds);

        static RaftStatus FindPages(Replica replica) => replica.Node.Groups.Drivers.Single(driver => driver != replica.Group.Driver).Status.Current.Core;
    });

    private static IPAddress AddressOf(int number) => IPAddress.Parse($"10.1.0.{number + 1}");

    private void SetRoundTrip(int number, int[] others, int milliseconds)
    {
        var link = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(milliseconds / 2), MaxLatency = TimeSpan.FromMilliseconds(milliseconds / 2) };
        foreach (var other in others.Except([number]))
        {
            _world.Transports.Links.Set(AddressOf(number), AddressOf(other), link);
            _world.Transports.Links.Set(AddressOf(other), AddressOf(number), link);
        }
    }

    private async Task WriteAsync(int seconds)
    {
        var end = _world.Now + TimeSpan.FromSeconds(seconds);
        for (var i = 0; _world.Now < end; i++)
        {
            await _replicas[i % _replicas.Count].Group.ExecuteAsync(GroupWorld.Increment(1));
            await _world.DelayAsync(0.73);
        }
    }

    private async Task StartAsync(int[] numbers, bool hasDisks = true, string? host = null, Func<int, string>? getHost = null)
    {
        foreach (var number in numbers)
        {
            var replica = new Replica(number);
            replica.Node = await _world.Discovery.StartAsync(new(), configure: options => options with
            {
                Name = $"shop-{number}",
                Host = getHost?.Invoke(number) ?? host,
                Replicas = 3,
                LoggerFactory = _log,
                ReportsHealth = _reportsHealth,
                BindAddresses = [new(AddressOf(number), 7001)],
                Peers = [.. _replicas.Take(1).Select(static first => first.Node.Local.Address.ToString())],
                Disk = new()
                {
                    Disk = hasDisks ? new FakeDisk(new SimulationRandom(1)).Root : null,
                    Latency = () => replica.IsDiskSlow() ? _world.DelayAsync(0.05) : Task.CompletedTask,
                },
            });
            replica.Group = GroupWorld.Join(replica.Node, replica.Machine);
            _replicas.Add(replica);
        }

        await _world.UntilAsync(() => _replicas.TrueForAll(static replica => replica.Group.IsOnline), 30, "all replicas are online");
    }

    private sealed class Replica(int number)
    {
        public int Number => number;

        public Counter Machine { get; } = new();

        public Network Node { get; set; } = null!; // set when it starts

        public CounterGroup Group { get; set; } = null!; // set when it starts

        public Func<bool> IsDiskSlow { get; set; } = static () => false;
    }
}
