using System.Diagnostics.Metrics;
using System.Net;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Readiness;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Diagnostics;

namespace Mosaik.Tests.Groups;

/// <summary>Three replicas of a map, whose leader writes more than the links to some followers can carry.</summary>
public sealed class ReplicationLagTests : IDisposable
{
    private static readonly string Value = new('v', 1000);

    // The leader writes 20 KB per second.
    private static readonly LinkConditions Narrow = new() { Bandwidth = 8000 };

    private readonly SimulatedWorld _world = new();
    private readonly OneMeter _meters = new();
    private Network[] _nodes = []; // the leader of "map" comes first

    public void Dispose()
    {
        _world.Dispose();
        _meters.Dispose();
    }

    [Fact]
    public void A_follower_reports_its_lag_in_seconds_until_it_has_caught_up() => _world.Run(async () =>
    {
        List<long> seconds = [];
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Meter == _meters.Meter && instrument.Name == "mosaik.groups.raft.lag")
                self.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, value, _, _) => seconds.Add(value));
        listener.Start();
        await StartAsync();
        SetLink(0, 2, Narrow);
        await WriteAsync(seconds: 15);

        // The follower now applies what was written 9 s ago.
        Assert.InRange(seconds[^1], 4, 9);
        Assert.Matches(@"at least [4-9](\.\d)? s behind", Assert.Single(GetLagFindings(2)));
        Assert.Empty(GetLagFindings(1));
        await DelayAsync(35);
        Assert.Equal(0, seconds[^1]);
        Assert.Empty(GetLagFindings(2));
    });

    [Fact]
    public void Followers_for_which_the_leader_waits_do_not_lag() => _world.Run(async () =>
    {
        await StartAsync();
        SetLink(0, 1, Narrow);
        SetLink(0, 2, Narrow);
        await WriteAsync(seconds: 8, check: () => Assert.Empty(GetLagFindings(1).Concat(GetLagFindings(2))));
        Assert.InRange(MapOf(0).Count, 1, 80);
    });

    [Fact]
    public void A_lagging_follower_is_unready_before_a_current_read_fails_and_until_it_has_caught_up() => _world.Run(async () =>
    {
        await StartAsync();
        SetLink(0, 2, Narrow);
        List<(DateTimeOffset StartedAt, Task Read)> reads = [];
        await WriteAsync(seconds: 12, check: () =>
        {
            // UseReadYourWrites waits 5 s.
            reads.Add((_world.Time.GetUtcNow(), MapOf(2).CatchUpAsync().AsTask()));
            var isOverdue = reads.Exists(read => !read.Read.IsCompletedSuccessfully && _world.Time.GetUtcNow() - read.StartedAt > TimeSpan.FromSeconds(5));
            Assert.False(isOverdue && _nodes[2].CheckReadiness().IsReady);
        });
        Assert.Equal([true, true, false], GetReadiness());
        Assert.Contains("s behind its leader", _nodes[2].CheckReadiness().ToString(), StringComparison.Ordinal);
        SetLink(0, 2, link: null);
        await DelayAsync(25);
        Assert.Equal([true, true, true], GetReadiness());
    });

    [Fact]
    public void A_follower_whose_reads_fail_on_a_slow_path_is_unready_without_any_writes() => _world.Run(async () =>
    {
        await StartAsync();
        for (var delay = 100; delay <= 2500; delay += 100) // a sudden delay would look like a failed leader
        {
            SetLink(0, 2, new() { MinLatency = TimeSpan.FromMilliseconds(delay), MaxLatency = TimeSpan.FromMilliseconds(delay) });
            await DelayAsync(0.5);
        }

        var read = MapOf(2).CatchUpAsync().AsTask();
        await DelayAsync(9);
        List<string> results = [];
        for (var i = 0; i < 10; i++, await DelayAsync(0.5))
            results.Add(_nodes[2].CheckReadiness().ToString());
        Assert.All(results, static result => Assert.Contains("s behind its leader", result, StringComparison.Ordinal));
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => read);
        SetLink(0, 2, link: null);
        await DelayAsync(8);
        await MapOf(2).CatchUpAsync();
        Assert.Equal([true, true, true], GetReadiness());
    });

    [Fact]
    public void Replicas_stay_ready_while_most_of_them_lag_in_different_groups() => _world.Run(async () =>
    {
        // Two nodes lead one group each, and the link between them is too narrow for either group. An idle map would lose its leader on that link.
        for (var i = 0; i < 3; i++)
            _nodes = [.. _nodes, await _world.StartAsync("shop", new() { Replicas = 3 })];
        var options = GroupOptions.Replicas(3);
        var delayed = options with { Consensus = options.Consensus with { BootstrapDelay = TimeSpan.FromSeconds(5) } };
        var groups = _nodes[..2].Select((leader, index) => _nodes
            .Select(node => node.Groups.Join(GroupKey.FromSecret($"group {index}"), new Sink(), node == leader ? options : delayed)).ToList()[index]).ToList();
        await DelayAsync(10);
        Assert.All(groups, static group => Assert.True(group.IsLeader));
        SetLink(0, 1, Narrow);
        SetLink(1, 0, Narrow);
        for (var i = 0; i < 300; i++)
        {
            foreach (var group in groups)
                _ = group.ExecuteAsync(Value).AsTask();
            await DelayAsync(0.05);
        }

        Assert.All([0, 1], node => Assert.NotEmpty(GetLagFindings(node)));
        Assert.All(_nodes, static node => Assert.True(node.CheckReadiness().IsReady, $"{node.CheckReadiness()}"));
    });

    [Theory, InlineData(160, false), InlineData(1000, true)]
    public void A_short_query_timeout_does_not_lower_the_threshold_below_a_second(int roundTripMilliseconds, bool isLagging)
    {
        var meter = new LagMeter(TimeSpan.FromMilliseconds(100));
        var (sentAt, index) = (TimeSpan.FromSeconds(1), new LogIndex(8));
        Assert.True(meter.Advance(sentAt, index, index, isStalled: false));
        meter.OnResponse(sentAt + TimeSpan.FromMilliseconds(roundTripMilliseconds), index, index);
        Assert.Equal(isLagging, meter.LaggingSince is not null);
    }

    private static IPAddress HostOf(Network node) => node.Local.Endpoint.LocalAddresses[0].Address;

    private Map<int, string> MapOf(int node) => _nodes[node].Collections.Map<int, string>("map");

    private Task DelayAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private void SetLink(int from, int to, LinkConditions? link) => _world.Links.Set(HostOf(_nodes[from]), HostOf(_nodes[to]), link);

    private bool[] GetReadiness() => Array.ConvertAll(_nodes, static node => node.CheckReadiness().IsReady);

    private IEnumerable<string> GetLagFindings(int node) =>
        _nodes[node].Groups.Drivers.Select(GroupFindings.Diagnose)
            .Where(static finding => finding?.Code == "member-lagging").Select(static finding => finding!.Cause); // not null after the filter

    private async Task StartAsync()
    {
        for (var i = 0; i < 3; i++)
        {
            _nodes = [.. _nodes, await _world.StartAsync("shop", new() { Replicas = 3, MeterFactory = _meters })];
            MapOf(i);
        }

        await DelayAsync(10);
        _nodes = [.. _nodes.OrderByDescending(static node => node.Groups.Drivers[0].Status.Current.IsLeader)];
    }

    private async Task WriteAsync(int seconds, Action? check = null)
    {
        var map = MapOf(0);
        for (var key = 0; key < 20 * seconds; key++)
        {
            _ = map.SetAsync(key, Value).AsTask();
            await DelayAsync(0.05);
            check?.Invoke();
        }
    }

    private sealed class Sink : IStateMachine<string, Unit, int>
    {
        private int _count;

        public UniqueId Signature { get; } = UniqueId.From("sink");

        public void Apply(string command, in ApplyContext context) => _count++;

        public int Query(Unit query) => _count;
    }
}
