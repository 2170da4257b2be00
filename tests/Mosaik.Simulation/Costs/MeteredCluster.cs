using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.FileSystem;
using Mosaik.Quic;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Testing;

namespace Mosaik.Simulation.Costs;

/// <summary>A service with three voters, default limits, real QUIC and data directories, in virtual time. It counts the work of its nodes.</summary>
internal sealed class MeteredCluster : ILoggerFactory, ILogger
{
    private const int Replicas = 3;

    private static readonly TimeSpan DiskLatency = TimeSpan.FromMilliseconds(1);

    private readonly SimulationRandom _random;
    private readonly SimulationScheduler _scheduler = new();
    private readonly InMemoryDatagramNetwork _network;
    private readonly CountingDisk _disks;
    private readonly List<InMemoryHost> _hosts = [];
    private long _fsyncs, _simulatorBytes;
    private int _starts;
    private string? _firstError;

    public MeteredCluster(ulong seed = 1)
    {
        _random = new SimulationRandom(seed);
        _network = new InMemoryDatagramNetwork(_scheduler.TimeProvider, _random.Stream("net"));
        _disks = new CountingDisk("", () => _fsyncs++);

        // Without jitter, callers fall into lockstep, and an unrelated change could select a rhythm with other batch sizes.
        _network.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromMicroseconds(200), MaxLatency = TimeSpan.FromMicroseconds(600) };
    }

    public static IReadOnlyList<string> CounterNames { get; } = ["bytes", "datagrams", "fsyncs", "steps", "tasks", "runs"];

    /// <summary>The number of nodes that evaluate the health every few seconds, as hosted nodes do. That is much of an idle node's work.</summary>
    public int HealthReporters { get; init; } = int.MaxValue;

    /// <summary>The number of nodes that <see cref="Run"/> starts.</summary>
    public int Instances { get; init; } = Replicas;

    /// <summary>Returns the volume of a node. The default volumes discard their data, so their nodes cannot restart.</summary>
    public Func<int, IDisk>? Volumes { get; init; }

    public InMemoryDatagramNetwork Datagrams => _network;

    public IReadOnlyList<InMemoryHost> Hosts => _hosts;

    public List<Network> Nodes { get; } = [];

    public TimeSpan Now => _scheduler.Now;

    public TimeProvider Time => _scheduler.TimeProvider;

    /// <summary>How often transaction functions have run. The workloads increment it.</summary>
    public long FunctionRuns { get; set; }

    public long DiskBytes => _disks.Bytes;

    /// <summary>Returns the totals of all nodes, in the order of <see cref="CounterNames"/>.</summary>
    public long[] ReadCounters() =>
    [
        GC.GetAllocatedBytesForCurrentThread() - _simulatorBytes, _network.Sent, _fsyncs,
        Nodes.SelectMany(static node => node.Groups.Drivers).Sum(static driver => driver.StepCount), _scheduler.Steps, FunctionRuns,
    ];

    /// <summary>Starts the nodes, runs the scenario and stops the nodes. It throws if a node has logged an error.</summary>
    public T Run<T>(NetworkOptions options, Func<Task<T>> scenario) => _scheduler.Run(
        async () =>
        {
            while (Nodes.Count < Instances)
                await StartNodeAsync(Nodes.Count, options);
            var result = await scenario();
            if (_firstError is not null)
                throw new InvalidOperationException($"A node has logged an error: {_firstError}");
            await Task.WhenAll(Nodes.Select(static node => node.DisposeAsync().AsTask()));
            return result;
        },
        TimeSpan.FromHours(25), "the scenario");

    /// <summary>Starts the next node, or restarts a stopped one on its host and volume.</summary>
    public async Task<Network> StartNodeAsync(int number, NetworkOptions options)
    {
        if (number == _hosts.Count)
            _hosts.Add(_network.AddHost());
        var name = $"n{number}";
        var started = await StartOnAsync(_hosts[number], name, options with
        {
            ReportsHealth = number < HealthReporters,
            Disk = new() { Disk = Volumes?.Invoke(number) ?? _disks.OpenDirectory(name), Latency = () => DelayAsync(DiskLatency) },
        });
        if (number == Nodes.Count)
            Nodes.Add(started);
        return Nodes[number] = started;
    }

    /// <summary>Starts a node with a new identity and without a volume, on a new host. The caller stops it.</summary>
    public ValueTask<Network> StartClientAsync() => StartOnAsync(_network.AddHost(), $"client{_starts}", new NetworkOptions { ReportsHealth = false });

    public Task DelayAsync(TimeSpan duration)
    {
        var before = GC.GetAllocatedBytesForCurrentThread();
        var delay = Task.Delay(duration, _scheduler.TimeProvider);
        _simulatorBytes += GC.GetAllocatedBytesForCurrentThread() - before;
        return delay;
    }

    public void Dispose() => _network.Dispose();

    ILogger ILoggerFactory.CreateLogger(string categoryName) => this;

    void ILoggerFactory.AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

    void ILogger.Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (logLevel >= LogLevel.Error)
            _firstError ??= $"{formatter(state, exception)} {exception}";
    }

    private ValueTask<Network> StartOnAsync(InMemoryHost host, string name, NetworkOptions options) => ProtocolNode.StartAsync("costs", options with
    {
        Replicas = Replicas,
        DefaultName = name,
        Discovery = new() { BootstrapPeers = [.. Nodes.Where(static node => !node.Completion.IsCompleted).Take(Replicas).Select(static node => node.Local.Address)] },
        BindAddresses = [new IPEndPoint(host.Address, 7400)],
        SocketFactory = endPoint => new UnmeteredSocket(this, host.OpenSocket(endPoint)),
        PortProbe = static (_, _) => Task.FromResult(false),
        ResourceProbe = new SmallContainer(),
        TimeProvider = _scheduler.TimeProvider,
        Scheduler = _scheduler,
        Random = _random.Stream($"n{_starts++}"),
        LoggerFactory = this,
    });

    /// <summary>The resources from which a node derives its default quotas and limits. They are the same on every machine.</summary>
    private sealed class SmallContainer : IResourceProbe
    {
        public long HeapLimit => 384 << 20;

        public HeapSample ReadHeap() => new(1, LiveBytes: 32 << 20, AllocatedBytes: 48 << 20);

        public void CollectGarbage()
        {
            // The reported heap never changes.
        }

        public (long Free, long Files) ReadDisk(string directory) => (100L << 30, 0);
    }

    /// <summary>Excludes the simulated network's copies of datagrams from the allocated bytes, where they would hide a regression.</summary>
    private sealed class UnmeteredSocket(MeteredCluster cluster, IDatagramSocket inner) : IDatagramSocket
    {
        public IPEndPoint LocalEndPoint => inner.LocalEndPoint;

        public int MaxSegments => inner.MaxSegments;

        public void Start(IDatagramReceiver receiver) => inner.Start(receiver);

        public DatagramSendResult Send(in OutgoingDatagrams datagrams)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            var result = inner.Send(datagrams);
            cluster._simulatorBytes += GC.GetAllocatedBytesForCurrentThread() - before;
            return result;
        }

        public void Dispose() => inner.Dispose();
    }
}
