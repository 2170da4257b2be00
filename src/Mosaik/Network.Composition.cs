using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Backups.Driver;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Discovery.Driver.Rust;
using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Driver;
using Mosaik.Functions;
using Mosaik.Functions.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver.Clients;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Mainline;
using Mosaik.Mdns.Driver;
using Mosaik.Monitoring;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Protocols.Driver;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Services.Driver;
using Mosaik.Streams;
using Mosaik.Streams.Driver;
using Mosaik.Waiting;

namespace Mosaik;

/// <content>
/// The composition root: creates the node's transport and subsystems from its options. A seed is a configured peer through which the node
/// joins the network. It is either one node (<c>ID@HOST:PORT</c>), or a DNS name that resolves to all replicas (<c>dns:HOST:PORT</c>).
/// </content>
public sealed partial class Network
{
    // Known holds a seed's id and IP addresses. Hosts are the seed's host names, which still need to be resolved.
    private IEnumerable<(EndpointAddress Known, IReadOnlyList<DnsEndPoint> Hosts)> SeedsWithId =>
        _options.Peers.Where(static p => !PeerSetting.HasDnsPrefix(p)).Select(EndpointAddress.ParseWithHosts).Where(p => p.Known.Id != Local.Id);

    private IEnumerable<DnsEndPoint> DnsSeeds => _options.Peers.Select(PeerSetting.ParseDnsHost).OfType<DnsEndPoint>().Distinct();

    private bool UsesSystemSockets => _options.UsesSystemSockets;

    private static ITransport BindTransport(NetworkOptions options, SecretKey secretKey, ILoggerFactory? loggers)
    {
        var transport = new TransportOptions
        {
            SecretKey = secretKey,
            BindAddresses = options.BindAddresses,
            TimeProvider = options.TimeProvider,
            Scheduler = options.Scheduler,
            Random = options.Random,
            LoggerFactory = loggers,
            SocketFactory = options.SocketFactory,
            Relay = options.Relay,
            RelayToken = options.RelayToken,
            RelayOnly = options.RelayOnly,
            PortMapping = options.PortMapping,
            PortGuessing = options.PortGuessing,
            RelayNetwork = options.RelayNetwork,
            AllowKeyLogFromEnvironment = options.AllowKeyLogFromEnvironment,
            BusyPolling = options.BusyPolling,
            MaxDatagramSize = options.MaxDatagramSize,
            CongestionControl = options.CongestionControl,
        };
        try
        {
            return options.TransportFactory?.Invoke(transport) ?? QuicTransport.Bind(transport);
        }
        catch (SocketException e) when (options.BindAddresses.Count > 0)
        {
            throw new NetworkBindException(options.BindAddresses[0], e);
        }
    }

    private static RendezvousDirectory OpenRendezvous(NetworkOptions options)
    {
        var location = options.RendezvousLocation ?? RendezvousDirectory.DefaultLocation;
        try
        {
            return new RendezvousDirectory(location);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw MachineSearch.CreateException(location, error);
        }
    }

    /// <summary>Opens the directory for the local network preset, which must also work without it, as in a container that has no home directory.</summary>
    private RendezvousDirectory? TryOpenRendezvous()
    {
        var location = _options.RendezvousLocation ?? RendezvousDirectory.DefaultLocation;
        try
        {
            return new RendezvousDirectory(location);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            MachineSearch.LogSkipped(Discovery.Driver.Logger, location, error.Message);
            return null;
        }
    }

    /// <summary>Creates a node's subsystems in startup order.</summary>
    private static IEnumerable<ISubsystem> CreateSubsystems(Network network) => CreateSubsystems(network, static n => n.CreateGossip());

    /// <summary>
    /// Creates the subsystems with a custom gossip implementation. An observer (a read-only node) has no gossip, and neither has a node for
    /// which <paramref name="createGossip"/> returns null. Such nodes refresh peer entries by catalog synchronization instead.
    /// </summary>
    internal static IEnumerable<ISubsystem> CreateSubsystems(Network network, Func<Network, IGossip?> createGossip) =>
    [
        network.AddDiscovery(network._options.Discovery.IsObserver ? null : createGossip(network)),
        .. network.CreatePeerSearches(),
        network.AddStreams(),
        network.AddGroups(),
        .. network.AddProtocolsAndFunctions(),
    ];

    private ILogger CreateLogger(string module) =>
        (ILogger?)_loggers?.CreateLogger("Mosaik." + module) ?? NullLogger.Instance;

    internal GossipDriver CreateGossip()
    {
        var logger = CreateLogger("Discovery.Gossip");
        var meter = MosaikDiagnostics.GetMeter(_options.MeterFactory);
        var driver = new GossipDriver(GossipContext.Create(Local, _options.Discovery.Gossip, _options.Random, meter, logger));
        Local.Router.Register(WireProtocol.Announce, driver);
        return driver;
    }

    private DiscoveryDriver AddDiscovery(IGossip? gossip)
    {
        var logger = CreateLogger("Discovery");
        var meter = MosaikDiagnostics.GetMeter(_options.MeterFactory);
        var options = _options.Discovery with
        {
            BootstrapPeers = [.. _options.Discovery.BootstrapPeers, .. SeedsWithId.Select(static p => p.Known)],
        };
        var driver = new DiscoveryDriver(Local, options, _options.Random, meter, logger, gossip);
        _discovery = new NetworkDiscovery(driver) { StaysOnMachine = _options.IsKeyGenerated || (_rendezvous is { } user && _options.Key == user.UserKey) };
        ConfigureInitialSync(driver.InitialSync);
        driver.Seeds.SearchesByName = _options.SearchesByName;

        // This callback checks whether a seed's host reports the seed's UDP port as closed.
        driver.Seeds.IsPortClosed = _options.PortProbe;
        if (_options.PortProbe is null && UsesSystemSockets)
            driver.Seeds.IsPortClosed = static (endPoint, token) => ClosedPortProbe.IsClosedAsync(endPoint, isStillNeeded: static () => true, token);
        foreach (var name in DnsSeeds)
            driver.Seeds.AddName(name);
        return driver;
    }

    /// <summary>
    /// A starting node waits for its peers' membership lists (the initial sync) before it assumes that a Raft group does not exist yet.
    /// This method extends the wait to peers whose ids are not configured: those that a search finds, and those that connect to this node.
    /// </summary>
    private void ConfigureInitialSync(InitialSyncTracker initialSync)
    {
        initialSync.IsPeerSearchEnabled = _options.SearchesByName || DnsSeeds.Any();

        if (_options.DhtNodes.Count > 0)
            initialSync.ExpectSearch(InitialSyncTracker.ResponseTimeout);
        else if (_options.Mdns)
            initialSync.ExpectSearch(TimeSpan.FromSeconds(2.5)); // the first mDNS query is sent after 0.7 s and may be lost

        // Peers can connect first if they remember this node's id and address from an earlier run, or find it under the shared DNS name.
        // The rendezvous directory lists all running peers, so it leaves none to wait for.
        var hasStableId = _options.SecretKey is not null || _dataDirectory is not null;
        var hasStableAddress = _options.BindAddresses.Any(static endPoint => endPoint.Port != 0) || _options.Relay.Urls.Count > 0
            || _options.TransportFactory is not null;
        if ((hasStableId && hasStableAddress && _rendezvous is null) || DnsSeeds.Any())
            initialSync.ExpectInboundPeers();
    }

    /// <summary>Creates the subsystems that search for peers through DNS, the rendezvous directory, mDNS and the DHT, as configured.</summary>
    private IEnumerable<ISubsystem> CreatePeerSearches()
    {
        // HostNameSearch finds the addresses of known node ids. DnsPeerSearch finds the unknown nodes behind a shared name.
        (PeerId, DnsEndPoint)[] hosts = [.. SeedsWithId.SelectMany(static p => p.Hosts.Select(host => (p.Known.Id, host))).Distinct()];
        if (hosts.Length > 0)
            yield return new HostNameSearch(Local, Discovery, hosts, _options.HostLookup, CreateLogger("Discovery"));
        if (DnsSeeds.Any())
            yield return new DnsPeerSearch(Discovery.Driver, [.. DnsSeeds], _options.HostLookup);

        if (_options.RendezvousScope is { } scope && (_rendezvous ?? TryOpenRendezvous()) is { } directory)
        {
            string?[] keys = _options.PreviousKey is null ? [_options.Key] : [_options.Key, _options.PreviousKey];
            string[] topics = [.. keys.Select(key => directory.GetTopic(NetworkId, key, scope))];
            yield return new MachineSearch(Discovery.Driver, directory, topics, isRequired: _rendezvous is not null);
        }

        var interfaces = _options.MdnsInterfaces.Count == 0 ? null : _options.MdnsInterfaces;
        if (_options.Mdns)
        {
            LogMissingInterfaces(_options.MdnsInterfaces);
            var multicast = new UdpMulticast(interfaces);
            yield return new MdnsSearch(Local, Discovery.Driver, _options.Random, CreateLogger("Discovery"), multicast);
        }

        if (_options.DhtNodes.Count == 0)
            yield break;
        var dht = new DhtOptions
        {
            BootstrapNodes = _options.DhtNodes,
            SocketFactory = _options.SocketFactory,
            TimeProvider = _options.TimeProvider,
            Scheduler = _options.Scheduler,
            Random = _options.Random,
        };

        // SlotChain, which Rust nodes use, lists one node per DHT record. The other scheme lists several nodes in one record.
        yield return _options.DhtScheme == DhtScheme.SlotChain
            ? new SlotSearch(Local, Discovery.Driver, dht, CreateLogger("Discovery"))
            : new SharedRecordSearch(Local, Discovery.Driver, dht, CreateLogger("Discovery"));
    }

    /// <summary>Logs the configured network interfaces that do not exist. This is not an error, because an interface may appear later.</summary>
    private void LogMissingInterfaces(IReadOnlyList<string> configuredNames)
    {
        if (configuredNames.Count == 0 || LocalInterfaces.GetNames() is not { Count: > 0 } names)
            return;
        if (configuredNames.Except(names, StringComparer.Ordinal).ToArray() is { Length: > 0 } missingNames)
            DiscoveryLog.NoSuchInterface(CreateLogger("Discovery"), string.Join(", ", missingNames), string.Join(", ", names));
    }

    private StreamsSubsystem AddStreams()
    {
        var context = new StreamContext(Discovery, CreateLogger("Streams"))
        {
            Options = _options.Streams,
            IsFormatChosen = _options.IsFormatChosen,
            DefaultFormat = _options.Format,
            DefaultLagPolicy = _options.RustCompatible || _options.Streams.EmulatesRust ? LagPolicy.Disconnect : LagPolicy.SlowProducer,
            Metrics = new StreamMetrics(MosaikDiagnostics.GetMeter(_options.MeterFactory), NetworkId),
            GetFailure = () => Local.Failure,
            StoppingToken = _termination.Token,
        };
        var subsystem = new StreamsSubsystem(Local, context);
        _streams = subsystem.Streams;
        return subsystem;
    }

    private ISubsystem[] AddProtocolsAndFunctions()
    {
        var subsystem = new ProtocolsSubsystem(Local, Discovery, CreateLogger("Protocols"));
        _protocols = new NetworkProtocols(subsystem);
        _functions = new NetworkFunctions(new FunctionsSubsystem(new FunctionsContext(subsystem, CreateLogger("Functions"))
        {
            DefaultFormat = _options.Format,
            UsesReadYourWrites = _options.Groups.Policy.UsesReadYourWrites,
            Meter = MosaikDiagnostics.GetMeter(_options.MeterFactory),
            Budget = Groups.Context.Budget,
            Zone = _options.Zone ?? "",
            SharedName = _options.SharesStatus && (UsesSystemSockets || _options.Name is not null) && RecentNames.IsValidName(Local.Name) ? Local.Name : "",
        }));
        return [subsystem, _functions.Subsystem];
    }

    /// <summary>Creates the Raft groups and the features that depend on them: backups, collections, work queues and monitoring.</summary>
    private GroupsSubsystem AddGroups()
    {
        // Under a test's scheduler or fake disk, the quotas must not depend on the real host's memory and disk space.
        var isSimulated = _options.Scheduler is IContinuationScheduler || _options.Disk.Disk is not null;
        var context = new GroupsContext(Discovery, CreateLogger("Groups"))
        {
            Options = _options.Groups,
            IsFormatChosen = _options.IsFormatChosen,
            DefaultFormat = _options.Format,
            QuotaPort = new NodeBudget(
                QuotaSetting.Parse(_options.MemoryQuota),
                _dataDirectory is null && !_options.UsesMachineDirectory ? null : QuotaSetting.Parse(_options.DiskQuota),
                _options.ResourceProbe ?? (isSimulated ? null : new SystemProbe())),
            Zone = _options.Zone,
            Host = _options.Host ?? (_options.SharesStatus && !isSimulated && RecentNames.IsValidName(Environment.MachineName) ? Environment.MachineName : null),
            IsHostConfigured = _options.Host is not null,
            SharedName = _options.SharesStatus ? Local.Name : null,
            ClusterId = _options.ClusterId is { } cluster ? Guid.Parse(cluster) : null,
            WaitForPeers = _options.WaitForPeers,
            IsLearner = _options.Role == GroupRole.Learner,
            VoteHandoverTimeout = _options.ShutdownTimeout * VoteHandoverFraction, // how long a stopping voter waits to be replaced
            QuorumHoldTime = _options.QuorumHoldTime,
            DefaultSafety = _options.Replicas is { } replicas ? Safety.Majority(replicas)
                : _options.UsesMachineDirectory ? Safety.ThisMachine
                : _options.RustCompatible ? Safety.Available : Safety.Fallback,
            Meter = MosaikDiagnostics.GetMeter(_options.MeterFactory),
        };
        AddStorage(context, isSimulated);
        var subsystem = new GroupsSubsystem(Local, context);
        _groups = subsystem.Groups;
        context.BackupPort = _options.ParseBackupSettings() is { } backup ? new NodeBackup(_groups, backup) { CreateAdjuster = Tables.Driver.QueueRestore.Create } : null;
        var services = new ServiceRegistry(_groups);
        _collections = new NetworkCollections(services, Streams, CreateLogger("Collections"));
        NodeOutboxes.Of(context).FlushTimeout = _options.ShutdownTimeout * ClientFlushFraction;
        _groups.BeforeLeaving = () => Task.WhenAll(
            services.PrepareToLeaveAsync(), Jobs.FlushClientsAsync(_options.ShutdownTimeout * ClientFlushFraction),
            Task.WhenAll(Groups.Drivers.Select(static driver => driver.Context.Outbox?.PrepareToLeaveAsync() ?? Task.CompletedTask)));

        // The memory budget calls this to limit the collections' cache of deserialized values, and gets the cache's current size back.
        context.Budget.LimitDecodedValues = limit =>
        {
            Collections.DecodedCache.MaxBytes = limit;
            return Collections.DecodedCache.Bytes;
        };
        var jobsLogger = CreateLogger("Jobs");
        _jobs = new NetworkJobs(services, jobsLogger);
        context.CreateOutbox = (machine, options) => GroupOutbox.Create(machine, options, services, jobsLogger);
        Local.Router.Register(WireProtocol.QueueClients, new ClientServer(context, _jobs));
        AddMonitor();
        return subsystem;
    }

    private void AddIsolationReporter(bool reportsHealth)
    {
        if (_options.Replicas == 1 || _options.Allow.HasFlag(Allowances.NoPeers) || Discovery.Driver.IsolationCause is null)
            return;

        var logger = reportsHealth ? NullLogger.Instance : CreateLogger("Discovery"); // the health reporter logs findings itself
        var mayBeSeed = _options.BindAddresses.Any(static endPoint => endPoint.Port != 0);
        var reporter = new IsolationReporter(Discovery.Driver, Streams, Groups, logger, mayBeSeed);
        _ = Local.Findings.Register(reporter.GetFindings);
        Local.StartBackgroundTask(reporter.RunAsync);
    }

    private void AddMonitor()
    {
        var peerNames = new PeerNameCache(Local);
        // Status reports include the number of configured ways to find peers. Each host name of a seed counts separately.
        var peerSourceCount = DnsSeeds.Count() + SeedsWithId.Sum(static peer => Math.Max(1, peer.Hosts.Count))
            + _options.Discovery.BootstrapPeers.Length + (_options.Mdns ? 1 : 0) + (_options.DhtNodes.Count > 0 ? 1 : 0) + (_rendezvous is null ? 0 : 1);
        var source = new StatusSource(Discovery, Streams, Groups, Jobs, peerNames, peerSourceCount, () => _functions?.GetSnapshot() ?? new([], []));
        _monitor = new NetworkMonitor(
            Local, source, settings => new Watcher(Discovery, source, settings, UsesSystemSockets ? ClosedPortProbe.IsClosedAsync : null));
        _ = Local.Findings.Register(() => source.ReadFindings(_options.HungJobThreshold)); // findings are self-diagnosed health problems
        if (_options is { Origin.IsDevelopment: false, UsesMachineDirectory: false, ReportsHealth: not false })
            _ = Local.Findings.Register(() => ClusterRequirements.FindMissingSettings(this, _options.Origin.Section ?? "Mosaik"));
        if (_options is { RustCompatible: false, ReportsHealth: not false })
            _ = Local.Findings.Register(() => ClusterRequirements.FindRustPeers(this));
        var reportsHealth = _options.ReportsHealth != false || _options.PrometheusEndpoint is not null;
        AddIsolationReporter(reportsHealth);
        var healthExchange = reportsHealth ? new HealthExchange(Local) : null;
        if (healthExchange is not null)
        {
            var meter = MosaikDiagnostics.GetMeter(_options.MeterFactory);
            Local.StartBackgroundTask(new HealthReporter(Local, _monitor.CreateWatcher, healthExchange, meter, CreateLogger("Health")).RunAsync);
            if (_options.Replicas > 1)
                Local.WaitingLogLevel = LogLevel.Information; // the health reporter already warns about long waits for replicas
        }

        // A named node asks each peer for its name when a connection for gossip, a stream or a group opens.
        if (_options.Name is not null)
        {
            Local.ActivePeerConnected = peer => peerNames.RequestName(peer, mayArriveInHandshake: Groups.Drivers.Length > 0);
            Local.PeerNameReceived = peerNames.Update;
        }

        if (!_options.SharesStatus)
            return;
        Local.Router.Register(WireProtocol.Status, new StatusHandler(NetworkId, source, Local.Links, healthExchange));
        Local.Router.Register(WireProtocol.Cluster, new ClusterHandler(Groups)); // serves requests to repair or export a group
    }
}
