using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Testing;

/// <summary>
/// Runs complete nodes on one thread, with a simulated network and virtual time. A test that covers minutes runs in
/// milliseconds, and the same seed reproduces the same run.
/// </summary>
/// <remarks>
/// Everything that a test awaits must also run in the simulation: pass <see cref="Time"/> to delays and timers, do not
/// start or block threads, and do not use <c>Task.Yield</c>.
/// </remarks>
public sealed class SimulatedWorld : IDisposable
{
    private static readonly TimeSpan DefaultTimeLimit = TimeSpan.FromHours(1);

    private readonly SimulationRandom _random;
    private readonly SimulationScheduler _scheduler = new() { LocalWork = LocalWorkQueue.TryCreate() };
    private readonly InMemoryTransportNetwork _transportNetwork;
    private readonly List<Network> _nodes = [];
    private readonly HashSet<Network> _crashedNodes = []; // a crashed node does not signal its termination immediately
    private readonly HashSet<Network> _nodesWithCustomClock = [];
    private Completion? _lastStart; // not the start's task, because .NET resumes a task's second awaiter on the thread pool

    /// <summary>Creates a simulation without nodes.</summary>
    /// <param name="seed">The seed from which all random decisions are derived.</param>
    public SimulatedWorld(ulong seed = 1)
    {
        _random = new SimulationRandom(seed);
        _transportNetwork = new InMemoryTransportNetwork(_scheduler.TimeProvider, _random.Stream("links"));
    }

    /// <summary>The virtual clock, which advances when no work is ready to run.</summary>
    public TimeProvider Time => _scheduler.TimeProvider;

    /// <summary>Controls latency, loss and partitions between hosts.</summary>
    public SimulatedLinks Links => _transportNetwork.Links;

    /// <summary>The initial value of <see cref="CompleteOptions"/>. The library's own protocol tests replace it.</summary>
    internal static Func<NetworkOptions, NetworkOptions> DefaultCompletion { get; set; } = CompleteForSimulation;

    /// <summary>Adds the settings that a simulated node does not have to state.</summary>
    internal Func<NetworkOptions, NetworkOptions> CompleteOptions { get; init; } = DefaultCompletion;

    internal long Steps => _scheduler.Steps;

    internal long SentBytes => _transportNetwork.SentBytes;

    /// <summary>Runs a test in the simulation until the test completes.</summary>
    /// <param name="test">The test.</param>
    /// <param name="limit">The maximum virtual time that the test may take. Null means one hour.</param>
    /// <exception cref="SimulationException">The test exceeded the limit or is deadlocked.</exception>
    public void Run(Func<Task> test, TimeSpan? limit = null) => _scheduler.Run(
        test, limit ?? DefaultTimeLimit, "the test to complete (the simulation does not wait for other threads or for real-time delays)");

    /// <summary>
    /// Starts a node on its own simulated host. Its seed node is the oldest node that is still running. The node needs no key, and keeps
    /// its data in memory unless it has a data directory. Without <see cref="NetworkOptions.Replicas"/>, it uses <c>Safety.Available</c>.
    /// </summary>
    /// <param name="network">The network to join.</param>
    /// <param name="options">
    /// The node's options. The simulation overrides some of them, such as the transport and the scheduler. To simulate clock skew, set a
    /// <see cref="NetworkOptions.TimeProvider"/> that is based on <see cref="Time"/>; the node reads its wall-clock time from that
    /// provider.
    /// </param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <returns>The node.</returns>
    public async Task<Network> StartAsync(
        NetworkId network, NetworkOptions? options = null, CancellationToken cancellationToken = default)
    {
        // Nodes start in turn, so that each node gets its own random stream and an existing seed node.
        var (previousStart, start) = (_lastStart, new Completion(_scheduler));
        _lastStart = start;
        try
        {
            if (previousStart is not null)
                await previousStart.WaitAsync(CancellationToken.None).ConfigureAwait(true);
            return await StartNodeAsync(network, options ?? new NetworkOptions(), cancellationToken).ConfigureAwait(true);
        }
        finally
        {
            start.TrySetResult();
        }
    }

    private async Task<Network> StartNodeAsync(NetworkId network, NetworkOptions options, CancellationToken cancellationToken)
    {
        if (options.DataDirectory is not null)
        {
            foreach (var crashed in _nodes.FindAll(_crashedNodes.Contains))
                await crashed.DisposeAsync().ConfigureAwait(true); // releases the lock on its directory
        }

        var random = _random.Stream($"node/{_nodes.Count}");
        var clock = SelectClock(options.TimeProvider);
        options = CompleteOptions(options with { Random = random });
        var seedNode = _nodes
            .Where(node => !options.Policy.IsSoleNode && !node.Groups.Context.Policy.IsSoleNode)
            .Where(node => node.NetworkId == network && !_crashedNodes.Contains(node) && !node.Local.Termination.IsCancellationRequested)
            .OrderBy(node => Links.IsIsolated(GetHostAddress(node)))
            .ThenBy(_nodesWithCustomClock.Contains) // a seed node with a skewed clock may reject all peers
            .FirstOrDefault();
        var node = await Network.StartAsync(
            network,
            options with
            {
                SecretKey = options.SecretKey ?? (options.DataDirectory is null ? SecretKey.Random(random) : null), // a directory stores the key
                Discovery = seedNode is null || options.Discovery.BootstrapPeers.Length > 0
                    ? options.Discovery
                    : options.Discovery with { BootstrapPeers = [seedNode.Local.Address] },
                TimeProvider = clock,
                Scheduler = _scheduler,
                TransportFactory = CreateTransport,

                // The application's options may enable features that reach the real network. Disable them.
                Reach = Reach.Configured,
                Peers = [],
                Mdns = false,
                DhtNodes = [],
                Relay = RelayMode.Disabled,
                RelayOnly = false,
                Backup = IsCloudUrl(options.Backup) ? null : options.Backup,
                RestoreFrom = IsCloudUrl(options.RestoreFrom) ? null : options.RestoreFrom,
            },
            cancellationToken).ConfigureAwait(true);
        _nodes.Add(node);
        if (clock != Time)
            _nodesWithCustomClock.Add(node);
        return node;
    }

    /// <summary>
    /// A simulated node has no attacker and no machine directory, and finds its peers through the world. It therefore needs no settings. A
    /// single node must still meet no other node, which the simulated transport would hide from the rules.
    /// </summary>
    internal static NetworkOptions CompleteForSimulation(NetworkOptions options)
    {
        options = options with { Origin = new(), Allow = options.Allow | Allowances.NoPeers | Allowances.TemporaryDirectory };
        var hasStorage = options.DataDirectory is not null || (options.Replicas == 1 && options.Allow.HasFlag(Allowances.NoPersistence));
        return hasStorage && SingleNode.KeepOnMachine(options) is { Policy.IsSoleNode: true } single
            ? single with { BindAddresses = [], AddressDirectory = null }
            : options with { Allow = options.Allow | Allowances.OpenNetwork | Allowances.NoQuorum | Allowances.NoPersistence };
    }

    private static bool IsCloudUrl(string? url) =>
        url is not null && url.Contains("://", StringComparison.Ordinal) && !url.Contains("file://", StringComparison.OrdinalIgnoreCase);

    /// <summary>Uses a custom clock only if its timestamps show that it is based on the virtual clock.</summary>
    private TimeProvider SelectClock(TimeProvider? customClock)
    {
        if (customClock is null || customClock == Time)
            return Time;
        var isVirtual = (customClock.GetTimestamp(), customClock.TimestampFrequency) == (Time.GetTimestamp(), Time.TimestampFrequency);
        return isVirtual ? new HostClock(Time, customClock) : Time;
    }

    /// <summary>Waits for a period of virtual time.</summary>
    /// <param name="duration">The virtual time to wait.</param>
    /// <returns>A task that completes after that time.</returns>
#pragma warning disable RS0030 // the delay uses virtual time
    public Task DelayAsync(TimeSpan duration) => Task.Delay(duration, Time);
#pragma warning restore RS0030

    /// <summary>
    /// Partitions the given nodes from all other nodes in both directions, including nodes that start before
    /// <see cref="Heal"/> is called. The given nodes stay connected to each other.
    /// </summary>
    /// <param name="nodes">The nodes.</param>
    public void Isolate(params IReadOnlyCollection<Network> nodes) =>
        Links.Isolate([.. nodes.Select(GetHostAddress)], [.. _nodes.Except(nodes).Select(GetHostAddress)]);

    /// <summary>Heals all partitions.</summary>
    public void Heal() => Links.Heal();

    /// <summary>
    /// Simulates a power failure of a node. The node does not notify its peers and loses all its in-memory state.
    /// </summary>
    /// <param name="node">The node.</param>
    public void Crash(Network node)
    {
        ArgumentNullException.ThrowIfNull(node);
        _transportNetwork.Crash(GetHostAddress(node));
        _crashedNodes.Add(node);
        node.Abort();
    }

    /// <summary>
    /// Simulates a killed process, as after SIGKILL. Unlike after <see cref="Crash"/>, the node's host keeps running and reports the
    /// closed port, so peers detect the failure sooner.
    /// </summary>
    /// <param name="node">The node.</param>
    public void Kill(Network node)
    {
        ArgumentNullException.ThrowIfNull(node);
        ((InMemoryTransport)node.Local.Endpoint).IsKilled = true;
        Crash(node);
    }

    /// <summary>Delivers a false ICMP "port unreachable" message about <paramref name="peer"/> on each connection of <paramref name="node"/>.</summary>
    internal void ReportClosedPort(Network node, Network peer)
    {
        lock (_transportNetwork.Lock)
        {
            foreach (var connection in ((InMemoryTransport)node.Local.Endpoint).Connections.Where(c => c.RemoteId == peer.Local.Id))
                connection.ReportClosedPort();
        }
    }

    /// <summary>Stops all nodes.</summary>
    public void Dispose()
    {
        Run(async () =>
        {
            foreach (var node in _nodes)
                await node.DisposeAsync().ConfigureAwait(true);
        });
        _transportNetwork.Dispose();
    }

    private ITransport CreateTransport(TransportOptions options)
    {
        var transport = _transportNetwork.CreateTransport(options);
        Links.OnHostAdded(transport.LocalAddresses[0].Address);
        return transport;
    }

    private static IPAddress GetHostAddress(Network node) => node.Local.Endpoint.LocalAddresses[0].Address;
}
