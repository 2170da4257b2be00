using System.Net;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Primitives;
using Mosaik.Simulation.Collections.Kinds;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>
/// One run: all members write while the network is partitioned and healed up to three times. Members reconnect late, bootstrap alone, crash
/// and restart. In the end, all members must have the same state, and the <see cref="ISplitsOracle"/> must allow it.
/// </summary>
internal sealed class SplitsWorld : NodeWorld
{
    private const int QuietShare = 4;
    private const int LongestBurst = 4;
    private const int ShutdownShare = 8;
    private const ulong ConflictKey = 99;
    private const ulong FirstUniqueKey = 1000;
    private const int FetchedEvent = 5001;
    private const int RolledBackEvent = 4038;
    private const double ConvergenceSeconds = 90;

    private readonly SplitsPlan _plan;
    private readonly ISplitsOracle _oracle;
    private readonly Network?[] _nodes;
    private readonly NodeDisk?[] _disks;
    private readonly CollectionReader[] _handles;
    private readonly Signal[] _fetched;
    private readonly List<Task> _writers = [];
    private readonly List<Task> _meetings = [];

    // Members that will lose the conflict over ConflictKey, and have not reported it or logged their rollback yet.
    private readonly SortedSet<int> _mustReport = [];
    private readonly SortedSet<int> _mustLog = [];
    private ulong? _valueOfLargerSide;
    private TimeSpan _busyUntil;
    private ulong _values;
    private bool _isOver;
    private int _writesInFlight;

    public SplitsWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        _plan = new SplitsPlan(RandomOf("plan"));
        _oracle = _plan.Rust.Count == 0 ? new ModelOracle(this, _plan) : new MixedGroupOracle(this, _plan);
        _nodes = new Network?[_plan.Nodes];
        _handles = new CollectionReader[_plan.Nodes];
        _disks = [.. _nodes.Select((_, i) => _plan.HasDisks ? new NodeDisk(this, i, _plan.SlowestFlush) : null)];
        _fetched = [.. _nodes.Select(_ => new Signal(Scheduler, Time))];
        Transports.Links.Default = Links(_plan.MaxLatency, 0);
    }

    private int[] Running => [.. Enumerable.Range(0, _plan.Nodes).Where(i => _nodes[i] is not null)];

    public override void OnEvent(string node, int id)
    {
        var index = node[1] - '0';
        if (id == RolledBackEvent)
            _mustLog.Remove(index);
        if (id != FetchedEvent)
            return;
        _fetched[index].Set();
        if (Now > SplitsPlan.FirstSplit && _oracle is MixedGroupOracle mixed)
            mixed.OnFetched(index, IsLedByRust(index));
    }

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception))
            base.OnError(node, message, exception);
    }

    protected override string Describe() => string.Join("; ", Running.Select(i =>
        $"n{i} {(_handles[i].When.Online().IsMet ? "online" : "offline")} revision {_handles[i].Revision}{(IsMerging(i) ? " merging" : "")}"));

    protected override async Task RunAsync()
    {
        Log(_plan.ToString());
        Isolate(_plan.Newcomer);

        // A Once is first written during the partition, so that several sides can write it.
        for (var i = 0; i < _plan.Nodes; i++)
            await StartAsync(i, firstWrite: TimeSpan.FromSeconds(_plan.Subject is OnceSubject ? 18 : 6));
        Meet();
        await PassAsync(SplitsPlan.FirstSplit);
        if (_oracle is MixedGroupOracle mixed)
            mixed.WasLedByRust = IsLedByRust(0);
        foreach (var split in _plan.Splits)
            await SplitAsync(split);
        _isOver = true;
        await Task.WhenAll(_writers);

        var since = TimeSpan.MaxValue;
        await UntilAsync(
            () => (since = !AreEqual() ? TimeSpan.MaxValue : since == TimeSpan.MaxValue ? Now : since) < Now - TimeSpan.FromSeconds(2),
            ConvergenceSeconds, "convergence", "all members are online, have merged and have the same state", TimeSpan.FromMilliseconds(250));
        CheckFinal();

        // A shutdown is a large part of the cost of a run, and does not depend on the merges.
        if (RandomOf("shutdown").NextBelow(ShutdownShare) > 0)
            return;
        IsStopping = true;
        await ExpectAsync(Task.WhenAll(_meetings), 20, "RE-4", "the last sync has ended");
        foreach (var i in Running)
            await StopAsync(i);
        await CheckNothingIsLeftAsync();
    }

    private static IPAddress HostOf(int node) => new([10, 3, 0, (byte)(node + 1)]);

    private async Task StartAsync(int node, TimeSpan firstWrite)
    {
        var disk = _disks[node]?.Mount(isEmpty: false, Time) ?? new();
        var network = await StartNodeAsync($"n{node}", new NetworkOptions
        {
            SecretKey = SecretKey.FromText($"node {node}"),
            BindAddresses = [new IPEndPoint(HostOf(node), 4433)],
            Disk = _plan.OutgrowsTheLog || !_plan.HasDisks ? disk : disk with { Limits = disk.Limits with { SnapshotAfterBytes = int.MaxValue } },
        }, []);
        var options = _plan.OptionsOf(node) with { HistoryObserver = (_oracle as ModelOracle)?.OnStarting(node, network.Local.Id) };
        _handles[node] = _plan.Subject.Open(network.Collections, options, node != _plan.Reader);
        _nodes[node] = network;
        if (_plan.IsWriter(node))
            _writers.Add(Spawn($"n{node} writes", () => RunWriterAsync(node, network, firstWrite)));
    }

    private async Task SplitAsync(Split split)
    {
        var crash = _plan.Crash?.Split == split ? _plan.Crash : null;
        Faults.Count(FaultKind.Partition);
        Partition(split.Sides);
        await PassAsync(split.Duration);
        await WriteConflictAsync(split);
        if (crash is { IsDuringMerge: false })
        {
            await CrashAsync(crash);
            await PassAsync(split.Delay / 2);
        }

        // Against a side of Rust members, only the losing leader knows what to merge, and another member's write could overtake the merge.
        _isOver = _plan.HasRustSide;
        while (_isOver && _writesInFlight > 0)
            await DelayAsync(TimeSpan.FromMilliseconds(100));
        Heal(except: split.Late);
        if (crash is { IsDuringMerge: true })
        {
            await UntilMergingAsync(crash.Victims);
            await CrashAsync(crash);
        }

        if (split.Late >= 0)
        {
            await PassAsync(split.Delay);
            Heal(except: -1);
        }

        await (split.InterruptsMerge && split != _plan.Splits[^1] ? UntilMergingAsync(Running) : PassAsync(split.Rest));
    }

    /// <summary>Waits until one of the members is at a random step of a merge, or gives up if none of them merges.</summary>
    private async Task UntilMergingAsync(int[] members)
    {
        for (var end = Now + TimeSpan.FromSeconds(6); Now < end && !Array.Exists(members, IsMerging);)
            await DelayAsync(_plan.MaxLatency + TimeSpan.FromMilliseconds(4));
        await DelayAsync(_plan.MaxLatency * 5 * RandomOf($"step/{Now.Ticks}").NextDouble());
    }

    private async Task CrashAsync(Crash crash)
    {
        foreach (var node in crash.Victims)
        {
            Faults.Count(FaultKind.Crash);
            Record(node, "crashes");
            Transports.Crash(HostOf(node));
            _disks[node]?.Crash();
            ((ModelOracle)_oracle).OnCrashed(node, willRestart: crash.Downtime is not null);
        }

        await Task.WhenAll(crash.Victims.Select(StopAsync));
        if (crash.Downtime is not { } downtime)
            return;
        await DelayAsync(downtime);
        foreach (var node in crash.Victims)
        {
            Record(node, "restarts");
            await StartAsync(node, firstWrite: TimeSpan.FromSeconds(1));
        }

        Meet();
    }

    /// <summary>Waits for the next change of the network, around which writers are busy.</summary>
    private async Task PassAsync(TimeSpan time)
    {
        var last = time < SplitsPlan.BusyTime ? time : SplitsPlan.BusyTime;
        await DelayAsync(time - last);
        _busyUntil = Now + last + SplitsPlan.BusyTime;
        await DelayAsync(last);
    }

    /// <summary>Introduces each node to the next one. Nodes that have met reconnect by themselves.</summary>
    private void Meet() => _meetings.Add(Spawn("meeting", () => IntroduceAllAsync(_plan.Nodes, i => _nodes[i])));

    private void Heal(int except)
    {
        Isolate(except);
        if (_plan.Newcomer >= 0 || _plan.Crash is { Downtime: not null })
            Meet();
    }

    private void Isolate(int node) => Partition([.. _nodes.Select((_, i) => i == node ? 1 : 0)]);

    private void Partition(int[] sides)
    {
        Record(0, "sides", sides.Aggregate(1L, static (number, side) => (number * 10) + side));
        for (var from = 0; from < sides.Length; from++)
        {
            for (var to = 0; to < sides.Length; to++)
            {
                if (sides[from] == sides[to])
                    Transports.Links.Unblock(HostOf(from), HostOf(to));
                else
                    Transports.Links.Block(HostOf(from), HostOf(to));
            }
        }
    }

    /// <summary>If the plan determines which side wins, both sides write one key. The larger side must win, and the other must report it.</summary>
    private async Task WriteConflictAsync(Split split)
    {
        var sides = Running.GroupBy(i => split.Sides[i]).OrderByDescending(static side => side.Count()).ToArray();
        if (_plan is not { Subject: MapSubject, Splits.Count: 1, Crash: null, Rust.Count: 0 } || split.Late >= 0
            || sides is not [var larger, var smaller] || larger.Count() == smaller.Count() || Running.Any(i => !_handles[i].When.Online().IsMet))
            return;
        var (winning, losing) = (++_values, ++_values);
        await ((Map<ulong, ulong>)_handles[larger.First(_plan.IsWriter)]).SetAsync(ConflictKey, winning);
        await ((Map<ulong, ulong>)_handles[smaller.First(_plan.IsWriter)]).SetAsync(ConflictKey, losing);
        await DelayAsync(TimeSpan.FromSeconds(1));
        _valueOfLargerSide = winning;
        foreach (var node in smaller)
        {
            _mustReport.Add(node);
            _mustLog.Add(node);
            _ = Spawn($"n{node} reads its divergences", async () =>
            {
                await foreach (var divergence in ((MapReader<ulong, ulong>)_handles[node]).DivergencesAsync())
                {
                    if (divergence.Contested.Contains(new EntryChange<ulong, ulong>(ConflictKey, losing, winning)))
                        _mustReport.Remove(node);
                }
            });
        }
    }

    private async Task RunWriterAsync(int node, Network network, TimeSpan firstWrite)
    {
        var random = RandomOf($"writer/{node}/{Now.Ticks}");
        var fetched = _fetched[node] = new Signal(Scheduler, Time);
        var key = _plan.DrawKey(node, random);
        await DelayAsync(firstWrite);
        for (var burst = 0; !_isOver && _nodes[node] == network;)
        {
            // Most writes are made where they can race with something: when the network changes, and in a burst when a merge starts.
            key = _plan.Subject is VecSubject ? ++_values : burst > 0 && random.NextBelow(2) == 0 ? key : _plan.DrawKey(node, random);
            if (burst > 0 || Now < _busyUntil || _plan.OutgrowsTheLog || random.NextBelow(QuietShare) == 0)
                await WriteAsync(node, network, key, random);
            var pause = (burst > 0 ? _plan.MaxLatency * 2 : _plan.Pause) * random.NextDouble();
            burst = await fetched.WaitAsync(pause) ? random.NextBelow(LongestBurst + 1) : Math.Max(0, burst - 1);
        }
    }

    /// <summary>Changes a key from the value that the node reads.</summary>
    private async Task WriteAsync(int node, Network network, ulong key, SimulationRandom random)
    {
        var handle = _handles[node];

        // The oracle distinguishes separately bootstrapped logs by their first entries, which could be equal for a set.
        if (handle is Set<ulong> && handle.Revision.Value == 0)
            key = FirstUniqueKey + ++_values;
        var seen = _plan.Decode(handle.State.Items).Find(item => item.Key == key).Value;
        if (handle is Once<ulong> && (seen != CausalModel.Absent || (!_plan.SharesKeys && _values > 0)))
            return;
        var value = handle is Set<ulong> or Vec<ulong> ? 1 - seen
            : seen != CausalModel.Absent && random.NextBelow(5) < 2 ? CausalModel.Absent
            : ++_values;
        var before = StatusOf(node);
        var onEnded = _oracle.OnWriting(node, key, seen, value);
        Log($"n{node} submits {key}={value}");
        _writesInFlight++;
        try
        {
            var revision = await Submit(handle, key, value, random);
            Record(node, "wrote", (long)((key * 10_000) + value));
            if (_nodes[node] == network)
                onEnded(new WriteOutcome(revision.Value, MayBeResent(before, StatusOf(node))));
        }
        catch (CollectionOfflineException e)
        {
            if (e.Outcome == OfflineOutcome.Unknown)
                onEnded(new WriteOutcome(null, MayBeResent: true));
        }
        catch (MosaikException) when (_nodes[node] != network)
        {
            // The node has crashed. The oracle sees in the logs whether the write was committed.
        }
        finally
        {
            _writesInFlight--;
        }
    }

    private static ValueTask<Revision> Submit(CollectionReader handle, ulong key, ulong value, SimulationRandom random) => (handle, value) switch
    {
        (Map<ulong, ulong> map, CausalModel.Absent) => map.RemoveAsync(key),
        (Map<ulong, ulong> map, _) => map.SetAsync(key, value),
        (Set<ulong> set, CausalModel.Absent) => set.RemoveAsync(key),
        (Set<ulong> set, _) => set.AddAsync(key),
        (PriorityQueue<ulong, ulong, ulong> queue, CausalModel.Absent) => queue.RemoveAsync(key),
        (PriorityQueue<ulong, ulong, ulong> queue, _) => queue.SetAsync((ulong)random.NextBelow(2), key, value),
        (Register<ulong> register, CausalModel.Absent) => register.ClearAsync(),
        (Register<ulong> register, _) => register.WriteAsync(value),
        (Once<ulong> once, _) => once.WriteAsync(value),
        _ => ((Vec<ulong>)handle).PushBackAsync(key),
    };

    private static bool MayBeResent(GroupStatus before, GroupStatus after) =>
        before.IsOnline ? after.Core.Term != before.Core.Term : after.OnlineTransitionCount > before.OnlineTransitionCount + 1;

    private GroupStatus StatusOf(int node) => _handles[node].SharedInstance.Group.When.Status.Current; // callers pass running nodes

    private bool IsLedByRust(int node) => _plan.Rust.Any(i => _nodes[i] is { } rust && rust.Local.Id == StatusOf(node).Leader);

    private bool IsMerging(int node) => _nodes[node] is not null && _handles[node].SharedInstance.Merger.IsMerging;

    private bool AreEqual()
    {
        var first = _handles[Running[0]];
        if (!Running.All(i => _handles[i].When.Online().IsMet && !IsMerging(i) && _handles[i].Revision == first.Revision))
            return false;
        var observation = new Observation("", first.State, _plan.Subject.Capture(first));
        return Running.All(i => observation.IsSame(_handles[i].State) && StatusOf(i).Leader == StatusOf(Running[0]).Leader);
    }

    private void CheckFinal()
    {
        var items = _plan.Decode(_handles[Running[0]].State.Items);
        if (_valueOfLargerSide is { } value && !items.Contains(new(ConflictKey, value)))
            Fail("larger-side", "the conflicting key does not have the value of the larger side");
        if (_mustReport.Count > 0)
            Fail("told", $"n{_mustReport.Min} has not reported the conflict that it lost");
        if (_mustLog.Count > 0)
            Fail("told", $"n{_mustLog.Min} has not logged that entries were rolled back");
        _oracle.CheckFinal(items);
    }

    private async Task StopAsync(int node)
    {
        var network = _nodes[node]!; // callers pass running nodes
        _nodes[node] = null;
        await ExpectAsync(network.DisposeAsync().AsTask(), 15, "RE-4", $"n{node} stops");
    }
}
