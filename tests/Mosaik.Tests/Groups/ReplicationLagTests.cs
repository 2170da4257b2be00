using System.Diagnostics.Metrics;
using System.Net;
using Mosaik.Collections;
using Mosaik.Groups.Driver.Reporting;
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

    private static IPAddress HostOf(Network node) => node.Local.Endpoint.LocalAddresses[0].Address;

    private Map<int, string> MapOf(int node) => _nodes[node].Collections.Map<int, string>("map");

    private Task DelayAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private void SetLink(int from, int to, LinkConditions? link) => _world.Links.Set(HostOf(_nodes[from]), HostOf(_nodes[to]), link);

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
}
