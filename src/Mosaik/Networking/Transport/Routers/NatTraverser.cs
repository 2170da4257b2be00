using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>
/// Coordinates NAT traversal for a node that uses relays (docs/protocol/routers.md). The finder asks relays and peers at which address they
/// see this node, and their answers form the "observation". The mapper then asks the router to forward a port. Without such a mapping, the
/// guesser searches for a path to each relayed peer by trying many ports.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class NatTraverser : IAsyncDisposable
{
    private readonly QuicTransport _transport;
    private readonly AddressFinder _finder;
    private readonly PortMapper? _mapper;
    private readonly TaskSet _tasks;
    private readonly Action _onAddressesChanged;
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationTokenSource _abort = new();
    private NatObservation? _observation;

    /// <summary>Creates the components. Nothing is sent before <see cref="Start"/>. The callbacks must not block or throw.</summary>
    public NatTraverser(
        QuicTransport transport, QuicEndpoint endpoint, TransportOptions options,
        Action onAddressesChanged, Action<PeerId> onPathFound, ILogger logger)
    {
        _transport = transport;
        _onAddressesChanged = onAddressesChanged;
        _tasks = new TaskSet(options.Scheduler);
        _finder = new AddressFinder(
            () => transport.AuthenticatedTransport, () => transport.DirectPeerProvider(), transport.QueryRelaysAsync,
            options.TimeProvider, options.Scheduler);
        // Sockets from a custom factory are not operating system sockets, so the router cannot map a port to them.
        if (options is { PortMapping: true, SocketFactory: null })
            _mapper = new PortMapper(options, FindMappingTarget, NotifyAddressesChanged, logger);
        if (options.PortGuessing)
        {
            var localAddress = transport.LocalEndPoints.Select(static e => e.Address)
                .FirstOrDefault(static a => IsIpv4(a) && !IPAddress.IsLoopback(a));
            Guesser = new PortGuesser(endpoint, localAddress ?? IPAddress.Any, options, _tasks, onPathFound, logger, _stop.Token);
        }
    }

    /// <summary>Tries many ports to find a path through a symmetric NAT. Null if port guessing is disabled.</summary>
    public PortGuesser? Guesser { get; }

    /// <summary>The node's external addresses, best first.</summary>
    public IReadOnlyList<IPEndPoint> Addresses => [.. new[] { _mapper?.MappedAddress, UsableObservedAddress }.OfType<IPEndPoint>().Distinct()];

    // A symmetric NAT's address works only for the peer that observed it.
    private IPEndPoint? UsableObservedAddress =>
        Volatile.Read(ref _observation) is { Behavior: not NatBehavior.Symmetric } observation ? observation.Address : null;

    public void Start()
    {
        _tasks.Start(() => _finder.RunAsync(OnAddressesObserved, _stop.Token));
        if (_mapper is not null)
            _tasks.Start(() => _mapper.RunAsync(_stop.Token, _abort.Token));
    }

    /// <summary>Called when a relay may have become available for address discovery.</summary>
    public void OnRelayFound() => _finder.QueryNow();

    /// <summary>Called when the host may have joined another network.</summary>
    public void OnNetworkChanged()
    {
        _finder.OnNetworkChanged();
        _mapper?.OnNetworkChanged();
    }

    /// <summary>Stops all activity and releases the port mapping.</summary>
    public void Stop() => _stop.Cancel();

    /// <summary>Stops without releasing the port mapping.</summary>
    public void Abort()
    {
        _abort.Cancel();
        Stop();
    }

    /// <summary>Stops and waits for the background tasks.</summary>
    public ValueTask DisposeAsync()
    {
        Stop();
        return _tasks.WhenEmptyAsync();
    }

    private static bool IsIpv4(IPAddress address) => address.AddressFamily == AddressFamily.InterNetwork;

    private void OnAddressesObserved(IReadOnlyList<(IPEndPoint Observed, IPAddress? Observer)> reports)
    {
        var observation = NatObservation.FromReports(reports, _transport.LocalAddresses, _mapper?.MappedAddress);
        Volatile.Write(ref _observation, observation);
        _mapper?.OnAddressObserved(observation?.Address.Address is { } address && IsIpv4(address) ? address : null);
        NotifyAddressesChanged();
    }

    private void NotifyAddressesChanged()
    {
        // Guessing is unnecessary with a mapped port, which every peer can reach.
        var observation = _mapper?.MappedAddress is null ? Volatile.Read(ref _observation) : null;
        Guesser?.SetObservation(observation is not null && IsIpv4(observation.Address.Address) ? observation : null);
        _onAddressesChanged();
    }

    // Finds the router to ask for a port mapping. There is a NAT to configure only if this host's address (route.Own) is private.
    private MappingTarget? FindMappingTarget(IPAddress observed)
    {
        if (LocalInterfaces.FindRouteTo(observed) is not { } route || !EndpointAddress.IsPrivate(route.Own))
            return null;
        var internalEndPoint = _transport.LocalAddresses.FirstOrDefault(e => e.Address.Equals(route.Own));
        return internalEndPoint is null ? null : new MappingTarget(route.Gateway, internalEndPoint, observed);
    }
}
