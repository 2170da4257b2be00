using System.Globalization;
using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Discovery;

/// <summary>
/// One simulation run of complete nodes on the in-memory transport. The catalogs must converge after startup and again after a fault phase.
/// Then one node changes, one leaves and one joins, and each update must reach all nodes.
/// </summary>
internal sealed partial class DiscoveryWorld : IDisposable
{
    private const int MaxObservedNodes = 128;
    private static readonly TimeSpan Limit = TimeSpan.FromHours(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly RunOptions _options;
    private readonly DiscoveryPlan _plan;
    private readonly SimulationRandom _random;
    private readonly InMemoryTransportNetwork _transports;
    private readonly WorldMeters _meters = new();
    private readonly DiscoveryOracle _facts;
    private readonly NetworkId _network;
    private readonly List<Task> _tasks = [];
    private readonly List<SimulatedNode> _nodes = [];
    private (SimulatedNode Node, SimulatedNode Subject)? _lastMismatch;

    public DiscoveryWorld(ulong seed, int? nodes, bool isMixed, RunOptions options)
    {
        _options = options;
        _random = new SimulationRandom(seed);
        _plan = new DiscoveryPlan(_random.Stream("plan"), nodes, isMixed);
        Scheduler = new SimulationScheduler();
        Log = new EventLog(Scheduler, options);
        _network = NetworkId.From($"world {seed}");
        _transports = new InMemoryTransportNetwork(Scheduler.TimeProvider, _random.Stream("net"));
        _transports.Links.Default = _plan.CleanLink;
        _facts = new DiscoveryOracle(Scheduler, _network, _plan);
        var keys = _random.Stream("keys");
        for (var i = 0; i < _plan.NodeCount + DiscoveryPlan.MaxJoins; i++)
        {
            (var rate, var offset) = _plan.Clocks[i];
            var node = new SimulatedNode(i, SecretKey.Random(keys), Scheduler.CreateClock(rate, offset));
            _nodes.Add(node);
            _facts.Add(node);
        }
    }

    public SimulationScheduler Scheduler { get; }

    public EventLog Log { get; }

    /// <summary>Human-readable measurements.</summary>
    public List<string> Notes { get; } = [];

    private IEnumerable<SimulatedNode> Live => _nodes.Where(static node => node.ShouldRun);

    /// <summary>Runs the scenario. A run that stops early, at the requested step, skips the final checks.</summary>
    public void Run()
    {
        var scenario = Scheduler.Start(ScenarioAsync);
        Scheduler.RunUntil(() => IsOver(scenario), Limit, "the end of the scenario");
        if (_facts.Violation is { } violation)
            throw violation;
        if (!scenario.IsCompleted)
            return;
        scenario.GetAwaiter().GetResult();
        if (_transports.OpenConnections != 0)
            _facts.Fail("RE-1", $"{_transports.OpenConnections} ends of connections are left");
        _transports.Dispose();
        if (Scheduler.PendingTimers != 0)
            _facts.Fail("RE-1", $"{Scheduler.PendingTimers} timers are left");
        if (_facts.Violation is { } late)
            throw late;
    }

    private bool IsOver(Task scenario)
    {
        WatchTraffic();
        return scenario.IsCompleted || Scheduler.Steps >= (_options.Until ?? long.MaxValue) || _facts.Violation is not null;
    }

    public void Dispose()
    {
        _transports.Dispose();
        _meters.Dispose();
    }

    private async Task ScenarioAsync()
    {
        if (Log.IsLogging)
            Log.Line(_plan.ToString());
        await StartAllAsync().ConfigureAwait(false);
        var took = await ConvergeAsync("D1", _plan.StartBound).ConfigureAwait(false);
        Notes.Add(string.Create(
            CultureInfo.InvariantCulture, $"all know all after {took.TotalSeconds:f2} s (bound {_plan.StartBound.TotalSeconds} s)"));
        NoteTraffic("starting");
        _quietSince = Scheduler.Now;
        var watching = _plan.HasFaults ? Scheduler.Start(WatchAsync) : Task.CompletedTask; // too expensive for large networks
        await MeasureQuietAsync("quiet").ConfigureAwait(false);
        if (_plan.Faults.Count > 0)
        {
            _quietSince = null;
            await InjectFaultsAsync().ConfigureAwait(false);
            (_quietSince, _hadFaults) = (Scheduler.Now, true);
            took = await ConvergeAsync("DI-1", RecoveryBound).ConfigureAwait(false);
            Notes.Add(string.Create(CultureInfo.InvariantCulture, $"all know all {took.TotalSeconds:f2} s after the last fault"));
            await DelayAsync(SettleTime).ConfigureAwait(false);
            await CheckStoppedNodesExpireAsync().ConfigureAwait(false);
            CheckFresh();
            if (!_plan.IsMixed)
                await CheckViewsAsync().ConfigureAwait(false);
            await ConvergeAsync("DI-1", TimeSpan.FromSeconds(1)).ConfigureAwait(false);
            NoteTraffic("recovering");
            await MeasureQuietAsync("quiet again").ConfigureAwait(false);
            if (!_plan.IsMixed)
                CheckTree();
        }
        await ChangeOneAsync().ConfigureAwait(false);
        await StopOneAsync().ConfigureAwait(false);
        await JoinOneAsync().ConfigureAwait(false);
        CheckEvents();
        _facts.CheckJitter();
        _isOver = true;
        await watching.ConfigureAwait(false);
        if (_plan.HasFaults)
            Notes.Add($"{_oneSided} one-sided neighbors");
        foreach (var node in Live.ToList())
        {
            if (_plan.HasFaults)
                Stop(node);
            else
                Kill(node); // graceful departures of this many nodes would cost as much as the startup
        }
        await Task.WhenAll(_tasks).ConfigureAwait(false);
    }

    private async Task StartAllAsync()
    {
        for (var i = 0; i < _plan.NodeCount; i++)
        {
            var node = _nodes[i];
            node.ShouldRun = true;
            var at = _plan.StartAt[i];
            _tasks.Add(Scheduler.Start(async () =>
            {
                await DelayAsync(at).ConfigureAwait(false);
                await StartAsync(node).ConfigureAwait(false);
            }));
        }
        await DelayAsync(_plan.StartAt.Take(_plan.NodeCount).Max()).ConfigureAwait(false);
    }

    private async Task StartAsync(SimulatedNode node)
    {
        node.ShouldRun = true;
        var run = ++node.Runs;
        try
        {
            await node.WhenFreeAsync().ConfigureAwait(false);
            if (node.ShouldRun && run == node.Runs)
                await StartAsync(node, run).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            _facts.Fail("FAILED", $"n{node.Index} cannot start or stopped by itself: {e}");
        }
    }

    private async Task StartAsync(SimulatedNode node, int run)
    {
        Log.Record(node.Index, "start", (ulong)run);
        _facts.Forget(node); // not earlier: a node that is shutting down still receives departures
        var options = new NetworkOptions
        {
            SecretKey = node.Key,
            BindAddresses = [node.EndPoint],
            Discovery = _plan.DiscoveryOf(node.Index) with
            {
                BootstrapPeers = [.. _plan.BootstrapOf[node.Index].Select(peer => AddressOf(_nodes[peer]))],
                Tags = [Tag.From($"run {run}")],
            },
            TimeProvider = node.Clock,
            Scheduler = Scheduler,
            Random = _random.Stream($"node/{node.Index}/{run}"),
            LoggerFactory = new WorldLog(node.Index, Log, error => _facts.Fail("LOG", error)),
            MeterFactory = _meters,
            TransportFactory = _transports.CreateTransport,
        };
        var process = await ProtocolNode.StartAsync(_network, options).ConfigureAwait(false);
        if (!node.ShouldRun || run != node.Runs)
        {
            process.Abort(); // stopped while it was starting
            await process.DisposeAsync().ConfigureAwait(false);
            return;
        }
        node.Process = process;
        if (_nodes.Count <= MaxObservedNodes)
        {
            node.Observer = new CatalogObserver(node, _facts, _plan, Log);
            _tasks.Add(node.Observer.FollowAsync(process.Discovery.EventsAsync()));
        }
        await process.Completion.ConfigureAwait(false); // fails if it stopped by itself
    }

    /// <summary>Shuts the node down gracefully.</summary>
    private void Stop(SimulatedNode node)
    {
        Log.Record(node.Index, "leave");
        if (node.Process is { } process)
        {
            node.BeginLeaving();
            DisposeProcess(node, process);
        }
        MarkStopped(node);
    }

    /// <summary>Simulates a power failure.</summary>
    private void Kill(SimulatedNode node)
    {
        Log.Record(node.Index, "crash");
        _transports.Crash(node.EndPoint.Address);
        if (node.Process is { } process)
        {
            process.Abort();
            DisposeProcess(node, process);
        }
        MarkStopped(node);
    }

    private void DisposeProcess(SimulatedNode node, Network process)
    {
        var ending = new Completion(Scheduler);
        node.Stopped = ending;
        _tasks.Add(Scheduler.Start(async () =>
        {
            await process.DisposeAsync().ConfigureAwait(false);
            ending.TrySetResult();
        }));
    }

    private void MarkStopped(SimulatedNode node)
    {
        node.Process = null;
        node.Observer = null;
        node.ShouldRun = false;
        node.StoppedAt = Scheduler.Now;
    }

    /// <summary>Waits until all live nodes know exactly all live nodes, in their current run and content.</summary>
    private async Task<TimeSpan> ConvergeAsync(string invariant, TimeSpan bound)
    {
        bound += _plan.MixedNetworkSlack;
        var begin = Scheduler.Now;
        while (FindDifference() is { } difference)
        {
            if (Scheduler.Now - begin >= bound)
            {
                throw new InvariantViolationException(invariant, string.Create(
                    CultureInfo.InvariantCulture, $"not within {bound.TotalSeconds} s: {difference}; {_plan}"));
            }
            await DelayAsync(PollInterval).ConfigureAwait(false);
        }
        return Scheduler.Now - begin;
    }

    private string? FindDifference()
    {
        var live = Live.ToList();
        if (live.Find(static node => node.Process is null) is { } starting)
            return $"n{starting.Index} has not started";
        // The cheap check comes first, because it usually finds a difference.
        foreach (var node in live)
        {
            if (node.State!.SignedEntries.Count < live.Count - 1)
                return $"n{node.Index} knows {node.State.SignedEntries.Count} peers, and {live.Count} nodes live: {Missing(node, live)}";
        }
        // Check the pair that differed last time first. The subjects before it matched then, so they are checked last.
        if (_lastMismatch is { } last && last.Node.ShouldRun && last.Subject.ShouldRun
            && CompareEntry(last.Node, last.Subject, last.Subject.Process!.Discovery.Driver.Local.LastSigned.Entry) is { } still) // all are running
            return still;
        var first = _lastMismatch is { } former ? Math.Max(0, live.IndexOf(former.Subject)) : 0;
        foreach (var subject in live.Skip(first).Concat(live.Take(first)))
        {
            var own = subject.Process!.Discovery.Driver.Local.LastSigned.Entry; // all are running
            foreach (var node in live)
            {
                if (node == subject || CompareEntry(node, subject, own) is not { } difference)
                    continue;
                _lastMismatch = (node, subject);
                return difference;
            }
        }
        return null;
    }

    private static string? CompareEntry(SimulatedNode node, SimulatedNode subject, PeerEntry own)
    {
        if (!node.State!.SignedEntries.TryGetValue(subject.Id, out var known)) // the node is running
            return $"n{node.Index} does not know n{subject.Index}";
        if (known.Version.Start != own.Version.Start)
            return $"n{node.Index} knows another run of n{subject.Index}";
        return known.Entry.ContentEquals(own) ? null : $"n{node.Index} does not know the latest entry of n{subject.Index}";
    }

    private string Missing(SimulatedNode node, List<SimulatedNode> live) => "without "
        + string.Join(' ', live.Where(other => other != node && !node.State!.SignedEntries.ContainsKey(other.Id)).Take(10).Select(static n => $"n{n.Index}"));

    private static EndpointAddress AddressOf(SimulatedNode node) => new(node.Id, new TransportAddress.Ip(node.EndPoint));

    private async Task DelayAsync(TimeSpan duration)
    {
        if (_facts.Violation is { } violation)
            throw violation;
        if (duration > TimeSpan.Zero)
            await Task.Delay(duration, Scheduler.TimeProvider).ConfigureAwait(false);
    }
}
