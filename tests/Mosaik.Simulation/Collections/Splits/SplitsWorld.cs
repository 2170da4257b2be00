using System.Net;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Primitives;
using Mosaik.Simulation.Collections.Kinds;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>
/// One run: everybody writes all the time, while the network is divided into two or three parts and healed, up to three times. Members
/// come back late, die in the middle of a merge, or have begun alone. In the end all are equal and have every uncontested write.
/// </summary>
/// <remarks>Where one split is all that happens, its parts also contest a key: the larger one's value stays, and the others are told.</remarks>
internal sealed class SplitsWorld : NodeWorld
{
    private const int KeysPerWriter = 4;
    private const int QuietShare = 4;
    private const int LongestBurst = 4;
    private const ulong ContestedKey = ulong.MaxValue;
    private const int Fetched = 5001;
    private const int TakenBack = 4038;
    private const double ConvergenceSeconds = 90;

    private static readonly TimeSpan FirstSplit = TimeSpan.FromSeconds(12);
    private static readonly TimeSpan BusyTime = TimeSpan.FromMilliseconds(700);

    private readonly SplitsPlan _plan;
    private readonly SplitsLedger _ledger;
    private readonly SplitsExcuses _excuses;
    private readonly Network?[] _nodes;
    private readonly CollectionReader[] _handles;
    private readonly Signal[] _fetched;
    private readonly SortedSet<int> _told = [];
    private readonly List<Task> _meetings = [];
    private TimeSpan _busyUntil;
    private ulong _values;
    private readonly SortedSet<int> _losers = [];
    private readonly SortedSet<int> _noticed = [];
    private bool _isOver;
    private int _held = -1;
    private int _writing;

    public SplitsWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        _plan = new SplitsPlan(RandomOf("plan"));
        _ledger = new SplitsLedger(this);
        _excuses = new SplitsExcuses(_plan, FirstSplit);
        (_nodes, _handles) = (new Network?[_plan.Nodes], new CollectionReader[_plan.Nodes]);
        _fetched = [.. _nodes.Select(_ => new Signal(Scheduler, Time))];
        Transports.Links.Default = Links(_plan.MaxLatency, 0);
    }

    private int[] Running => [.. Enumerable.Range(0, _plan.Nodes).Where(i => _nodes[i] is not null)];

    private bool HasOneValue => _plan.Subject is ValueSubject or OnceSubject;

    public override void OnEvent(string node, int id)
    {
        var index = node[1] - '0';
        if (id == TakenBack)
            _noticed.Add(index);
        if (id != Fetched)
            return;
        _fetched[index].Set();
        if (Now > FirstSplit && _plan.Plain.Count > 0)
            _excuses.OnFetched(index, IsLedByPlain(index));
    }

    protected override string Describe() => string.Join("; ", Running.Select(i =>
        $"n{i} {(_handles[i].When.Online().IsMet ? "online" : "offline")} revision {_handles[i].Revision}{(IsMerging(i) ? " merging" : "")}"));

    protected override async Task RunAsync()
    {
        Log(_plan.ToString());
        Divide([.. Enumerable.Range(0, _plan.Nodes).Select(i => i == _plan.Newcomer ? 1 : 0)]);
        for (var i = 0; i < _plan.Nodes; i++)
        {
            _nodes[i] = await StartNodeAsync(
                $"n{i}", new NetworkOptions { SecretKey = SecretKey.FromText($"node {i}"), BindAddresses = [new IPEndPoint(HostOf(i), 4433)] }, []);
            _handles[i] = _plan.Subject.Open(_nodes[i]!.Collections, _plan.OptionsOf(i), i != _plan.Reader); // just started
        }

        Meet();
        var owner = _plan.Newcomer >= 0 ? _plan.Newcomer : 0;
        Task[] writers = [.. Running.Where(i => HasOneValue ? i == owner : i != _plan.Reader).Select(i => Spawn($"n{i} writes", () => WriteAsync(i)))];
        await PassAsync(FirstSplit);
        _excuses.WasLedByPlain = IsLedByPlain(0);
        ulong? survivor = null;
        foreach (var split in _plan.Splits)
            survivor = await SplitAsync(split);
        _isOver = true;
        await Task.WhenAll(writers);

        var since = TimeSpan.MaxValue;
        await UntilAsync(
            () => (since = !AreEqual() ? TimeSpan.MaxValue : since == TimeSpan.MaxValue ? Now : since) < Now - TimeSpan.FromSeconds(2),
            ConvergenceSeconds, "convergence", "all members are online, have merged and show the same", TimeSpan.FromMilliseconds(250));
        Judge(survivor);

        IsStopping = true;
        await ExpectAsync(Task.WhenAll(_meetings), 20, "RE-4", "the last sync has ended");
        foreach (var i in Running)
            await StopAsync(i);
        await CheckNothingIsLeftAsync();
    }

    private static IPAddress HostOf(int node) => new([10, 3, 0, (byte)(node + 1)]);

    /// <returns>The value of the larger part, if a key is contested.</returns>
    private async Task<ulong?> SplitAsync(Split split)
    {
        Faults.Count(FaultKind.Partition);
        Divide(split.Parts);
        await PassAsync(split.Duration);
        var survivor = await ContestAsync(split);

        // Against Rust members alone only a part's leader knows what to merge: a write of another member could come before that.
        _isOver = _plan.HasPlainPart;
        while (_isOver && _writing != 0)
            await DelayAsync(TimeSpan.FromMilliseconds(100));
        var dies = split == _plan.Splits[0] && _plan.Victim >= 0 && await HasMateAsync(_plan.Victim, split);
        Divide([.. split.Parts.Select((_, i) => i == split.Late ? 1 : 0)]);
        if (_plan.Newcomer >= 0)
            Meet();
        if (dies)
        {
            // When its part has begun to merge, or else when the others have.
            for (var end = Now + TimeSpan.FromSeconds(8); Now < end && !IsMerging(_plan.Victim);)
                await DelayAsync(TimeSpan.FromMilliseconds(5));
            await DelayAsync(_plan.MaxLatency * RandomOf("death").NextBelow(5));
            Faults.Count(FaultKind.Crash);
            Record(_plan.Victim, "crashes");
            Transports.Crash(HostOf(_plan.Victim));
            await StopAsync(_plan.Victim);
        }

        if (split.Late >= 0)
        {
            await PassAsync(split.Delay);
            Divide(new int[_plan.Nodes]);
            if (_plan.Newcomer >= 0)
                Meet();
        }

        await PassAsync(split.Rest);
        return survivor;
    }

    /// <summary>Waits for the next change of the network, around which writers are busy.</summary>
    private async Task PassAsync(TimeSpan time)
    {
        var last = time < BusyTime ? time : BusyTime;
        await DelayAsync(time - last);
        _busyUntil = Now + last + BusyTime;
        await DelayAsync(last);
    }

    /// <summary>Everybody is told of the next one. Members that have met find each other again by themselves.</summary>
    private void Meet() => _meetings.Add(Spawn("meeting", () => MeetAsync(_plan.Nodes, i => _nodes[i])));

    private void Divide(int[] parts)
    {
        Record(0, "parts", parts.Aggregate(1L, static (number, part) => (number * 10) + part));
        for (var from = 0; from < parts.Length; from++)
        {
            for (var to = 0; to < parts.Length; to++)
            {
                if (parts[from] == parts[to])
                    Transports.Links.Unblock(HostOf(from), HostOf(to));
                else
                    Transports.Links.Block(HostOf(from), HostOf(to));
            }
        }
    }

    /// <summary>Stops the writer of a node, if another member of its part has all that it has.</summary>
    private async Task<bool> HasMateAsync(int node, Split split)
    {
        _held = node;
        while ((_writing & (1 << node)) != 0)
            await DelayAsync(TimeSpan.FromMilliseconds(100));
        var revision = _handles[node].Revision;
        await DelayAsync(TimeSpan.FromSeconds(1));
        var hasMate = Running.Any(i => i != node && split.Parts[i] == split.Parts[node] && _handles[i].Revision >= revision
            && _handles[i].When.Online().IsMet);
        _held = hasMate ? node : -1;
        return hasMate;
    }

    private async Task<ulong?> ContestAsync(Split split)
    {
        var parts = Running.GroupBy(i => split.Parts[i]).OrderByDescending(static p => p.Count()).ToArray();
        if (_plan is not { Subject: MapSubject, Splits.Count: 1, Victim: < 0, Plain.Count: 0 } || split.Late >= 0 || parts.Length != 2
            || parts[0].Count() == parts[1].Count() || Running.Any(i => !_handles[i].When.Online().IsMet))
            return null;
        foreach (var part in parts)
            await ((Map<ulong, ulong>)_handles[part.First(i => i != _plan.Reader)]).SetAsync(ContestedKey, (ulong)part.Key);
        await DelayAsync(TimeSpan.FromSeconds(1));
        foreach (var node in parts[1])
        {
            _told.Add(node);
            _losers.Add(node);
            _ = Spawn($"n{node} is told", async () =>
            {
                await foreach (var divergence in ((MapReader<ulong, ulong>)_handles[node]).DivergencesAsync())
                {
                    if (divergence.Contested.Contains(new EntryChange<ulong, ulong>(ContestedKey, (ulong)parts[1].Key, (ulong)parts[0].Key)))
                        _told.Remove(node);
                }
            });
        }

        return (ulong)parts[0].Key;
    }

    private async Task WriteAsync(int node)
    {
        var (random, handle, burst) = (RandomOf($"writer/{node}"), _handles[node], 0);

        // What is written once is written while the network is divided.
        await DelayAsync(TimeSpan.FromSeconds(handle is Once<ulong> ? 20 : 6));
        for (var slot = 0; !_isOver && _nodes[node] is not null;)
        {
            // Writes are what a seed costs: most are made where they can cross something, in the moments of a split and of a merge.
            slot = burst > 0 && random.NextBelow(2) == 0 ? slot : random.NextBelow(KeysPerWriter);
            var isDue = burst > 0 || Now < _busyUntil || _plan.OutgrowsTheLog || random.NextBelow(QuietShare) == 0;
            if (isDue && _held != node && await WriteAsync(node, slot, handle, random) && handle is Once<ulong>)
                return;
            var pause = (burst > 0 ? _plan.MaxLatency * 2 : _plan.Pause) * random.NextDouble();
            burst = await _fetched[node].WaitAsync(pause) ? random.NextBelow(LongestBurst + 1) : Math.Max(0, burst - 1);
        }
    }

    /// <returns>Whether it may have been carried out.</returns>
    private async Task<bool> WriteAsync(int node, int slot, CollectionReader handle, SimulationRandom random)
    {
        var isRemoval = handle is not (Vec<ulong> or Once<ulong>) && random.NextBelow(3) == 0;
        var key = handle is Vec<ulong> ? ++_values : HasOneValue ? 0 : (ulong)((node * 100) + slot);
        if (handle is not Vec<ulong> && _plan.Plain.Count == 0)
            _ledger.Read(key, ItemsOf(handle));
        ulong? value = isRemoval ? null : handle is Set<ulong> or Vec<ulong> ? 0 : ++_values;

        var (before, beganAt) = (StatusOf(node), Now);
        _writing |= 1 << node;
        try
        {
            await Submit(handle, key, value, random);
            if (handle is not Vec<ulong> && (MayBeRepeated(before, StatusOf(node)) || _excuses.MayHaveReachedPlain(beganAt, Now)))
                _ledger.MayBeElsewhere(key, value);
            Record(node, value is null ? "removed" : "wrote", (long)((key * 10_000) + (value ?? 0)));
            _ledger.Done(node, key, value);
            return true;
        }
        catch (CollectionOfflineException e)
        {
            if (e.Outcome == OfflineOutcome.Unknown)
                _ledger.MayBeElsewhere(key, value);
            return e.Outcome == OfflineOutcome.Unknown;
        }
        finally
        {
            _writing &= ~(1 << node);
        }
    }

    private static ValueTask<Revision> Submit(CollectionReader handle, ulong key, ulong? value, SimulationRandom random) => (handle, value) switch
    {
        (Map<ulong, ulong> map, { } set) => map.SetAsync(key, set),
        (Map<ulong, ulong> map, null) => map.RemoveAsync(key),
        (Set<ulong> set, not null) => set.AddAsync(key),
        (Set<ulong> set, null) => set.RemoveAsync(key),
        (PriorityQueue<ulong, ulong, ulong> queue, { } set) => queue.SetAsync((ulong)random.NextBelow(2), key, set),
        (PriorityQueue<ulong, ulong, ulong> queue, null) => queue.RemoveAsync(key),
        (Register<ulong> register, { } set) => register.WriteAsync(set),
        (Register<ulong> register, null) => register.ClearAsync(),
        (Once<ulong> once, { } set) => once.WriteAsync(set),
        _ => ((Vec<ulong>)handle).PushBackAsync(key),
    };

    /// <summary>Whether a write can have gone to two leaders.</summary>
    private static bool MayBeRepeated(GroupStatus before, GroupStatus after) =>
        before.IsOnline ? after.Core.Term != before.Core.Term : after.Arrivals > before.Arrivals + 1;

    private GroupStatus StatusOf(int node) => _nodes[node]!.Collections.StatusOf(_handles[node].GroupId); // none stops while it writes

    private bool IsLedByPlain(int node) => _plan.Plain.Any(i => _nodes[i] is { } plain && plain.Local.Id == StatusOf(node).Leader);

    private bool IsMerging(int node) => _nodes[node]?.Collections.IsMerging(_handles[node].GroupId) == true;

    private IEnumerable<Item> ItemsOf(CollectionReader handle) =>
        _plan.Subject.See(handle)().Items.Where(static i => i.Key != ContestedKey).Select(i => HasOneValue ? new Item(0, i.Key) : i);

    private bool AreEqual()
    {
        var first = _handles[Running[0]];
        var sight = new Sight("", first.State, _plan.Subject.See(first));
        return Running.All(i => _handles[i].When.Online().IsMet && !IsMerging(i) && _handles[i].Revision == first.Revision
            && sight.IsSame(_handles[i].State));
    }

    private void Judge(ulong? survivor)
    {
        var content = _plan.Subject.See(_handles[Running[0]])();
        if (survivor is not null && content.Find(ContestedKey)?.Value != survivor)
            Fail("larger-part", $"the contested key has the value of part {content.Find(ContestedKey)?.Value}, not of part {survivor}");
        if (_told.Count > 0)
            Fail("told", $"n{_told.Min} had the other value of the contested key, and was not told");
        if (!_losers.IsSubsetOf(_noticed))
            Fail("told", $"n{_losers.Except(_noticed).First()} has not logged that entries were taken back");
        Record(0, "acknowledged", _ledger.Acknowledged);
        if (_excuses.MayBringRemoved)
            _ledger.MayComeBack(FirstSplit, FirstSplit + _plan.Splits[0].Duration + BusyTime);
        var items = ItemsOf(_handles[Running[0]]);
        _ledger.Judge(_excuses.MayAppendTwice ? items.Distinct() : items, (writer, isRemoved) => _excuses.KeptUntil(writer, isRemoved) ?? Now);
    }

    private async Task StopAsync(int node)
    {
        var network = _nodes[node]!; // it runs
        _nodes[node] = null;
        await ExpectAsync(network.DisposeAsync().AsTask(), 15, "RE-4", $"n{node} stops");
    }
}
