using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Diagnostics.Prometheus;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Monitoring;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Quic;
using Mosaik.Services.Driver;
using Mosaik.Storage.Driver;
using Mosaik.Streams;
using Mosaik.Waiting;

namespace Mosaik;

/// <summary>
/// A running node of a Mosaik network (a cluster). This is the library's entry point: start a node, and then use its
/// streams, groups, collections and discovery.
/// </summary>
/// <remarks>
/// <para>Nodes with the same network name form a cluster, and reject nodes that use another name. Disposing a node
/// shuts it down gracefully within <see cref="NetworkOptions.ShutdownTimeout"/>. <see cref="Abort"/> stops it without
/// notifying its peers.</para> <para>This class is thread-safe. One process can run several nodes.</para>
/// </remarks>
public sealed partial class Network : IAsyncDisposable, IDisposable
{
    private readonly Lock _lock = new();
    private readonly NetworkOptions _options;
    private readonly GuardedLoggerFactory? _loggers;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _termination = new(); // stops the background work, in any kind of shutdown
    private readonly CancellationTokenSource _abort = new(); // skips the graceful steps of a shutdown
    private readonly Completion _completion;
    private readonly TaskSet _tasks;
    private readonly List<ISubsystem> _subsystems = [];
    private readonly List<string> _runningShutdownSteps = [];
    private readonly ITransport _transport;
    private readonly NodeDataDirectory? _dataDirectory;
    private readonly RendezvousDirectory? _rendezvous; // only for Reach.ThisMachine, which depends on it
    private readonly long _boundAt;
    private readonly MetricsEndpoint.Registration? _metricsEndpoint;

    // Set by CreateSubsystems during startup. Internal callers can start a node with fewer subsystems.
    private NetworkDiscovery? _discovery;
    private NetworkStreams? _streams;
    private NetworkProtocols? _protocols;
    private NetworkFunctions? _functions;
    private NetworkGroups? _groups;
    private NetworkCollections? _collections;
    private NetworkJobs? _jobs;
    private NetworkMonitor? _monitor;
    private Task? _stopTask;

    private Network(
        NetworkId networkId, NetworkOptions options, MetricsEndpoint.Registration? metricsEndpoint, NodeDataDirectory? dataDirectory,
        RendezvousDirectory? rendezvous)
    {
        (_options, _dataDirectory, _rendezvous) = (options, dataDirectory, rendezvous);
        _metricsEndpoint = metricsEndpoint;
        _loggers = options.LoggerFactory is { } loggers ? new GuardedLoggerFactory(loggers, CreateCommandAdvice) : null;
        _logger = CreateLogger("Networking");
        _completion = new Completion(options.Scheduler);
        _tasks = new TaskSet(options.Scheduler);
        NetworkId = networkId;

        var metrics = new NetworkMetrics(MosaikDiagnostics.GetMeter(options.MeterFactory), networkId);
        var secretKey = dataDirectory?.Key ?? options.SecretKey ?? SecretKey.Random(options.Random);
        using (CallerContext.Leave()) // the transport's threads outlive this call, so they must not capture its ExecutionContext
            _transport = BindTransport(options, secretKey, _loggers);
        _boundAt = options.TimeProvider.GetTimestamp();
        var links = new LinkContext(options.TimeProvider, options.Scheduler, metrics, _logger, _termination.Token);
        var networkKey = options.Key is null ? null : new NetworkKey(options.Key, options.PreviousKey);
        Local = new LocalNode(networkId, secretKey, _transport, links, _termination, Fail, networkKey)
        {
            Name = options.Name ?? options.DefaultName ?? Environment.MachineName,
        };
        if (options.Name is { } name)
            Local.Id.SetDisplayName(name);
    }

    /// <summary>The network's id.</summary>
    public NetworkId NetworkId { get; }

    /// <summary>The identity and address of this node.</summary>
    public LocalNode Local { get; }

    /// <summary>
    /// Gets the node's clock. To make your own code run in a simulation, use this property, <see cref="Scheduler"/> and
    /// <see cref="Random"/> instead of the system's equivalents.
    /// </summary>
    public TimeProvider TimeProvider => _options.TimeProvider;

    /// <summary>Gets the scheduler on which the node runs its tasks. Tasks on this scheduler must not block.</summary>
    public TaskScheduler Scheduler => _options.Scheduler;

    /// <summary>Gets the node's source of random numbers.</summary>
    public RandomSource Random => _options.Random;

    /// <summary>
    /// The address and port at which this node serves Prometheus metrics, or null if the endpoint is disabled.
    /// </summary>
    public IPEndPoint? PrometheusEndpoint => _metricsEndpoint?.LocalEndPoint;

    /// <summary>The node's options, as the rules for all nodes have completed them.</summary>
    internal NetworkOptions Options => _options;

    /// <summary>Provides typed publish/subscribe streams and broadcasts.</summary>
    public NetworkStreams Streams =>
        _streams ?? throw new InvalidOperationException("This node was started without streams.");

    /// <summary>Provides functions: typed remote procedure calls to whichever node serves them.</summary>
    public NetworkFunctions Functions =>
        _functions ?? throw new InvalidOperationException("This node was started without functions.");

    /// <summary>Provides custom point-to-point protocols, which exchange typed messages between two nodes.</summary>
    public NetworkProtocols Protocols =>
        _protocols ?? throw new InvalidOperationException("This node was started without support for custom protocols.");

    /// <summary>
    /// Provides Raft groups: replicated state machines and leader election among the nodes that have the same group
    /// key.
    /// </summary>
    public NetworkGroups Groups =>
        _groups ?? throw new InvalidOperationException("This node was started without groups.");

    /// <summary>Provides replicated maps, sets, lists, values and priority queues.</summary>
    public NetworkCollections Collections =>
        _collections ?? throw new InvalidOperationException("This node was started without groups.");

    /// <summary>The registry of open replicated data structures, such as collections and work queues.</summary>
    internal ServiceRegistry Services => Collections.Services;

    /// <summary>Provides durable work queues for background jobs and events.</summary>
    public NetworkJobs Jobs =>
        _jobs ?? throw new InvalidOperationException("This node was started without groups.");

    /// <summary>
    /// Provides status reports from the nodes of the network, such as message rates, log positions and sizes.
    /// </summary>
    public NetworkMonitor Monitor =>
        _monitor ?? throw new InvalidOperationException("This node was started without groups.");

    /// <summary>
    /// Provides peer discovery: the catalog of known peers, this node's peer entry, and connecting to seed nodes.
    /// </summary>
    public NetworkDiscovery Discovery =>
        _discovery ?? throw new InvalidOperationException("This node was started without discovery.");

    /// <summary>
    /// A task that completes when the node has stopped. It faults with the cause if a component failed and could not
    /// recover.
    /// </summary>
    public Task Completion => _completion.SharedTask;

    /// <summary>Starts a node, and waits up to <see cref="NetworkOptions.OnlineTimeout"/> for it to come online.</summary>
    /// <param name="networkId">The network's id, or its name, which is hashed into an id.</param>
    /// <param name="options">
    /// The node's options, or only its <see cref="Reach"/>. With null, the node stays on this machine, where it
    /// meets the same user's other processes and keeps its data.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the start and stops the partly started node.</param>
    /// <returns>The running node.</returns>
    /// <exception cref="MosaikConfigurationException">An option is invalid, or a required option is missing. Nothing was started.</exception>
    /// <exception cref="NetworkBindException">An address cannot be bound.</exception>
    /// <exception cref="StorageException">The data directory cannot be read or written.</exception>
    /// <exception cref="MetricsEndpointException">The Prometheus endpoint cannot be opened.</exception>
    /// <example>
    /// All processes that run this line on one machine find each other:
    /// <code>
    /// await using var network = await Network.StartAsync("shop");
    /// </code>
    /// </example>
    public static ValueTask<Network> StartAsync(
        NetworkId networkId, NetworkOptions? options = null, CancellationToken cancellationToken = default) =>
        StartAsync(networkId, options, CreateSubsystems, cancellationToken);

    internal static async ValueTask<Network> StartAsync(
        NetworkId networkId,
        NetworkOptions? options,
        Func<Network, IEnumerable<ISubsystem>> createSubsystems,
        CancellationToken cancellationToken)
    {
        options ??= new NetworkOptions();
        if (networkId == default)
            throw new MosaikConfigurationException(nameof(networkId), "is missing");
        if (networkId == NetworkId.From(""))
            throw new MosaikConfigurationException(nameof(networkId), "must not be an empty string; pass the name of the network");
        options.Validate();
        options = ClusterRequirements.Apply(options);
        cancellationToken.ThrowIfCancellationRequested();
        var network = await CreateAsync(networkId, options).ConfigureAwait(false);
        try
        {
            await network.StartAsync(createSubsystems, cancellationToken).ConfigureAwait(false);
            return network;
        }
        catch
        {
            network.Abort();
            await network.WhenStoppedAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Creates the node and binds its sockets. The metrics endpoint is opened first, so that it captures the measurements made during
    /// startup.
    /// </summary>
    private static async ValueTask<Network> CreateAsync(NetworkId networkId, NetworkOptions options)
    {
        // Every user of a machine can send to a loopback port, so only a key keeps other users out.
        var rendezvous = options.Reach == Reach.ThisMachine ? OpenRendezvous(options) : null;
        options = options with
        {
            Key = options.Key ?? rendezvous?.UserKey,
            LoggerFactory = options.LoggerFactory ?? StandardErrorLogger.Instance,
        };
        var metrics = options.PrometheusEndpoint is { } endPoint
            ? MetricsEndpoint.Open(endPoint, networkId, options.WaitForPrometheusEndpoint)
            : null;
        NodeDataDirectory? dataDirectory = null;
        try
        {
            dataDirectory = NodeDataDirectory.Open(
                options.DataDirectory, options.Disk, networkId, options.SecretKey, options.Random, options.Scheduler, options.TimeProvider,
                options.LoggerFactory);
            return new Network(networkId, options, metrics, dataDirectory, rendezvous);
        }
        catch
        {
            dataDirectory?.Dispose();
            if (metrics is not null)
                await metrics.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Waits until the node is online, which requires a usable address. Completes immediately if it already is.</summary>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>A task that completes when the node is online.</returns>
    /// <exception cref="NetworkClosedException">The node stopped before it came online.</exception>
    public ValueTask OnlineAsync(CancellationToken cancellationToken = default) => Local.OnlineAsync(cancellationToken);

    /// <summary>Returns a task like <see cref="Completion"/> for one awaiter, which the application's continuations therefore cannot delay.</summary>
    internal Task WaitUntilStoppedAsync() => _completion.WaitAsync().AsTask();

    /// <inheritdoc cref="NetworkDiscovery.SyncWithAsync"/>
    public ValueTask SyncWithAsync(EndpointAddress address, CancellationToken cancellationToken = default) =>
        Discovery.SyncWithAsync(address, cancellationToken);

    /// <summary>
    /// Stops the node without a leave notification, and returns without waiting. Peers see their open links close with code 102
    /// (cancelled). Later attempts to reach the node either get no response or fail with code 0 (endpoint shut down).
    /// </summary>
    public void Abort()
    {
        _abort.Cancel(); // also interrupts a graceful shutdown that is in progress
        TryBeginStop(isGraceful: false, cause: null);
    }

    /// <summary>
    /// Shuts the node down gracefully: it notifies its peers, closes its links, and then closes its sockets. Never
    /// throws.
    /// </summary>
    /// <returns>A task that completes when the node has stopped.</returns>
    public async ValueTask DisposeAsync()
    {
        TryBeginStop(isGraceful: true, cause: null);
        await WhenStoppedAsync().ConfigureAwait(false);
    }

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    /// <summary>Starts the subsystems in order, starts to accept connections, and waits until the node is online.</summary>
    private async ValueTask StartAsync(Func<Network, IEnumerable<ISubsystem>> createSubsystems, CancellationToken cancellationToken)
    {
        using var startCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _termination.Token);
        try
        {
            foreach (var subsystem in createSubsystems(this))
            {
                _subsystems.Add(subsystem);
                await subsystem.StartAsync(startCancellation.Token).ConfigureAwait(false);
            }

            // A custom transport does not support relays.
            var hasRelays = _options.Relay.Urls.Count > 0 && _options.TransportFactory is null;
            if (hasRelays)
                Local.StartWaitingForRelay();
            Local.Router.Register(WireProtocol.Address, new ObservedAddressHandler());
            Local.Router.Start();
            Local.OnProtocolsRegistered();
            await WaitUntilOnlineAsync(startCancellation.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new NetworkClosedException(_completion.Error ?? e); // a subsystem failed meanwhile
        }

        if (_metricsEndpoint is { IsListening: false })
            NetworkLog.MetricsPortTaken(_logger, _metricsEndpoint.LocalEndPoint);
        WriteAddressFile();
        NetworkLog.Started(_logger, NetworkId, Local.Id, string.Join(", ", Local.Address.Addresses));
        if (_options.Scheduler == TaskScheduler.Default)
            RegisterThreadPoolStarvationLogging(_logger, _termination.Token);
    }

    private static void RegisterThreadPoolStarvationLogging(ILogger logger, CancellationToken termination)
    {
        EventHandler report = (_, _) => NetworkLog.PoolStarved(logger, StarvationMonitor.StallTime);
        StarvationMonitor.Stalled += report;
        termination.UnsafeRegister(_ => StarvationMonitor.Stalled -= report, null);
    }

    /// <summary>
    /// Waits until the node is online, which requires an address and, if relays are configured, a relay connection. The timeout starts when
    /// the sockets are bound. If the wait times out, the node still starts announcing itself as soon as it comes online.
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
                online.TrySetResult(); // the node stopped before coming online, which also cancels the startup
            }
            catch (Exception e)
            {
                online.TrySetResult();
                Fail("announcing", e);
            }
        });
        var remainingTime = _options.OnlineTimeout - _options.TimeProvider.GetElapsedTime(_boundAt);
        using var deadline = new Deadline(_options.TimeProvider, remainingTime, "Waiting to come online", cancellationToken: cancellationToken);
        try
        {
            await online.WaitAsync(deadline.Token).ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            // A zero timeout means that the application chose not to wait for a relay, so no warning is needed. The relay client logs its
            // own failures.
            var wasWaitingForRelay = Local.StopWaitingForRelay();
            if (wasWaitingForRelay && _options.OnlineTimeout == TimeSpan.Zero)
                return;
            if (wasWaitingForRelay)
                NetworkLog.NoRelay(_logger, _options.OnlineTimeout, string.Join(", ", _options.Relay.Urls));
            if (!Local.IsOnline)
                NetworkLog.NotOnline(_logger, _options.OnlineTimeout);
        }
    }
}
