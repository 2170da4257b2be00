using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Whole nodes with the setting <c>QuorumHoldTime</c> stop in virtual time. A pod with a capital letter has a disk.</summary>
public sealed class QuorumHoldTests : IDisposable
{
    private const int Holds = 9495, LeavesWithoutQuorum = 9496;

    private static readonly TimeSpan HoldTime = TimeSpan.FromMinutes(3), Prompt = TimeSpan.FromSeconds(5);

    private readonly SimulatedWorld _world = new(1);
    private readonly Dictionary<char, FakeDisk> _disks = [];
    private readonly Dictionary<char, (Network Node, Table<int, int> Table, ListLogger Log)> _pods = [];
    private NetworkOptions _options = new() { Replicas = 3, QuorumHoldTime = HoldTime };
    private int _rows;

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData("ABC"), InlineData("BCA"), InlineData("CAB"), InlineData("ACB"), InlineData("abc"), InlineData("cab")]
    public void A_voter_stays_until_the_missing_voter_returns(string pods) => _world.Run(async () =>
    {
        var (down, stopping, serving) = (pods[0], pods[1], pods[2]);
        await StartAsync(pods);
        _world.Crash(_pods[down].Node);
        var stop = StopAsync($"{stopping}");
        await _world.DelayAsync(Prompt);
        await WriteAsync(serving, seconds: 60);
        Assert.False(stop.IsCompleted);
        Assert.Contains($"missing: pod-{down}", Assert.Single(_pods[stopping].Log.Lines, static line => line.Id == Holds).Text, StringComparison.Ordinal);
        Assert.All(_pods[stopping].Node.Groups.Drivers, static group => Assert.False(group.Status.Current.IsLeader));

        await Task.WhenAll(StartAsync($"{down}"), WriteAsync(serving, seconds: 15));
        Assert.True(stop.IsCompleted);
        Assert.DoesNotContain(_pods[stopping].Log.Lines, static line => line.Id == LeavesWithoutQuorum);
        Assert.Equal(_rows, _pods[down].Table.Count);
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_voter_reports_that_it_leaves_no_quorum_behind(bool hasSetting) => _world.Run(async () =>
    {
        _options = _options with { QuorumHoldTime = hasSetting ? HoldTime : null };
        await StartAsync("ABC");
        await StopAsync("A");
        var expected = hasSetting ? HoldTime : TimeSpan.Zero;
        Assert.InRange(await StopAsync("C"), expected, expected + Prompt);
        Assert.Equal(hasSetting ? LogLevel.Warning : LogLevel.Information, Assert.Single(_pods['C'].Log.Lines, static line => line.Id == LeavesWithoutQuorum).Level);
    });

    [Fact]
    public void A_leader_without_the_setting_honors_the_hold() => _world.Run(async () =>
    {
        await StartAsync("C");
        _options = _options with { QuorumHoldTime = null };
        await StartAsync("AB");
        await StopAsync("A");
        Assert.True(await StopAsync("C") >= HoldTime);
    });

    [Theory, Slow]
    [InlineData("ABC", "", "C"), InlineData("ABC", "", "ABC"), InlineData("ABC", "A", "BC"), InlineData("abc", "", "abc"), InlineData("abc", "a", "bc")]
    [InlineData("ABC DEF", "", "DEF"), InlineData("DEF ABC", "", "DEF"), InlineData("DEF ABC", "A", "DEF"), InlineData("DEF ABC", "D", "EF")]
    [InlineData("ABC DEF", "A", "DEF"), InlineData("ADE BCF", "A", "DEF"), InlineData("def abc", "a", "def"), InlineData("ABC DEF", "A", "BCDEF")]
    public void A_stop_is_prompt_if_a_quorum_or_nobody_stays(string steps, string crashed, string stopping) => _world.Run(async () =>
    {
        foreach (var step in steps.Split(' '))
            await StartAsync(step);
        foreach (var name in crashed)
            _world.Crash(_pods[name].Node);
        Assert.InRange(await StopAsync(stopping), TimeSpan.Zero, crashed.Length == 0 ? Prompt : 2 * Prompt);
        foreach (var name in _pods.Keys.Except(crashed + stopping))
            await WriteAsync(name, seconds: 1);
    });

    [Fact]
    public void A_hold_ends_when_the_last_replica_stops_too() => _world.Run(async () =>
    {
        await StartAsync("ABC");
        await StopAsync("A");
        var first = StopAsync("B");
        await WriteAsync('C', seconds: 20);
        Assert.True(await StopAsync("C") < Prompt);
        Assert.True(await first < TimeSpan.FromSeconds(21) + Prompt);
    });

    [Theory]
    [InlineData(1, "A"), InlineData(2, "AB"), InlineData(3, "AB")]
    public void A_group_that_no_voter_can_return_to_is_not_held(int replicas, string pods) => _world.Run(async () =>
    {
        _options = _options with { Replicas = replicas };
        await StartAsync(pods);
        Assert.True(await StopAsync("A") < Prompt);
    });

    [Fact]
    public void An_unready_replica_does_not_delay_its_rollback() => _world.Run(async () =>
    {
        await StartAsync("ABC");
        await using var other = _pods['B'].Node.Collections.Table<int, int>("new");
        await using var conflicting = _pods['C'].Node.Collections.Table<int, int>("new", new() { AllowBootstrap = false });
        await StopAsync("A");
        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        Assert.False(_pods['C'].Node.CheckReadiness().IsReady);
        Assert.True(await StopAsync("C") < Prompt);
    });

    [Fact]
    public void Closing_a_collection_is_not_held() => _world.Run(async () =>
    {
        await StartAsync("ABC");
        await StopAsync("A");
        var startedAt = _world.Time.GetTimestamp();
        await _pods['C'].Table.DisposeAsync();
        Assert.True(_world.Time.GetElapsedTime(startedAt) < Prompt);
    });

    private async Task WriteAsync(char pod, int seconds)
    {
        for (var i = 0; i < seconds; i++)
        {
            var write = _pods[pod].Table.SetAsync(_rows++, 0).AsTask();
            await _world.DelayAsync(TimeSpan.FromSeconds(1));
            Assert.True(write.IsCompletedSuccessfully, $"write {i} on {pod}: {_pods[pod].Node.CheckReadiness()}");
        }
    }

    private async Task StartAsync(string names)
    {
        foreach (var name in names)
        {
            if (char.IsUpper(name))
                _disks.TryAdd(name, new FakeDisk(new SimulationRandom(name)));
            var log = new ListLogger();
            var node = await _world.StartAsync("shop", _options with
            {
                Name = $"pod-{name}",
                SecretKey = SecretKey.FromText($"pod-{name}"),
                LoggerFactory = log,
                Disk = new DiskOverrides { Disk = _disks.GetValueOrDefault(name)?.Root, Latency = () => _world.DelayAsync(TimeSpan.FromMilliseconds(2)) },
            });
            _pods[name] = (node, node.Collections.Table<int, int>("rows"), log);
        }

        await _world.DelayAsync(TimeSpan.FromSeconds(12));
    }

    private async Task<TimeSpan> StopAsync(string names)
    {
        var startedAt = _world.Time.GetTimestamp();
        await Task.WhenAll(names.Select(name => _pods[name].Node.DisposeAsync().AsTask()));
        return _world.Time.GetElapsedTime(startedAt);
    }
}
