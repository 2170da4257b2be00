using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Whole nodes with and without disks share a table, and stop gracefully, in virtual time.</summary>
public sealed class ScaleDownTests : IDisposable
{
    private readonly SimulatedWorld _world = new(1);
    private readonly Dictionary<char, FakeDisk> _disks = [];
    private readonly SortedDictionary<char, (Network Node, Table<int, int> Table)> _pods = [];
    private CollectionOptions _options = new();
    private int _replicas = 3;
    private int _rows;

    public void Dispose() => _world.Dispose();

    /// <summary>Each step starts (+) or stops (-) pods together. A pod with a capital letter has a disk.</summary>
    [Theory, Slow]
    [InlineData(1, "+a +b -a +c -c"), InlineData(2, "+ab -a +c -b +d"), InlineData(2, "+Ab -b +c")]
    [InlineData(3, "+abc -c -a +d -b +e"), InlineData(3, "+abc +de -ab -c -d +fg"), InlineData(3, "+abc -ab +defg -cdef +h")]
    [InlineData(5, "+abcde -abc -d +f -e +gh +ij"), InlineData(3, "+Abc -bc -A +A +d")]
    [InlineData(3, "+ABC +def -C -B -A -def +ABCdef"), InlineData(3, "+abc +DEF -abcDEF +DEF")]
    public void Graceful_scaling_never_loses_the_quorum_permanently(int replicas, string steps) => _world.Run(async () =>
    {
        _replicas = replicas;
        await RunAsync(steps);
    });

    [Fact]
    public void A_voter_that_holds_the_quorum_is_removed_before_its_time_is_over() => _world.Run(async () =>
    {
        _options = _options with { QuorumHoldTime = TimeSpan.FromSeconds(10) };
        await RunAsync("+abc -a -b +d");
    });

    [Theory]
    [InlineData(2), InlineData(10)]
    public void Voters_wait_for_standbys_that_are_silent(int seconds) => _world.Run(async () =>
    {
        await RunAsync("+ABC +DE");
        _world.Isolate(_pods['D'].Node, _pods['E'].Node);
        await _world.DelayAsync(TimeSpan.FromSeconds(seconds));
        var stopping = RunAsync("-AB");
        await _world.DelayAsync(TimeSpan.FromSeconds(2));
        _world.Heal();
        await stopping;
    });

    [Fact]
    public void A_minority_says_how_many_replicas_it_needs() => _world.Run(async () =>
    {
        await RunAsync("+abc -bc");
        Assert.Contains("writes resume when 2 replicas run", _pods['a'].Node.CheckReadiness().ToString(), StringComparison.Ordinal);
        Assert.Contains("Start 1 more replica", await StatusAsync('a'), StringComparison.Ordinal);
    });

    [Fact]
    public void Missing_voters_are_named_with_their_disks_after_a_restart() => _world.Run(async () =>
    {
        await RunAsync("+ABc -ABc +A");
        Assert.Contains("missing: pod-B (with a disk), pod-c (without a disk)", _pods['A'].Node.CheckReadiness().ToString(), StringComparison.Ordinal);
        Assert.Contains("pod-B had a data directory. pod-c had no data directory.", await StatusAsync('A'), StringComparison.Ordinal);
    });

    private async Task<string> StatusAsync(char pod)
    {
        await using var watcher = _pods[pod].Node.Monitor.CreateWatcher(new() { IncludesSelf = true });
        await _world.DelayAsync(TimeSpan.FromSeconds(10));
        return string.Join('\n', watcher.Overview.Health.Problems);
    }

    private async Task RunAsync(string steps)
    {
        foreach (var step in steps.Split(' '))
        {
            foreach (var name in step[0] == '+' ? step[1..] : "")
                await StartAsync(name);
            if (step[0] == '-')
                await Task.WhenAll(step[1..].Select(StopAsync));
            await _world.DelayAsync(TimeSpan.FromSeconds(12));
            var isWritable = _pods.Keys.Count(name => _disks.Count < _replicas || _disks.ContainsKey(name)) > _replicas / 2;
            foreach (var (name, (node, table)) in _pods)
            {
                Assert.True(isWritable == table.When.Online().IsMet, $"{name} after {step}: {node.CheckReadiness()}");
                if (!isWritable)
                    continue;
                await table.SetAsync(_rows++, 0);
                Assert.Equal(_rows, table.Count);
                Assert.True(node.CheckReadiness().IsReady, $"{name} after {step}: {node.CheckReadiness()}");
            }
        }
    }

    private async Task StartAsync(char name)
    {
        if (char.IsUpper(name))
            _disks.TryAdd(name, new FakeDisk(new SimulationRandom(name)));
        var node = await _world.StartAsync("shop", new NetworkOptions
        {
            Name = $"pod-{name}",
            SecretKey = SecretKey.FromText($"pod-{name}"),
            Replicas = _replicas,
            ShutdownTimeout = TimeSpan.FromSeconds(56),
            Disk = new DiskOverrides { Disk = _disks.GetValueOrDefault(name)?.Root, Latency = () => _world.DelayAsync(TimeSpan.FromMilliseconds(2)) },
        });
        _pods[name] = (node, node.Collections.Table<int, int>("rows", _options));
    }

    private async Task StopAsync(char name)
    {
        _pods.Remove(name, out var pod);
        await pod.Node.DisposeAsync();
    }
}
