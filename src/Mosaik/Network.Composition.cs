using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Discovery.Driver.Rust;
using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Backups.Driver;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Quotas.Driver;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Jobs;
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
using Mosaik.Services.Driver;
using Mosaik.Streams.Driver;
using Mosaik.Waiting;

namespace Mosaik;

/// <content>Creates the node's transport and subsystems.</content>
public sealed partial class Network
{
    private IEnumerable<(EndpointAddress Known, IReadOnlyList<DnsEndPoint> Hosts)> SeedsWithId =>
        _options.Peers.Where(static p => !PeerSetting.HasPrefix(p)).Select(EndpointAddress.Split).Where(p => p.Known.Id != Local.Id);

    private IEnumerable<DnsEndPoint> DnsSeeds => _options.Peers.Select(PeerSetting.HostOf).OfType<DnsEndPoint>().Distinct();

    private bool HasSockets => _options is { TransportFactory: null, SocketFactory: null, RelayOnly: false };

    private static ITransport Bind(NetworkOptions options, SecretKey secretKey, ILoggerFactory? loggers)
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

    /// <summary>Creates a node's subsystems in startup order.</summary>
    private static IEnumerable<ISubsystem> Compose(Network network) => Compose(network, static n => n.CreateGossip());

    /// <summary>
    /// Creates the subsystems with a custom gossip implementation. If <paramref name="createGossip"/> returns null, gossip is disabled and
    /// peer entries are refreshed by catalog synchronization instead.
    /// </summary>
    internal static IEnumerable<ISubsystem> Compose(Network network, Func<Network, IGossip?> createGossip) =>
    [
        network.AddDiscovery(network._options.Discovery.IsObserver ? null : createGossip(network)), .. network.AddSearches(), network.AddStreams(),
        network.AddGroups(), network.AddProtocols(),
    ];

    private ILogger LoggerOf(string module) =>
        (ILogger?)_loggers?.CreateLogger("Mosaik." + module) ?? NullLogger.Instance;

    internal GossipDriver CreateGossip()
    {
        var logger = LoggerOf("Discovery.Gossip");
        var meter = MosaikDiagnostics.MeterOf(_options.MeterFactory);
        var driver = new GossipDriver(GossipContext.Of(Local, _options.Discovery.Gossip, _options.Random, meter, logger));
        Local.Router.Register(WireProtocol.Announce, driver);
        return driver;
    }

    private DiscoveryDriver AddDiscovery(IGossip? gossip)
    {
        var logger = LoggerOf("Discovery");
        var meter = MosaikDiagnostics.MeterOf(_options.MeterFactory);
        var options = _options.Discovery with
        {
            BootstrapPeers = [.. _options.Discovery.BootstrapPeers, .. SeedsWithId.Select(static p => p.Known)],
        };
        var driver = new DiscoveryDriver(Local, options, _options.Random, meter, logger, gossip);
        _discovery = new NetworkDiscovery(driver);
        ExpectUnconfiguredPeers(driver.InitialSync);
        driver.Seeds.IsSearching = _options.Mdns || _options.DhtNodes.Count > 0;
        driver.Seeds.IsPortClosed = _options.PortProbe ?? (HasSockets ? static (at, end) => ClosedPortProbe.IsClosedAsync(at, static () => true, end) : null);
        foreach (var name in DnsSeeds)
            driver.Seeds.Expect(name);
        return driver;
    }

    /// <summary>
    /// Configures the initial sync to wait for peers that are not known in advance: peers found through DNS, mDNS or the DHT, and peers
    /// that know this node from an earlier run and may connect to it.
    /// </summary>
    private void ExpectUnconfiguredPeers(InitialSyncTracker initialSync)
    {
        initialSync.LooksForPeers = _options.Mdns || _options.DhtNodes.Count > 0 || DnsSeeds.Any();

        // For mDNS, wait 2.5 s, because the first query is sent after 0.7 s and may be lost.
        if (_options.Mdns || _options.DhtNodes.Count > 0)
            initialSync.ExpectSearch(_options.DhtNodes.Count > 0 ? InitialSyncTracker.ResponseTimeout : TimeSpan.FromSeconds(2.5));
        var hasStableId = _options.SecretKey is not null || _data is not null;
        var hasStableAddress = _options.BindAddresses.Any(static at => at.Port != 0) || _options.Relay.Urls.Count > 0
            || _options.TransportFactory is not null;
        if ((hasStableId && hasStableAddress) || DnsSeeds.Any())
            initialSync.ExpectInboundPeers();
    }

    /// <summary>Creates the subsystems that search for peers through DNS, mDNS and the DHT, as configured.</summary>
    private IEnumerable<ISubsystem> AddSearches()
    {
        (PeerId, DnsEndPoint)[] hosts = [.. SeedsWithId.SelectMany(static p => p.Hosts.Select(host => (p.Known.Id, host))).Distinct()];
        if (hosts.Length > 0)
            yield return new HostNameSearch(Local, Discovery, hosts, _options.HostLookup, LoggerOf("Discovery"));
        if (DnsSeeds.Any())
            yield return new DnsPeerSearch(Discovery.Driver, [.. DnsSeeds], _options.HostLookup);

        var interfaces = _options.MdnsInterfaces.Count == 0 ? null : _options.MdnsInterfaces;
        if (_options.Mdns)
        {
            CheckInterfaces(_options.MdnsInterfaces);
            var multicast = new UdpMulticast(interfaces);
            yield return new MdnsSearch(Local, Discovery.Driver, _options.Random, LoggerOf("Discovery"), multicast);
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
        yield return _options.DhtScheme == DhtScheme.SlotChain
            ? new SlotSearch(Local, Discovery.Driver, dht, LoggerOf("Discovery"))
            : new SharedRecordSearch(Local, Discovery.Driver, dht, LoggerOf("Discovery"));
    }

    /// <summary>Logs the configured network interfaces that do not exist. This is not an error, because an interface may appear later.</summary>
    private void CheckInterfaces(IReadOnlyList<string> wanted)
    {
        if (wanted.Count == 0 || LocalInterfaces.Names() is not { Count: > 0 } names)
            return;
        if (wanted.Except(names, StringComparer.Ordinal).ToArray() is { Length: > 0 } missing)
            DiscoveryLog.NoSuchInterface(LoggerOf("Discovery"), string.Join(", ", missing), string.Join(", ", names));
    }

    private StreamsSubsystem AddStreams()
    {
        var context = new StreamContext(Discovery, LoggerOf("Streams"))
        {
            Options = _options.Streams,
            IsFormatImplicit = _options.Policy.IsFormatImplicit,
            RejectsUnsafeTickets = _options.Groups.Policy.IsStrict,
            DefaultFormat = _options.Format,
            Metrics = new StreamMetrics(MosaikDiagnostics.MeterOf(_options.MeterFactory), NetworkId),
            Failure = () => Local.Failure,
            Stopping = _termination.Token,
        };
        var subsystem = new StreamsSubsystem(Local, context);
        _streams = subsystem.Streams;
        return subsystem;
    }

    private ProtocolsSubsystem AddProtocols()
    {
        var subsystem = new ProtocolsSubsystem(Local, Discovery, LoggerOf("Protocols"));
        _protocols = new NetworkProtocols(subsystem);
        return subsystem;
    }

    private GroupsSubsystem AddGroups()
    {
        var context = new GroupsContext(Discovery, LoggerOf("Groups"))
        {
            Options = _options.Groups,
            DefaultFormat = _options.Format,
            Data = _data,
            Budget = new NodeBudget(
                QuotaSetting.Parse(_options.MemoryQuota),
                _data is null ? null : QuotaSetting.Parse(_options.DiskQuota),
                _options.Resources ?? (_options.Scheduler is not IContinuationScheduler && _options.Disk.Disk is null ? new SystemProbe() : null)),
            Profile = (_options.Zone, _options.SharesStatus ? Local.Name : null),
            ClusterId = _options.ClusterId is { } cluster ? Guid.Parse(cluster) : null,
            VoteHandoverTime = _options.ShutdownTimeout * VoteHandoverShare,
            DefaultSafety = _options.Replicas is { } replicas ? Safety.Majority(replicas) : Safety.Available,
            Meter = MosaikDiagnostics.MeterOf(_options.MeterFactory),
        };
        var subsystem = new GroupsSubsystem(Local, context);
        _groups = subsystem.Groups;
        context.Backup = _options.ParseBackupSettings() is { } backup ? new NodeBackup(_groups, backup) : null;
        var services = new ServiceRegistry(_groups);
        _collections = new NetworkCollections(services, Streams, LoggerOf("Collections"));
        _groups.BeforeLeaving = services.BeforeLeavingAsync;
        context.Budget.LimitDecoded = limit =>
        {
            Collections.Decoded.Limit = limit;
            return Collections.Decoded.Bytes;
        };
        _jobs = new NetworkJobs(services, LoggerOf("Jobs"));
        AddMonitor();
        return subsystem;
    }

    private void AddMonitor()
    {
        var peerNames = new PeerNameCache(Local);
        var seeds = DnsSeeds.Count() + SeedsWithId.Sum(static peer => Math.Max(1, peer.Hosts.Count)) + _options.Discovery.BootstrapPeers.Length
            + (_options.Mdns ? 1 : 0) + (_options.DhtNodes.Count > 0 ? 1 : 0);
        var source = new StatusSource(Discovery, Streams, Groups, Jobs, peerNames, seeds);
        _monitor = new NetworkMonitor(Local, source, settings => new Watcher(Discovery, source, settings, HasSockets ? ClosedPortProbe.IsClosedAsync : null));
        _ = Local.Findings.Register(() => source.ReadFindings(_options.HungJobTime));
        if (_options.ReportsHealth || _options.PrometheusEndpoint is not null)
        {
            Local.StartBackgroundTask(new HealthReporter(Local, _monitor.Watch, MosaikDiagnostics.MeterOf(_options.MeterFactory), LoggerOf("Health")).RunAsync);
            if (_options.Replicas > 1)
                Local.WaitingLogLevel = LogLevel.Information;
        }

        if (_options.Name is not null)
            Local.ActivePeerConnected = peerNames.RequestName;
        if (!_options.SharesStatus)
            return;
        Local.Router.Register(WireProtocol.Status, new StatusHandler(NetworkId, source, Local.Links));
        Local.Router.Register(WireProtocol.Cluster, new ClusterHandler(Groups));
    }
}
