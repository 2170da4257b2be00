using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Mdns;
using Mosaik.Mdns.Driver;
using Mosaik.Mdns.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>Discovers peers and announces this node through multicast DNS (docs/protocol/discovery.md#on-the-local-network).</summary>
/// <remarks>
/// mDNS announcements are unauthenticated, so they serve only as address hints. This node contacts a node only if its announcement carries
/// the network marker, a short hash of the network id and its key. Other nodes' addresses are recorded in case the application connects to them.
/// </remarks>
internal sealed class MdnsSearch : ISubsystem, IAddressLookup
{
    private const string Service = "_mosaik._udp.local";
    private const string RelayTxtKey = "relay";
    private const string NetworkTxtKey = "mosaik-net";
    private const int MarkerBytes = 8;

    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly List<(PeerId Peer, Completion Found)> _lookups = [];
    private readonly LocalNode _node;
    private readonly DiscoveryDriver _discovery;
    private readonly ILogger _logger;
    private readonly MdnsDriver _driver;
    private readonly string _serviceInstanceName;
    private readonly string[] _networkMarkers; // this node announces the first

    public MdnsSearch(LocalNode node, DiscoveryDriver discovery, RandomSource random, ILogger logger, IMulticastTransport multicast)
    {
        _node = node;
        _discovery = discovery;
        _logger = logger;
        _serviceInstanceName = Base32.Encode(node.Id.AsSpan());
        _networkMarkers = [.. node.RecordIds.Select(static id => Convert.ToHexStringLower(id.Derive("mosaik.mdns.v1").AsSpan()[..MarkerBytes]))];
        var options = new MdnsOptions
        {
            Service = Service,
            NormalizeInstance = static label => PeerId.TryParse(label, null, out var id) ? Base32.Encode(id.AsSpan()) : null,
            GetLocalAnnouncement = CreateAnnouncement,
            IsIsolated = () => discovery.IsIsolated,
            OnAnnouncement = OnAnnouncement,
            OnAvailabilityChanged = OnAvailabilityChanged,
            OnFirstRoundFinished = () => discovery.FirstRound.OnSearchFinished(Name),
            Random = random.NextDouble,
            TimeProvider = node.Links.TimeProvider,
            Scheduler = node.Links.Scheduler,
        };
        _driver = new MdnsDriver(options, multicast);
        discovery.FirstRound.AddSearch(Name);
    }

    public string Name => "mDNS discovery";

    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        _node.AddLookup(this);
        return default;
    }

    public void OnOnline() => _driver.Start();

    public ValueTask LeaveAsync(CancellationToken cancellationToken) => DisposeAsync(); // stops answering queries

    public ValueTask DisposeAsync() => _driver.DisposeAsync();

    public async ValueTask<IReadOnlyList<TransportAddress>> LookupAsync(PeerId peer, CancellationToken cancellationToken)
    {
        var lookup = (peer, Found: new Completion(_node.Links.Scheduler));
        lock (_lock)
            _lookups.Add(lookup);
        _driver.BoostQueryRate();
        using var deadline = new Deadline(_node.Links.TimeProvider, LookupTimeout, "The mDNS lookup", peer, null, cancellationToken);
        try
        {
            await lookup.Found.WaitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            return [];
        }
        finally
        {
            lock (_lock)
                _lookups.Remove(lookup);
        }

        return _node.GetKnownAddresses(peer);
    }

    private MdnsAnnouncement CreateAnnouncement(IReadOnlyCollection<IPAddress> interfaceAddresses)
    {
        // A host with many addresses publishes only some of them, but the peers on an interface need that interface's addresses.
        var own = _node.Endpoint.LocalAddresses.Where(e => interfaceAddresses.Contains(e.Address)).Select(static e => new TransportAddress.Ip(e));
        var address = _node.Address;
        if (address.EndPoints.Count() == EndpointAddress.MaxPublishedEndPoints)
            address = EndpointAddress.CreatePublishable(_node.Id, [.. own, .. address.Addresses], keepLoopback: false);

        // An observer (a read-only node) omits the marker, so that peers do not contact it.
        ImmutableArray<string> txtStrings = _discovery.Options.IsObserver ? [] : [$"{NetworkTxtKey}={_networkMarkers[0]}"];
        if (address.Addresses.OfType<TransportAddress.Relay>().FirstOrDefault() is { } relay)
            txtStrings = txtStrings.Add($"{RelayTxtKey}={relay.Url}");
        return new MdnsAnnouncement(_serviceInstanceName, [.. address.EndPoints], txtStrings);
    }

    private void OnAnnouncement(MdnsAnnouncement announcement, TimeSpan lifetime, bool isNewOrMoved)
    {
        var peer = PeerId.Parse(announcement.Instance, null); // already validated by the mDNS driver
        IEnumerable<TransportAddress> addresses = announcement.EndPoints.Select(static e => new TransportAddress.Ip(e));
        if (announcement.TxtStrings.FindValue(RelayTxtKey) is { } url && RelayUrl.IsCanonical(url))
            addresses = addresses.Append(new TransportAddress.Relay(url));
        _node.UpdateAddresses((book, now) => book.Add(peer, AddressSource.Mdns, addresses, now, lifetime));
        lock (_lock)
        {
            foreach (var (_, completion) in _lookups.Where(l => l.Peer == peer))
                completion.TrySetResult();
        }

        // A node without gossip neighbors contacts the peer after every announcement, because earlier attempts may have failed. A peer with
        // another of the markers may not recognize this node's, so it depends on being contacted when it returns with the same address.
        var markerIndex = Array.IndexOf(_networkMarkers, announcement.TxtStrings.FindValue(NetworkTxtKey));
        if (markerIndex >= 0 && (isNewOrMoved || _discovery.IsIsolated || (markerIndex > 0 && !_discovery.State.SignedEntries.ContainsKey(peer))))
            _discovery.OnPeerHint(peer);
        if (isNewOrMoved)
            DiscoveryLog.MdnsPeerFound(_logger, peer, string.Join(", ", announcement.EndPoints));
    }

    private void OnAvailabilityChanged(Exception? error)
    {
        if (error is null)
            DiscoveryLog.MdnsStarted(_logger);
        else
            DiscoveryLog.MdnsUnavailable(_logger, (error as SocketException)?.SocketErrorCode.ToString() ?? error.Message);
    }
}
