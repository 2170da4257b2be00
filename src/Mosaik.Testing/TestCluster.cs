using System.Diagnostics.CodeAnalysis;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Testing;

/// <summary>
/// Runs the hosts of an integration test as an isolated cluster with temporary data, under any environment name. The application's settings
/// for peers, keys, directories and backups are ignored. The cluster ends when its hosts are disposed.
/// </summary>
/// <example>
/// <code>factory.WithWebHostBuilder(web => web.ConfigureServices(new TestCluster().AddReplica))</code>
/// </example>
[SuppressMessage("Design", "CA1001", Justification = "The transport must outlive the hosts, and its only resource is a timer that is idle without them")]
public sealed class TestCluster : ITestCluster
{
    private const int MaxReplicas = 7;

    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(1), PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly int _replicas;
    private readonly TimeSpan _lag;
    private readonly string _key = GroupKey.Generate().ToSecretText();
    private readonly InMemoryTransportNetwork _transport = new(TimeProvider.System, RandomSource.Cryptographic);
    private readonly Lock _lock = new();
    private readonly List<(string Network, IPAddress Host, EndpointAddress Address, TimeSpan Lag)> _members = [];
    private readonly List<Network> _nodes = [];
    private readonly HashSet<(object Network, (string Queue, string ConsumerGroup, long Number) Job)> _jobsAwaitingRedelivery = [];

    /// <summary>Creates a cluster without hosts.</summary>
    /// <param name="replicas">The number of voters, from 1 to 7. With 1, each host has its own data.</param>
    /// <param name="lag">
    /// How much later each replica receives messages than the replica that started before it, up to one second. Null means 100 ms.
    /// </param>
    public TestCluster(int replicas = 1, TimeSpan? lag = null)
    {
        (_replicas, _lag) = (replicas, lag ?? TimeSpan.FromMilliseconds(100));
        ArgumentOutOfRangeException.ThrowIfLessThan(replicas, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(replicas, MaxReplicas);
        ArgumentOutOfRangeException.ThrowIfLessThan(_lag, TimeSpan.Zero, nameof(lag));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(_lag, TimeSpan.FromSeconds(1), nameof(lag));
    }

    /// <summary>
    /// Gets whether the cluster repeats work as conflicts and crashes do in production, so that a test detects side effects in transactions and
    /// handlers that are not idempotent. The default is false.
    /// </summary>
    /// <remarks>
    /// The function of each transaction and of each map update runs at least twice, and only its last run is committed. Each job is delivered
    /// again after its first success, possibly to another replica, and the first <c>CompleteAsync</c> of a job returns false. A member of a
    /// shared subscription runs its handler again after each success.
    /// </remarks>
    public bool RepeatsWork { get; init; }

    bool ITestCluster.IsAwaitingReplicas
    {
        get
        {
            lock (_lock)
                return _replicas > 1 && _members.Count < _replicas;
        }
    }

    /// <summary>Makes a host a replica of this cluster. The host registers Mosaik as usual, before or after this call.</summary>
    /// <param name="services">The host's services.</param>
    public void AddReplica(IServiceCollection services) => services.AddSingleton<ITestCluster>(this);

    /// <summary>
    /// Waits until all running replicas are ready and current, their outboxes are empty, no job is running or due, and the members of shared
    /// subscriptions have finished their messages. The first replica then leads the tables and collections, so that the other replicas lag behind it.
    /// </summary>
    /// <remarks>The call does not wait for delayed jobs and retries that are not due, dead letters, or paused consumer groups.</remarks>
    /// <param name="timeout">The longest wait, in real time. Null means one minute.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A task that completes when the cluster is idle.</returns>
    /// <exception cref="InvalidOperationException">Fewer hosts have started than the cluster has replicas.</exception>
    /// <exception cref="TimeoutException">The cluster is still busy. The message says why.</exception>
    public async Task WaitUntilIdleAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default)
    {
        using var timer = new CancellationTokenSource(timeout ?? DefaultTimeout, TimeProvider.System);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(timer.Token, cancellationToken);
        var reason = "The replicas have not confirmed their state.";
        try
        {
            while (await IdleCheck.FindActivityAsync(GetRunningNodes(), stop.Token).ConfigureAwait(false) is { } activity)
            {
                reason = activity;
                await Task.Delay(PollInterval, TimeProvider.System, stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException error) when (timer.IsCancellationRequested)
        {
            throw new TimeoutException($"The test cluster did not become idle. {reason}", error);
        }
    }

    // Only the options that cannot reach anything outside the test are copied.
    NetworkOptions ITestCluster.Isolate(string network, NetworkOptions options)
    {
        var isolated = new NetworkOptions
        {
            Replicas = _replicas,
            Key = _key,
            Name = options.Name,
            Zone = options.Zone,
            Host = options.Host,
            Format = options.Format,
            IsFormatChosen = options.IsFormatChosen,
            Allow = options.Allow,
            MemoryQuota = options.MemoryQuota,
            DiskQuota = options.DiskQuota,
            Groups = options.Groups,
            Streams = options.Streams with { RepeatsHandlers = RepeatsWork },
            Discovery = options.Discovery with { BootstrapPeers = [], GracefulDepartureWindow = _lag * (_replicas - 1) },
            PortMapping = false,
            OnlineTimeout = TimeSpan.Zero,
            ShutdownTimeout = TimeSpan.FromSeconds(2), // no replacement will arrive to take over the vote
            ReportsHealth = options.ReportsHealth,
            LoggerFactory = options.LoggerFactory,
            MeterFactory = options.MeterFactory,
        };
        if (RepeatsWork)
        {
            var owner = _replicas == 1 ? new object() : network; // single replicas share no queue, although their jobs have the same numbers
            isolated = isolated with { Policy = isolated.Policy with { RepeatsFunctions = true, ShouldRedeliver = job => ShouldRedeliver(owner, job) } };
        }

        lock (_lock)
            return _replicas == 1 ? isolated : Connect(network, isolated);
    }

    void ITestCluster.OnOpened(Network node)
    {
        lock (_lock)
            _nodes.Add(node);
    }

    private bool ShouldRedeliver(object network, (string Queue, string ConsumerGroup, long Number) job)
    {
        lock (_lock)
            return !_jobsAwaitingRedelivery.Remove((network, job)) && _jobsAwaitingRedelivery.Add((network, job));
    }

    private NetworkOptions Connect(string network, NetworkOptions options)
    {
        var peers = _members.FindAll(member => member.Network == network);
        var endPoint = new IPEndPoint(new IPAddress([127, 1, (byte)(_members.Count >> 8), (byte)_members.Count]), 7001); // exists only in memory
        var lag = _lag * Math.Min(peers.Count, _replicas - 1);
        foreach (var peer in peers)
        {
            _transport.Links.Set(peer.Host, endPoint.Address, new() { MinLatency = lag, MaxLatency = lag });
            _transport.Links.Set(endPoint.Address, peer.Host, new() { MinLatency = peer.Lag, MaxLatency = peer.Lag });
        }

        // A leader that steps down names the member with the lowest id as its successor, so the first replica must have that id.
        var identity = SecretKey.Generate();
        while ((identity.PeerId.AsSpan()[0] < 0x80) != (peers.Count == 0))
            identity = SecretKey.Generate();
        _members.Add((network, endPoint.Address, EndpointAddress.Parse($"{identity.PeerId}@{endPoint}"), lag));
        return options with
        {
            Name = FormattableString.Invariant($"replica-{peers.Count + 1}"),
            SecretKey = identity,
            BindAddresses = [endPoint],
            TransportFactory = _transport.CreateTransport,
            Discovery = options.Discovery with { BootstrapPeers = [.. peers.Select(static peer => peer.Address)] },
            Groups = options.Groups with { ElectionTimeout = options.Groups.ElectionTimeout ?? TimeSpan.FromSeconds(1) + (4 * _replicas * _lag) },
        };
    }

    private List<Network> GetRunningNodes()
    {
        lock (_lock)
        {
            return _nodes.Count >= _replicas
                ? _nodes.FindAll(static node => !node.Local.Termination.IsCancellationRequested)
                : throw new InvalidOperationException(FormattableString.Invariant(
                    $"Only {_nodes.Count} of {_replicas} replicas have started. Call AddReplica for each host, and start the host, for example with CreateClient."));
        }
    }
}
