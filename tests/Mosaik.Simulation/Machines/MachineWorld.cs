using Mosaik.Collections;
using Mosaik.DistributedLock;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Simulation.Disks;
using Mosaik.Simulation.Groups;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;

namespace Mosaik.Simulation.Machines;

/// <summary>
/// One run: two to five processes share a machine directory, and write to a list, a table and a state machine that cannot be reset. They are
/// killed, paused and restarted, they exit, and the machine loses power.
/// </summary>
internal sealed class MachineWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const string Kept = "every acknowledged write is kept, once and in order", Resumes = "writes resume after a takeover";
    private const int Faulty = 14;

    // Small limits make paused processes fall behind the directory's snapshot.
    private static readonly JournalLimits Limits = new()
    {
        Segments = new(8 * JournalBlock.Size, 32 * JournalBlock.Size),
        SnapshotAfterBytes = 24 * JournalBlock.Size,
    };

    private readonly List<Process> _running = [];
    private readonly HashSet<string> _killed = new(StringComparer.Ordinal);
    private readonly HashSet<long> _acknowledgedItems = [], _acknowledgedRows = [], _acknowledgedCommands = [];
    private readonly List<long> _items = [], _commands = []; // the longest sequences that any process has seen
    private readonly Dictionary<ulong, string> _leaders = [];
    private long _lastValue, _lastFencingToken;
    private int _startCount;

    private RandomSource Script => field ??= RandomOf("script");

    private FakeMachine Machine => field ??= new(RandomOf("disk"));

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!_killed.Contains(node))
            base.OnError(node, message, exception);
    }

    protected override string Describe() => string.Join("; ", _running.Select(static process =>
        $"{process.Name} has {process.Disk.LockCount} locks and is {string.Join(", ", process.Network.CheckReadiness())}"));

    protected override async Task RunAsync()
    {
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(2), 0);
        var count = Script.Pick(2, 3, 5);
        await StartAsync(count);
        for (var i = 0; i < Faulty && Violation is null; i++)
        {
            await DelayAsync(TimeSpan.FromMilliseconds(Script.NextBelow(1500)));
            var victim = Script.OneIn(3) ? Script.Pick(_running) : _running.MaxBy(static process => process.Disk.LockCount)!; // one is running
            await InjectFaultAsync(victim);
            await StartAsync(count - _running.Count);
        }

        await CheckTakeoverAsync();
        IsStopping = true;
        await CheckDataAsync();
        _running.ToList().ForEach(Kill);
        Machine.Disk.LosePower();
        await StartAsync(1);
        await CheckDataAsync();
        await ExitAsync(_running[0]);
    }

    private async Task InjectFaultAsync(Process victim)
    {
        switch (Script.NextBelow(6))
        {
            case 0:
                Faults.Count(FaultKind.Leave);
                await ExitAsync(victim);
                break;
            case 1 or 2:
                Faults.Count(FaultKind.Pause);
                victim.Processor.Pause();
                await DelayAsync(TimeSpan.FromSeconds(Script.Pick(0.3, 2, 8)));
                if (Script.OneIn(2)) // the paused process may be the next holder, far behind the directory
                    _running.FindAll(process => process != victim).ForEach(Kill);
                victim.Processor.Resume();
                await DelayAsync(TimeSpan.FromMilliseconds(Script.NextBelow(400)));
                break;
            case 3:
                Faults.Count(FaultKind.PowerCut);
                _running.ToList().ForEach(Kill);
                Machine.Disk.LosePower();
                break;
            default:
                Kill(victim);
                await DelayAsync(TimeSpan.FromMilliseconds(Script.NextBelow(400)));
                break;
        }
    }

    private async Task CheckTakeoverAsync()
    {
        foreach (var process in _running)
            await ExpectAsync(process.List.When.Online().WaitAsync().AsTask(), 10, Resumes, "the list is online");
        await DelayAsync(TimeSpan.FromSeconds(2));
        var holder = _running.Single(static process => process.List.SharedInstance.Group.IsLeader);
        Kill(holder);
        var counts = _running.ConvertAll(static process => process.WriteCount + 1);
        await UntilAsync(() => _running.Index().All(process => process.Item.WriteCount > counts[process.Index]), 1, Resumes, "each process writes twice");
    }

    private async Task CheckDataAsync()
    {
        await DelayAsync(TimeSpan.FromSeconds(5));
        foreach (var process in _running)
        {
            await ExpectAsync(process.List.PushBackAsync(++_lastValue).AsTask(), 5, Resumes, "a write to the list");
            await ExpectAsync(process.Group.ExecuteAsync(++_lastValue).AsTask(), 5, Resumes, "a command");
            Check(_acknowledgedItems.IsSubsetOf(process.List) && process.List.Distinct().Count() == process.List.Count, Kept, $"the list of {process.Name}");
            Check(_acknowledgedCommands.IsSubsetOf(process.Journal.Values), Kept, $"the state machine of {process.Name}");
            Check(process.Journal.Values.Distinct().Count() == process.Journal.Values.Count, Kept, $"{process.Name} has applied a command twice");
            await process.Table.SetAsync(0, 0);
            Check(_acknowledgedRows.All(key => process.Table.TryGetValue(key, out _)), Kept, $"the table of {process.Name}");
            Observe(process);
        }

        Check(_acknowledgedItems.Count > 20 && _acknowledgedCommands.Count > 20 && _acknowledgedRows.Count > 20, Resumes, "too few writes were acknowledged");
    }

    // Local reads never go back, all processes agree on the order, and no two processes lead in one term.
    private void Observe(Process process)
    {
        if (process.HasBeenOnline)
        {
            Check(process.List.Count >= process.SeenCount, "local reads never go back", $"{process.Name} has seen {process.SeenCount} items");
            CheckPrefix(process.List.Skip(process.SeenCount), process.SeenCount, _items, process);
            process.SeenCount = process.List.Count;
        }

        CheckPrefix(process.Journal.Values, 0, _commands, process);
        if (process.Group.When.Status.Current is { IsLeader: true, Core.Term.Value: var term } && !_leaders.TryAdd(term, process.Name))
            Check(_leaders[term] == process.Name, "a term has one leader", $"{_leaders[term]} and {process.Name} have led term {term}");
    }

    private void CheckPrefix(IEnumerable<long> values, int offset, List<long> longest, Process process)
    {
        foreach (var value in values)
        {
            if (offset == longest.Count)
                longest.Add(value);
            if (longest[offset++] != value)
                Fail(Kept, $"{process.Name} has {value} at position {offset}, where another process had {longest[offset - 1]}");
        }
    }

    private async Task StartAsync(int count)
    {
        for (var i = 0; i < count; i++)
        {
            var (name, processor, disk) = (NameOf(_startCount++), new NodeProcessor(Scheduler, Scheduler.CreateClock()), Machine.StartProcess());
            var network = await StartNodeAsync(name, new NetworkOptions
            {
                Name = name,
                Scheduler = processor,
                TimeProvider = processor.Clock,
                Disk = new() { MachineRoot = disk.Root, Limits = Limits, Latency = () => Task.Delay(TimeSpan.FromMilliseconds(1 + Script.NextBelow(3)), processor.Clock) },
            }, []);
            foreach (var peer in _running.ToList()) // as the rendezvous directory does
                await SyncAsync(network, peer.Network);
            var process = new Process(name, network, processor, disk);
            _running.Add(process);
            Record(_startCount - 1, "starts");
            Repeat(process, async value =>
            {
                await process.List.PushBackAsync(value);
                (process.HasBeenOnline, process.WriteCount) = (true, process.WriteCount + 1);
            }, _acknowledgedItems);
            Repeat(process, async value => await process.Group.ExecuteAsync(value), _acknowledgedCommands);
            Repeat(process, async value => await process.Table.SetAsync(value, value), _acknowledgedRows);
            Repeat(process, _ => TakeLockAsync(process), []);
        }
    }

    private async Task TakeLockAsync(Process process)
    {
        var lastToken = _lastFencingToken;
        await using var handle = (MosaikLockHandle?)await process.Locks.CreateLock("lock").TryAcquireAsync();
        Check(handle is null || (long)handle.FencingToken > lastToken, "fencing tokens increase", $"{handle?.FencingToken} follows {lastToken}");
        _lastFencingToken = Math.Max(_lastFencingToken, (long)(handle?.FencingToken ?? 0));
        await DelayAsync(TimeSpan.FromMilliseconds(300));
    }

    private void Repeat(Process process, Func<long, Task> write, HashSet<long> acknowledged) => _ = Spawn($"a writer of {process.Name}", async () =>
    {
        while (!IsStopping && _running.Contains(process))
        {
            var value = ++_lastValue;
            try
            {
                await write(value);
                if (_killed.Contains(process.Name))
                    return;
                acknowledged.Add(value);
                Record(0, "is acknowledged", value);
                Observe(process);
            }
            catch (Exception error) when (error is MosaikException or TimeoutException || !_running.Contains(process))
            {
                Log($"{process.Name} could not write {value}: {error.Message}");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(20 + Script.NextBelow(100)), process.Processor.Clock);
        }
    });

    private void Kill(Process process)
    {
        Faults.Count(FaultKind.Crash);
        Log($"{process.Name} is killed");
        _running.Remove(process);
        _killed.Add(process.Name);
        process.Disk.Kill();
        ((InMemoryTransport)process.Network.Local.Endpoint).IsKilled = true;
        Transports.Crash(process.Network.Local.Endpoint.LocalAddresses[0].Address);
        process.Network.Abort();
    }

    private async Task ExitAsync(Process process)
    {
        Log($"{process.Name} exits");
        _running.Remove(process);
        await ExpectAsync(process.Network.DisposeAsync().AsTask(), 5, "an exit does not hang", $"{process.Name} exits");
        await UntilAsync(() => process.Disk.LockCount == 0, 0.1, "an exit does not hang", $"{process.Name} releases its locks");
    }

    private void Check(bool holds, string invariant, string detail)
    {
        if (!holds)
            Fail(invariant, detail);
    }

    /// <summary>The world <c>machine</c>.</summary>
    internal sealed class Kind : IWorld
    {
        public string Name => "machine";

        public int Plan => 1;

        public string Summary => "2 to 5 processes that share a machine directory, with kills, pauses, exits and power losses";

        public int SeedsAmongAll(int seeds) => (seeds + 49) / 50;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new MachineWorld(seed, options);
            return world.Run(seed);
        }
    }

    private sealed class Process(string name, Network network, NodeProcessor processor, FakeMachine.FakeProcess disk, Ledger journal)
    {
        public Process(string name, Network network, NodeProcessor processor, FakeMachine.FakeProcess disk)
            : this(name, network, processor, disk, new Ledger())
        {
        }

        public string Name => name;

        public Network Network { get; } = network;

        public NodeProcessor Processor => processor;

        public FakeMachine.FakeProcess Disk => disk;

        public Ledger Journal { get; } = journal;

        public Vec<long> List { get; } = network.Collections.Vec<long>("list");

        public Table<long, long> Table { get; } = network.Collections.Table<long, long>("table");

        public Group<long, Unit, Unit> Group { get; } = network.Groups.Join(GroupKey.FromSecret("a secret that only the journal has"), journal);

        public MosaikLockProvider Locks { get; } = new(network);

        public bool HasBeenOnline { get; set; }

        public int SeenCount { get; set; }

        public int WriteCount { get; set; }
    }

    private sealed class Ledger : IStateMachine<long, Unit, Unit>
    {
        public List<long> Values { get; } = [];

        public UniqueId Signature => UniqueId.From("ledger");

        public void Apply(long command, in ApplyContext context) => Values.Add(command);

        public Unit Query(Unit query) => query;
    }
}
