using System.Net;
using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Simulation.Groups.Calm;

/// <summary>
/// One run in which nodes open their maps at startup and write immediately. A node may bootstrap early only if all expected peers have
/// responded. The groups then become idle, which must have no visible effect except less traffic.
/// </summary>
internal sealed partial class CalmWorld : NodeWorld
{
    /// <summary>The bootstrap delay and an election timeout.</summary>
    private static readonly TimeSpan NormalBootstrapTime = TimeSpan.FromSeconds(5);

    private readonly CalmPlan _plan;
    private readonly SimulationRandom _random;
    private readonly List<CalmNode> _nodes = [];
    private readonly List<(int Map, int Key)> _acknowledged = [];
    private int _keys;

    public CalmWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        _plan = new CalmPlan(RandomOf("plan"));
        _random = RandomOf("scenario");
        Transports.Links.Default = Links(_plan.MaxLatency, 0);
    }

    private IEnumerable<int> Maps => Enumerable.Range(0, _plan.Maps);

    /// <summary>Returns the time allowed for <paramref name="count"/> consecutive one-way messages.</summary>
    private TimeSpan Hops(int count) => (_plan.MaxLatency * count) + TimeSpan.FromMilliseconds(20);

    protected override string Describe() => string.Join("; ", _nodes.Select(node =>
        $"{node} {string.Join(' ', Maps.Select(map => $"{(node.Leads(map) ? "leads" : node.IsOnline(map) ? "online" : "offline")}:{node.Maps[map].Count}"))}"));

    protected override async Task RunAsync()
    {
        Log(_plan.ToString());
        var bootstrap = _plan.Contacts == Contacts.Bootstrap ? await StartAsync(_plan.Bootstrap) : null;
        await BootstrapAsync();
        await ConvergeAsync();
        await CheckIdleTrafficAsync();
        if (_plan.Voters == 0 || _plan.Nodes < (2 * _plan.Voters) - 1)
            await AddNodeAsync();
        await WriteRarelyAsync();
        if (_plan.Voters is 0 or 3)
            await FailLeaderAsync();
        await Task.WhenAll(_nodes.ToArray().Select(StopAsync));
        if (bootstrap is not null)
            await bootstrap.DisposeAsync();
        await CheckNothingIsLeftAsync();
    }

    private async Task BootstrapAsync()
    {
        SetObstacle();
        var starts = Task.WhenAll(Enumerable.Range(0, _plan.Nodes).Select(i => Spawn($"n{i} starts", async () =>
        {
            await DelayAsync(_plan.Starts[i]);
            var node = await OpenAsync(i);
            await Task.WhenAll(Maps.Select(map => TryWriteAsync(node, map)));
        })));
        var removal = Spawn("the obstacle goes", async () =>
        {
            await DelayAsync(_plan.Obstacle == Obstacle.None ? TimeSpan.Zero : _plan.ObstacleDuration);
            Transports.Links.Heal();
            foreach (var other in Enumerable.Range(0, _plan.Nodes + 1))
                Transports.Links.Set(CalmNode.HostOf(_plan.Nodes - 1), CalmNode.HostOf(other), null);
        });
        while (!starts.IsCompleted || !removal.IsCompleted)
        {
            await DelayAsync(TimeSpan.FromMilliseconds(20));
            CheckBootstrap(starts.IsCompleted);
        }

        if (_plan.Obstacle == Obstacle.None && _acknowledged.Count < _plan.Nodes * _plan.Maps)
            Fail("ready", "a first write has failed, though nothing was in the way");
    }

    private void SetObstacle()
    {
        var hosts = Enumerable.Range(0, _plan.Nodes + 1).Select(CalmNode.HostOf).ToArray();
        if (_plan.Obstacle == Obstacle.Split)
        {
            Faults.Count(FaultKind.Partition);
            Transports.Links.Partition(hosts[.._plan.SecondSideStart], hosts[_plan.SecondSideStart..]);
        }
        else if (_plan.Obstacle == Obstacle.Slow)
        {
            Faults.Count(FaultKind.LatencyTail);
            foreach (var other in hosts)
                Transports.Links.Set(hosts[_plan.Nodes - 1], other, new() { MinLatency = TimeSpan.FromSeconds(1), MaxLatency = TimeSpan.FromSeconds(1) });
        }
    }

    private void CheckBootstrap(bool haveWritten)
    {
        foreach (var node in _nodes.Where(n => Now < n.StartedAt + NormalBootstrapTime && Maps.Any(n.Leads)))
        {
            // Any started node may have responded, unless its link is blocked.
            var unheard = _plan.ContactsOf(node.Index).Where(other => (other != _plan.Bootstrap && !_nodes.Exists(n => n.Index == other))
                || Transports.Links.IsBlocked(CalmNode.HostOf(other), node.Host));
            if (unheard.Any() || (_plan is { Contacts: Contacts.Seed } && node.Network.Discovery.Catalog.State.SignedEntries.IsEmpty))
                Fail("no-guess", $"{node} leads at the age of {Now - node.StartedAt}, and has not heard all that it had to expect");
        }

        // In Available mode, sides that have never been in contact may bootstrap separately.
        if ((_plan.Obstacle is Obstacle.None || _plan.Voters > 0) && Maps.Any(map => _nodes.Count(n => n.Leads(map)) > 1))
            Fail("one-beginning", $"two nodes have begun one map. {Describe()}");

        // A node with no seed nodes and a fixed identity and address waits for incoming connections.
        var isExpected = _plan.Obstacle == Obstacle.None && (_plan.Nodes > 1 || _plan.Contacts == Contacts.Bootstrap);
        if (isExpected && !haveWritten && Now > TimeSpan.FromSeconds(3.5) + Hops(30))
            Fail("ready", $"the first writes still wait, though all have been heard. {Describe()}");
    }

    /// <summary>Checks that a joining node is soon online with all data, and that no leader changes.</summary>
    private async Task AddNodeAsync()
    {
        var leaders = Leaders();
        Faults.Count(FaultKind.Join);
        var joiner = await OpenAsync(_plan.Bootstrap + 1);
        await UntilAsync(() => Maps.All(joiner.IsOnline), (TimeSpan.FromSeconds(3) + Hops(60)).TotalSeconds, "ready", "the newcomer is online");
        if (IsMissingWrites(joiner) || !Leaders().SequenceEqual(leaders))
            Fail("newcomer", $"it has begun anew, or disturbed the others. {Describe()}");
    }

    /// <summary>Waits until each map has one leader and every node has all acknowledged writes.</summary>
    private async Task ConvergeAsync()
    {
        var since = Now;
        await UntilAsync(
            () =>
            {
                var agree = Leaders().Length == _plan.Maps && _nodes.All(n => !IsMissingWrites(n) && Maps.All(n.IsOnline));
                since = agree ? since : Now;
                return Now - since > TimeSpan.FromSeconds(1);
            },
            120, "convergence", "all are online under one leader, and have every write that was acknowledged");
    }

    private CalmNode[] Leaders() => [.. Maps.SelectMany(map => _nodes.Where(n => n.Leads(map)))];

    private bool IsMissingWrites(CalmNode node) => _acknowledged.Exists(write => !node.Maps[write.Map].ContainsKey(write.Key));

    private async Task<bool> TryWriteAsync(CalmNode node, int map)
    {
        var key = ++_keys;
        try
        {
            await node.Maps[map].SetAsync(key, node.Index);
        }
        catch (CollectionOfflineException)
        {
            return false;
        }

        Record(node.Index, "wrote", key);
        _acknowledged.Add((map, key));
        return true;
    }

    private Task<Network> StartAsync(int index) => StartNodeAsync(
        $"n{index}",
        new NetworkOptions
        {
            SecretKey = CalmNode.KeyOf(index),
            BindAddresses = [new IPEndPoint(CalmNode.HostOf(index), 4433)],
            Peers = [.. _plan.ContactsOf(index).Select(CalmNode.AddressOf)],
        },
        []);

    private async Task<CalmNode> OpenAsync(int index)
    {
        var network = await StartAsync(index);
        var maps = Maps.Select(map => network.Collections.Map<int, int>($"map {map}", CalmNode.OptionsOf(_plan.Voters)));
        _nodes.Add(new CalmNode(index, network, [.. maps], Now));
        Record(index, "opens");
        return _nodes[^1];
    }

    private Task StopAsync(CalmNode node)
    {
        _nodes.Remove(node);
        return ExpectAsync(node.Network.DisposeAsync().AsTask(), 15, "RE-4", $"{node} stops");
    }
}
