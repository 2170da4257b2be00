using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>
/// What a node with relays does about the router in front of it: finds out how that shows it, has it forward a port, and guesses ports
/// (docs/protocol/routers.md).
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class Traversal : IAsyncDisposable
{
    private readonly QuicTransport _transport;
    private readonly AddressFinder _finder;
    private readonly PortMapper? _mapper;
    private readonly TaskSet _tasks;
    private readonly Action _changed;
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationTokenSource _abort = new();
    private OutsideView? _view;

    /// <summary>Sends nothing before <see cref="Start"/>.</summary>
    /// <param name="transport">Whose it is.</param>
    /// <param name="endpoint">Its endpoint.</param>
    /// <param name="options">Its options.</param>
    /// <param name="changed">Called when <see cref="Addresses"/> may have changed. Quick, must not throw.</param>
    /// <param name="found">Called when a port was guessed with a peer. Likewise.</param>
    /// <param name="logger">The log.</param>
    public Traversal(QuicTransport transport, QuicEndpoint endpoint, TransportOptions options, Action changed, Action<PeerId> found, ILogger logger)
    {
        (_transport, _changed) = (transport, changed);
        _tasks = new TaskSet(options.Scheduler);
        _finder = new AddressFinder(() => transport.Guarded, () => transport.DirectPeers(), transport.AskRelaysAsync, options.TimeProvider, options.Scheduler);
        // Sockets of the application's own are not those of this host.
        if (options is { PortMapping: true, SocketFactory: null })
            _mapper = new PortMapper(options, FindPlace, Publish, logger);
        if (options.PortGuessing)
        {
            var local = transport.LocalEndPoints.Select(static e => e.Address).FirstOrDefault(static a => IsIpv4(a) && !IPAddress.IsLoopback(a));
            Guesser = new PortGuesser(endpoint, local ?? IPAddress.Any, options, _tasks, found, logger, _stop.Token);
        }
    }

    /// <summary>Null if ports are not guessed.</summary>
    public PortGuesser? Guesser { get; }

    /// <summary>
    /// Where others may reach the node through its router, the best first. Not where a router shows it to one of them only: that lets
    /// nobody else in.
    /// </summary>
    public IReadOnlyList<IPEndPoint> Addresses =>
        [.. new[] { _mapper?.Mapped, Volatile.Read(ref _view) is { Steadiness: not Steadiness.Varying } view ? view.Address : null }.OfType<IPEndPoint>().Distinct()];

    /// <summary>Begins to ask relays.</summary>
    public void Start()
    {
        _tasks.Start(() => _finder.RunAsync(OnAnswers, _stop.Token));
        if (_mapper is not null)
            _tasks.Start(() => _mapper.RunAsync(_stop.Token, _abort.Token));
    }

    /// <summary>There may be a relay to ask.</summary>
    public void OnRelayFound() => _finder.AskSoon();

    /// <summary>This machine may be on another network.</summary>
    public void OnNetworkChanged()
    {
        _finder.OnMoved();
        _mapper?.OnNetworkChanged();
    }

    /// <summary>Begins nothing more, and gives the mapped port back.</summary>
    public void Stop() => _stop.Cancel();

    /// <summary>The same without a word to the router.</summary>
    public void Abort()
    {
        _abort.Cancel();
        Stop();
    }

    /// <summary>Stops, and waits for that.</summary>
    public ValueTask DisposeAsync()
    {
        Stop();
        return _tasks.WhenEmptyAsync();
    }

    private static bool IsIpv4(IPAddress address) => address.AddressFamily == AddressFamily.InterNetwork;

    private void OnAnswers(IReadOnlyList<(IPEndPoint Seen, IPAddress? Asked)> answers)
    {
        var view = OutsideView.Of(answers, _transport.LocalAddresses, _mapper?.Mapped);
        Volatile.Write(ref _view, view);
        _mapper?.OnSeenAt(view?.Address.Address is { } address && IsIpv4(address) ? address : null);
        Publish();
    }

    private void Publish()
    {
        // Everybody gets in at a mapped port.
        Guesser?.SetView(_mapper?.Mapped is null && Volatile.Read(ref _view) is { } view && IsIpv4(view.Address.Address) ? view : null);
        _changed();
    }

    private MappingPlace? FindPlace(IPAddress seenAt) =>
        LocalInterfaces.WayOutTo(seenAt) is var (own, gateway) && DialOrder.IsPrivate(own)
        && _transport.LocalAddresses.FirstOrDefault(e => e.Address.Equals(own)) is { } inside
            ? new MappingPlace(gateway, inside, seenAt)
            : null;
}
