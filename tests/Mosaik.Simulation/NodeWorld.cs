using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Simulation;

/// <summary>
/// The base of simulations with full nodes: one thread, virtual time, the in-memory transport, an event trace, and the first violation.
/// </summary>
/// <remarks>
/// A world is a scenario that starts nodes, injects faults, and checks the nodes through their public API. A run stops when the scenario
/// completes, at the first violation, or at the step limit.
/// </remarks>
internal abstract class NodeWorld : IDisposable
{
    private const int RecentEvents = 40;
    private static readonly TimeSpan MaxRunTime = TimeSpan.FromHours(1);
    private static readonly TimeSpan IntroductionInterval = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan SyncLimit = TimeSpan.FromSeconds(5);

    private readonly RunOptions _options;
    private readonly SimulationRandom _random;
    private readonly NetworkId _networkId = NetworkId.From("simulation");
    private readonly StateHashOracle _stateHashes;
    private int _nodes;

    protected NodeWorld(ulong seed, RunOptions options)
    {
        _options = options;
        _random = new SimulationRandom(seed);
        _stateHashes = new(this);
        Scheduler.Describe = Describe;
        Transports = new InMemoryTransportNetwork(Scheduler.TimeProvider, _random.Stream("net"));
    }

    public SimulationScheduler Scheduler { get; } = new();

    public InMemoryTransportNetwork Transports { get; }

    public EventTrace Trace { get; } = new();

    public FaultCounters Faults { get; } = new();

    public TimeSpan Now => Scheduler.Now;

    public TimeProvider Time => Scheduler.TimeProvider;

    /// <summary>The first broken invariant.</summary>
    public (string Invariant, string Detail)? Violation { get; private set; }

    /// <summary>Whether the fault phase is over, so that the nodes must converge.</summary>
    public bool IsQuiet { get; protected set; }

    /// <summary>Whether clients must stop.</summary>
    public bool IsStopping { get; protected set; }

    /// <inheritdoc cref="RunOptions.IsSparse"/>
    public bool IsSparse => _options.IsSparse;

    public bool IsLogging => _options.Log is not null;

    /// <summary>Announcements are rare, because their signatures are expensive.</summary>
    protected virtual TimeSpan AnnounceInterval => TimeSpan.FromSeconds(120);

    public static LinkConditions Links(TimeSpan maxLatency, double loss) => new()
    {
        MinLatency = TimeSpan.FromMilliseconds(1),
        MaxLatency = maxLatency,
        Loss = loss,
    };

    public SimulationRandom RandomOf(string name) => _random.Stream(name);

    /// <summary>Runs the scenario.</summary>
    public RunResult Run(ulong seed)
    {
        var isOver = false;
        Violation? violation = null;
        Spawn("the scenario", async () =>
        {
            await RunAsync();
            isOver = true;
        });
        try
        {
            Scheduler.RunUntil(
                () =>
                {
                    _stateHashes.Check(isOver);
                    return isOver || Violation is not null || Scheduler.Steps >= _options.Until;
                },
                MaxRunTime, "the end of the run");
        }
        catch (SimulationException e)
        {
            violation = new Violation("LIVENESS", e.Message, Trace.Recent(RecentEvents));
        }
        if (Violation is { } found)
            violation = new Violation(found.Invariant, found.Detail, Trace.Recent(RecentEvents));
        return new RunResult(seed, Scheduler.Steps, Scheduler.Now, Trace.Hash, Faults, violation);
    }

    /// <summary>Reports a violated invariant. Only the first violation is kept.</summary>
    public void Fail(string invariant, string detail)
    {
        Violation ??= (invariant, detail);
        Log($"VIOLATION {invariant}: {detail}");
    }

    /// <summary>Adds an event to the trace and the log.</summary>
    public void Record(int node, string kind, long argument = 0)
    {
        Trace.Add(Scheduler.Steps, Now, node, kind, (ulong)argument, default);
        if (IsLogging)
            Log($"{NameOf(node)} {kind} {argument}");
    }

    public void Log(string line) => _options.Log?.WriteLine($"{Scheduler.Steps,8} {Now.TotalSeconds,12:f6} {line}");

    /// <summary>Called when a node logs an error. By default, this is a violation.</summary>
    public virtual void OnError(string node, string message, Exception? exception) =>
        Fail("EXCEPTION", $"{node} logs an error: {message} {exception}");

    /// <summary>Called when a node logs an event at level Information or above.</summary>
    public virtual void OnEvent(string node, int id)
    {
        // Ignored by default, because faults cause many events.
    }

    /// <summary>Called when a node logs a warning.</summary>
    public virtual void OnWarning(string node, Func<string> format)
    {
        // Ignored by default, because faults cause many warnings.
    }

    /// <summary>Starts a background task. An unhandled exception is a violation.</summary>
    public Task Spawn(string what, Func<Task> body) => Scheduler.Start(async () =>
    {
        try
        {
            await body();
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            Fail("EXCEPTION", $"{what}: {e}");
        }
    });

    public Task DelayAsync(TimeSpan duration) =>
        duration <= TimeSpan.Zero ? Task.CompletedTask : Task.Delay(duration, Time);

    /// <summary>Awaits a task, and reports a violation if it times out. The task's exceptions propagate.</summary>
    public async Task ExpectAsync(Task task, double seconds, string invariant, string what)
    {
        try
        {
            await task.WaitAsync(TimeSpan.FromSeconds(seconds), Time);
        }
        catch (TimeoutException)
        {
            Fail(invariant, $"not within {seconds} s: {what}. {Describe()}");
        }
    }

    /// <summary>Polls a condition, and reports a violation if it does not become true in time.</summary>
    public async Task UntilAsync(Func<bool> condition, double seconds, string invariant, string what, TimeSpan? interval = null)
    {
        var end = Now + TimeSpan.FromSeconds(seconds);
        while (!condition() && Violation is null)
        {
            if (Now >= end)
                Fail(invariant, $"not within {seconds} s: {what}. {Describe()}");
            await DelayAsync(interval ?? TimeSpan.FromMilliseconds(20));
        }
    }

    /// <summary>Starts a node in this world: clock and scheduler are the world's unless they are set.</summary>
    public async Task<Network> StartNodeAsync(string name, NetworkOptions options, IReadOnlyList<Tag> tags)
    {
        var n = _nodes++;
        var node = await ProtocolNode.StartAsync(_networkId, options with
        {
            Discovery = ConfigureDiscovery(new DiscoveryOptions
            {
                AnnounceInterval = AnnounceInterval,
                AnnounceJitter = 0,
                RttProbe = RttProbe.Never,
                Tags = [.. tags],
                IsObserver = options.Discovery.IsObserver,
            }, options.Discovery),
            Groups = IsSparse ? options.Groups with { MaxMeshSize = 0 } : options.Groups,
            TimeProvider = options.TimeProvider == TimeProvider.System ? Time : options.TimeProvider,
            Scheduler = options.Scheduler == TaskScheduler.Default ? Scheduler : options.Scheduler,
            Random = _random.Stream($"node/{n}"),
            TransportFactory = options.TransportFactory ?? Transports.CreateTransport,
            LoggerFactory = new WorldLogger(this, name),
        });
        _stateHashes.Add(name, node);
        _ = Spawn($"{name} has failed", () => node.Completion);
        return node;
    }

    /// <summary>Synchronizes the catalogs of two nodes, and ignores failures.</summary>
    public async Task SyncAsync(Network? a, Network? b)
    {
        if (a is null || b is null || a == b)
            return;
        try
        {
            await a.SyncWithAsync(b.Local.Address).AsTask().WaitAsync(SyncLimit, Time);
        }
        catch (Exception e) when (e is MosaikException or TimeoutException or OperationCanceledException)
        {
            // A node is partitioned, crashed or leaving. The next round retries.
        }
    }

    public virtual void Dispose() => Transports.Dispose();

    protected abstract Task RunAsync();

    /// <summary>Chooses a node's discovery options. Only a world that examines discovery needs its own.</summary>
    protected virtual DiscoveryOptions ConfigureDiscovery(DiscoveryOptions defaults, DiscoveryOptions requested) => defaults;

    /// <summary>Describes the state of all nodes for a failure message.</summary>
    protected abstract string Describe();

    protected virtual string NameOf(int node) => $"n{node}";

    /// <summary>Periodically introduces each node to the next one. They discover the rest through gossip and group membership.</summary>
    protected async Task IntroducePeriodicallyAsync(int nodes, Func<int, Network?> network)
    {
        while (!IsStopping)
        {
            await IntroduceAllAsync(nodes, network);
            await DelayAsync(IntroductionInterval);
        }
    }

    /// <summary>Introduces each node to the next one, once.</summary>
    protected Task IntroduceAllAsync(int nodes, Func<int, Network?> network) =>
        Task.WhenAll(Enumerable.Range(0, nodes).Select(i => SyncAsync(network(i), network((i + 1) % nodes))));

    /// <summary>Checks that no connections or timers remain after all nodes have stopped (RE-1).</summary>
    protected async Task CheckNothingIsLeftAsync()
    {
        await UntilAsync(() => Transports.OpenConnections == 0, 40, "RE-1", "every connection has ended");

        // In-memory connection attempts time out after 10 s, and connections to a crashed peer after 30 s.
        await DelayAsync(TimeSpan.FromSeconds(40));
        if (Scheduler.PendingTimers > 0)
            Fail("RE-1", $"{Scheduler.PendingTimers} timers are left when all nodes have gone");
    }
}
