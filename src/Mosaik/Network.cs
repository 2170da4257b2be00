using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Diagnostics.Prometheus;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Keeping;
using Mosaik.Monitoring;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Streams;
using Mosaik.Waiting;

namespace Mosaik;

/// <summary>
/// A node of a network: the one object an application starts, and from which everything else is reached.
/// </summary>
/// <remarks>
/// <para>Nodes that name the same network find each other, and never meet those that name another one. Disposal leaves
/// gracefully within <see cref="NetworkOptions.ShutdownTimeout"/>; <see cref="Abort"/> does not say goodbye.</para>
/// <para>Thread-safe. Several networks live side by side in one process.</para>
/// </remarks>
public sealed partial class Network : IAsyncDisposable
{
    private readonly Lock _lock = new();
    private readonly NetworkOptions _options;
    private readonly GuardedLoggerFactory? _loggers;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _termination = new();
    private readonly CancellationTokenSource _abort = new();
    private readonly Completion _completion;
    private readonly TaskSet _tasks;
    private readonly List<ISubsystem> _subsystems = [];
    private readonly List<string> _ending = []; // steps of the end that are under way
    private readonly ITransport _transport;
    private readonly DataFolder? _data;
    private readonly long _boundAt;
    private readonly MetricsEndpoint.Share? _metricsEndpoint;
    private NetworkDiscovery? _discovery;
    private NetworkStreams? _streams;
    private NetworkProtocols? _protocols;
    private NetworkGroups? _groups;
    private NetworkCollections? _collections;
    private NetworkMonitor? _monitor;
    private Task? _stop;

    private Network(NetworkId networkId, NetworkOptions options, MetricsEndpoint.Share? metricsEndpoint, DataFolder? data)
    {
        (_options, _data) = (options, data);
        _metricsEndpoint = metricsEndpoint;
        _loggers = options.LoggerFactory is { } loggers ? new GuardedLoggerFactory(loggers) : null;
        _logger = LoggerOf("Networking");
        _completion = new Completion(options.Scheduler);
        _tasks = new TaskSet(options.Scheduler);
        NetworkId = networkId;

        var metrics = new NetworkMetrics(MosaikDiagnostics.MeterOf(options.MeterFactory), networkId);
        var secretKey = data?.Key ?? options.SecretKey ?? SecretKey.Random(options.Random);
        using (CallerContext.Leave()) // its threads and its watch over the machine's addresses outlive the call
            _transport = Bind(options, secretKey, _loggers);
        _boundAt = options.TimeProvider.GetTimestamp();
        var links = new LinkContext(options.TimeProvider, options.Scheduler, metrics, _logger, _termination.Token);
        var key = options.Key is null ? null : new NetworkKey(options.Key, options.PreviousKey);
        Local = new LocalNode(networkId, secretKey, _transport, links, _termination, Fail, key)
        {
            Name = options.Name ?? options.DefaultName ?? Environment.MachineName,
        };
        if (options.Name is { } name)
            Local.Id.Call(name);
    }

    /// <summary>The network's id.</summary>
    public NetworkId NetworkId { get; }

    /// <summary>This node.</summary>
    public LocalNode Local { get; }

    /// <summary>Where this node offers its metrics, with the port; null = nowhere.</summary>
    public IPEndPoint? PrometheusEndpoint => _metricsEndpoint?.At;

    /// <summary>Typed data from producers to consumers.</summary>
    public NetworkStreams Streams =>
        _streams ?? throw new InvalidOperationException("This node was started without streams.");

    /// <summary>Protocols of the application's own: typed messages both ways between two nodes.</summary>
    public NetworkProtocols Protocols =>
        _protocols ?? throw new InvalidOperationException("This node was started without support for custom protocols.");

    /// <summary>Replicated state machines and leader election among the nodes that hold a key.</summary>
    public NetworkGroups Groups =>
        _groups ?? throw new InvalidOperationException("This node was started without groups.");

    /// <summary>Replicated maps, sets, sequences, values and priority queues.</summary>
    public NetworkCollections Collections =>
        _collections ?? throw new InvalidOperationException("This node was started without groups.");

    /// <summary>What the nodes of the network do: rates, positions and sizes.</summary>
    public NetworkMonitor Monitor =>
        _monitor ?? throw new InvalidOperationException("This node was started without groups.");

    /// <summary>The node's peers: the catalog, this node's entry, and first contact.</summary>
    public NetworkDiscovery Discovery =>
        _discovery ?? throw new InvalidOperationException("This node was started without discovery.");

    /// <summary>
    /// Completes when the node has stopped; faults with the cause if a part of it failed and could not be repaired.
    /// </summary>
    public Task Completion => _completion.WaitAsync().AsTask();

    /// <summary>
    /// Starts a node and waits until it is online, at most <see cref="NetworkOptions.OnlineTimeout"/>.
    /// </summary>
    /// <param name="networkId">The network: its id, or any text, which is hashed into one.</param>
    /// <param name="options">Settings; null = the defaults.</param>
    /// <param name="cancellationToken">Stops what was started and ends the call.</param>
    /// <returns>The running node.</returns>
    /// <exception cref="MosaikConfigurationException">A setting cannot work. Nothing was started.</exception>
    /// <exception cref="NetworkBindException">An address cannot be bound.</exception>
    /// <exception cref="StorageException">The data directory cannot be read or written.</exception>
    /// <exception cref="MetricsEndpointException">That for metrics cannot be opened.</exception>
    /// <example>
    /// The first node prints its address, and others name it:
    /// <code>
    /// await using var first = await Network.StartAsync("shop");
    /// Console.WriteLine(first.Local.Address);
    ///
    /// await using var second = await Network.StartAsync(
    ///     "shop", new NetworkOptions { Discovery = new() { BootstrapPeers = [first.Local.Address] } });
    /// </code>
    /// </example>
    public static ValueTask<Network> StartAsync(
        NetworkId networkId, NetworkOptions? options = null, CancellationToken cancellationToken = default) =>
        StartAsync(networkId, options, Compose, cancellationToken);

    /// <summary>Starts a node with subsystems of the caller's choice.</summary>
    internal static async ValueTask<Network> StartAsync(
        NetworkId networkId,
        NetworkOptions? options,
        Func<Network, IEnumerable<ISubsystem>> compose,
        CancellationToken cancellationToken)
    {
        options ??= new NetworkOptions();
        if (networkId == default)
            throw new MosaikConfigurationException(nameof(networkId), "is missing");
        if (networkId == NetworkId.From(""))
            throw new MosaikConfigurationException(nameof(networkId), "must not be an empty string; pass the name of the network");
        options.Validate();
        cancellationToken.ThrowIfCancellationRequested();
        var network = await CreateAsync(networkId, options).ConfigureAwait(false);
        try
        {
            await network.StartAsync(compose, cancellationToken).ConfigureAwait(false);
            return network;
        }
        catch
        {
            network.Abort();
            await network.WhenStoppedAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Binds the sockets; metrics are collected before anything is recorded.</summary>
    private static async ValueTask<Network> CreateAsync(NetworkId networkId, NetworkOptions options)
    {
        var metrics = options.PrometheusEndpoint is { } endPoint
            ? MetricsEndpoint.Open(endPoint, networkId, options.WaitForPrometheusEndpoint)
            : null;
        DataFolder? data = null;
        try
        {
            data = DataFolder.Open(options.DataDirectory, options.Disk, networkId, options.SecretKey, options.Random, options.Scheduler);
            return new Network(networkId, options, metrics, data);
        }
        catch
        {
            data?.Dispose();
            if (metrics is not null)
                await metrics.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Completes when the node is online, at once if it is.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>A task for that.</returns>
    /// <exception cref="NetworkClosedException">The node has stopped before.</exception>
    public ValueTask OnlineAsync(CancellationToken cancellationToken = default) => Local.OnlineAsync(cancellationToken);

    /// <inheritdoc cref="NetworkDiscovery.SyncWithAsync"/>
    public ValueTask SyncWithAsync(EndpointAddress address, CancellationToken cancellationToken = default) =>
        Discovery.SyncWithAsync(address, cancellationToken);

    /// <summary>
    /// Stops without saying goodbye: peers see links end with 102, then silence or code 0. Does not wait.
    /// </summary>
    public void Abort()
    {
        _abort.Cancel(); // also cuts a graceful leave short
        BeginStop(isGraceful: false, cause: null);
    }

    /// <summary>Leaves gracefully: subsystems say goodbye, links close, then the sockets. Never throws.</summary>
    /// <returns>A task that completes when everything has ended.</returns>
    public async ValueTask DisposeAsync()
    {
        BeginStop(isGraceful: true, cause: null);
        await WhenStoppedAsync().ConfigureAwait(false);
    }

    /// <summary>Starts the subsystems in order, then accepting, and waits until the node is online.</summary>
    private async ValueTask StartAsync(Func<Network, IEnumerable<ISubsystem>> compose, CancellationToken cancellationToken)
    {
        using var start = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _termination.Token);
        try
        {
            foreach (var subsystem in compose(this))
            {
                _subsystems.Add(subsystem);
                await subsystem.StartAsync(start.Token).ConfigureAwait(false);
            }

            // A transport of the application's own knows nothing of relays.
            var hasRelays = _options.Relay.Urls.Count > 0 && _options.TransportFactory is null;
            if (hasRelays)
                Local.WaitForRelay();
            Local.Router.Register(WireProtocol.Address, new AddressTeller());
            Local.Router.Start();
            Local.OnInstalled();
            await WaitUntilOnlineAsync(start.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new NetworkClosedException(_completion.Error ?? e); // a subsystem failed meanwhile
        }

        if (_metricsEndpoint is { IsListening: false })
            NetworkLog.MetricsPortTaken(_logger, _metricsEndpoint.At);
        NetworkLog.Started(_logger, NetworkId, Local.Id, string.Join(", ", Local.Address.Addresses));
    }

    /// <summary>
    /// Online is: installed, bound, an address and, if there are to be relays, one of them. The wait is bounded from the moment of
    /// binding, and so is that for a relay; announcing begins whenever the node gets online.
    /// </summary>
    private async ValueTask WaitUntilOnlineAsync(CancellationToken cancellationToken)
    {
        var online = new Completion(_options.Scheduler);
        _tasks.Start(async () =>
        {
            try
            {
                await Local.OnlineAsync(_termination.Token).ConfigureAwait(false);
                foreach (var subsystem in _subsystems)
                    subsystem.OnOnline();
                online.TrySetResult();
            }
            catch (Exception e) when (e is OperationCanceledException or NetworkClosedException)
            {
                online.TrySetResult(); // stopped before; the token of the start says so too
            }
            catch (Exception e)
            {
                online.TrySetResult();
                Fail("announcing", e);
            }
        });
        var left = _options.OnlineTimeout - _options.TimeProvider.GetElapsedTime(_boundAt);
        using var deadline = new Deadline(_options.TimeProvider, left, "Waiting to come online", null, null, cancellationToken);
        try
        {
            await online.WaitAsync(deadline.Token).ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            // A relay that was given no time is not late. It tells by itself when it cannot be used.
            var awaitedRelay = Local.StopWaitingForRelay();
            if (awaitedRelay && _options.OnlineTimeout == TimeSpan.Zero)
                return;
            if (awaitedRelay)
                NetworkLog.NoRelay(_logger, _options.OnlineTimeout, string.Join(", ", _options.Relay.Urls));
            if (!Local.IsOnline)
                NetworkLog.NotOnline(_logger, _options.OnlineTimeout);
        }
    }
}
