using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Testing;

/// <summary>
/// Whole nodes in one thread, on links and under a time that are simulated: a test of minutes takes milliseconds, and its seed
/// repeats it exactly.
/// </summary>
/// <remarks>
/// What a test awaits must run in the world too: pass <see cref="Time"/> to delays and timers, start no threads, and leave out
/// <c>ConfigureAwait(false)</c>.
/// </remarks>
public sealed class SimulatedWorld : IDisposable
{
    private static readonly TimeSpan LongestTest = TimeSpan.FromHours(1);

    private readonly SimulationRandom _random;
    private readonly SimulationScheduler _scheduler = new();
    private readonly InMemoryTransportNetwork _transports;
    private readonly List<Network> _nodes = [];
    private readonly HashSet<Network> _crashed = []; // a node takes a moment to notice
    private readonly HashSet<Network> _withOwnClock = [];
    private Task _lastStart = Task.CompletedTask;

    /// <summary>Creates a world without nodes.</summary>
    /// <param name="seed">Everything that is left to chance follows from it.</param>
    public SimulatedWorld(ulong seed = 1)
    {
        _random = new SimulationRandom(seed);
        _transports = new InMemoryTransportNetwork(_scheduler.TimeProvider, _random.Stream("links"));
    }

    /// <summary>The time of the world, which passes when nothing else is left to do.</summary>
    public TimeProvider Time => _scheduler.TimeProvider;

    /// <summary>Latency, loss and cuts between hosts.</summary>
    public SimulatedLinks Links => _transports.Links;

    /// <summary>Runs a test in the world, until it ends.</summary>
    /// <param name="test">The test.</param>
    /// <param name="limit">Its longest time in the world; null = an hour.</param>
    /// <exception cref="SimulationException">It was not done by then, or waits for what cannot happen.</exception>
    public void Run(Func<Task> test, TimeSpan? limit = null) => _scheduler.Run(
        test, limit ?? LongestTest, "the end of the test (for other threads and delays of the real clock the world does not wait)");

    /// <summary>Starts a node on a host of its own. It knows the first node that was started and is still there.</summary>
    /// <param name="network">The network.</param>
    /// <param name="options">
    /// Settings; what belongs to the world is replaced. A <see cref="NetworkOptions.TimeProvider"/> that rests on <see cref="Time"/> tells this
    /// node the date, so that its clock can be wrong.
    /// </param>
    /// <param name="cancellationToken">Ends the start.</param>
    /// <returns>The node.</returns>
    public Task<Network> StartAsync(
        NetworkId network, NetworkOptions? options = null, CancellationToken cancellationToken = default)
    {
        var start = StartAsync(_lastStart, network, options ?? new NetworkOptions(), cancellationToken);
        _lastStart = start;
        return start;
    }

    /// <summary>Nodes that a test starts together start one after the other: each is a new one, and knows one that was there before.</summary>
    private async Task<Network> StartAsync(
        Task predecessor, NetworkId network, NetworkOptions options, CancellationToken cancellationToken)
    {
        await predecessor.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        var random = _random.Stream($"node/{_nodes.Count}");
        var clock = ClockOf(options.TimeProvider);
        var known = _nodes.Where(node => node.NetworkId == network && !_crashed.Contains(node) && !node.Local.Termination.IsCancellationRequested)
            .OrderBy(node => Links.IsIsolated(HostOf(node)))
            .ThenBy(_withOwnClock.Contains) // one whose clock may be wrong lets nobody in
            .FirstOrDefault();
        var node = await Network.StartAsync(
            network,
            options with
            {
                SecretKey = options.SecretKey ?? SecretKey.Random(random),
                Discovery = known is null || options.Discovery.BootstrapPeers.Length > 0
                    ? options.Discovery
                    : options.Discovery with { BootstrapPeers = [known.Local.Address] },
                TimeProvider = clock,
                Scheduler = _scheduler,
                Random = random,
                TransportFactory = CreateTransport,

                // Ways out of the world, which settings of the real program may name.
                Peers = [],
                Mdns = false,
                DhtNodes = [],
                Relay = RelayMode.Disabled,
                RelayOnly = false,
            },
            cancellationToken).ConfigureAwait(true);
        _nodes.Add(node);
        if (clock != Time)
            _withOwnClock.Add(node);
        return node;
    }

    private TimeProvider ClockOf(TimeProvider? own) =>
        own is not null && own != Time && (own.GetTimestamp(), own.TimestampFrequency) == (Time.GetTimestamp(), Time.TimestampFrequency)
            ? new HostClock(Time, own)
            : Time;

    /// <summary>Waits for some time of the world.</summary>
    /// <param name="duration">How long.</param>
    /// <returns>A task for that.</returns>
#pragma warning disable RS0030 // a delay of the world's own time
    public Task DelayAsync(TimeSpan duration) => Task.Delay(duration, Time);
#pragma warning restore RS0030

    /// <summary>
    /// Cuts nodes off from all others, both ways, and from those that start before <see cref="Heal"/>; among each other they stay connected.
    /// </summary>
    /// <param name="nodes">The nodes.</param>
    public void Isolate(params IReadOnlyCollection<Network> nodes) =>
        Links.Isolate([.. nodes.Select(HostOf)], [.. _nodes.Except(nodes).Select(HostOf)]);

    /// <summary>Connects everybody again.</summary>
    public void Heal() => Links.Heal();

    /// <summary>Ends a node as a power cut does: without a goodbye, and with all it had in memory.</summary>
    /// <param name="node">The node.</param>
    public void Crash(Network node)
    {
        ArgumentNullException.ThrowIfNull(node);
        _transports.Crash(HostOf(node));
        _crashed.Add(node);
        node.Abort();
    }

    /// <summary>Ends all nodes.</summary>
    public void Dispose()
    {
        Run(async () =>
        {
            foreach (var node in _nodes)
                await node.DisposeAsync().ConfigureAwait(true);
        });
        _transports.Dispose();
    }

    private ITransport CreateTransport(TransportOptions options)
    {
        var transport = _transports.CreateTransport(options);
        Links.Admit(transport.LocalAddresses[0].Address);
        return transport;
    }

    private static IPAddress HostOf(Network node) => node.Local.Endpoint.LocalAddresses[0].Address;
}
