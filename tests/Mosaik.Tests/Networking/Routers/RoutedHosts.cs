using System.Net;
using Mosaik.Quic;
using Mosaik.Relay.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Networking.Routers;

/// <summary>How a NAT assigns external ports.</summary>
public enum PortAllocation
{
    /// <summary>The socket's own port, for all destinations.</summary>
    Preserved,

    /// <summary>One random port, for all destinations.</summary>
    Remapped,

    /// <summary>A random port per destination.</summary>
    Randomized,

    /// <summary>The next free port per destination.</summary>
    Sequential,
}

/// <summary>Simulates hosts behind port-restricted NATs, and a public STUN server, in virtual time.</summary>
internal sealed class RoutedHosts(SimulationScheduler scheduler, RandomSource random)
{
    private static readonly TimeSpan Local = TimeSpan.FromMilliseconds(1), Far = TimeSpan.FromMilliseconds(10);

    private readonly List<Router> _routers = [];
    private readonly Dictionary<IPEndPoint, Socket> _sockets = [];
    private int _lastHost;
    private int _lastPort = 40_000;

    public static IPEndPoint Stun { get; } = IPEndPoint.Parse("198.51.100.9:3478");

    public int OpenSockets => _sockets.Count;

    public Router AddRouter(PortAllocation ports)
    {
        _routers.Add(new Router(IPAddress.Parse($"203.0.113.{_routers.Count + 1}"), ports));
        return _routers[^1];
    }

    /// <summary>The socket factory of a new host.</summary>
    public Func<IPEndPoint, IDatagramSocket> AddHost(Router router)
    {
        var address = IPAddress.Parse($"192.168.1.{++_lastHost}");
        return at =>
        {
            var socket = new Socket(this, router, new IPEndPoint(address, at.Port == 0 ? ++_lastPort : at.Port));
            _sockets.Add(socket.LocalEndPoint, socket);
            return socket;
        };
    }

    private void Send(Socket from, IPEndPoint to, byte[] bytes)
    {
        var router = from.Router;
        if (to.Address.GetAddressBytes()[0] == 192)
        {
            if (!router.IsolatesHosts && _sockets.GetValueOrDefault(to)?.Router == router)
                After(Local, () => Deliver(from.LocalEndPoint, to, bytes));
            return;
        }

        var outside = router.Translate(from.LocalEndPoint, to, random);
        if (to.Equals(Stun))
        {
            var answer = new byte[StunBinding.MaxResponseLength];
            After(2 * Far, () => RouteInbound(Stun, outside, answer[..StunBinding.HandleRequest(answer, bytes, outside)]));
        }
        else if (!to.Address.Equals(router.Address) || router.Hairpins)
        {
            After(to.Address.Equals(router.Address) ? Local : Far, () => RouteInbound(outside, to, bytes));
        }
    }

    private void RouteInbound(IPEndPoint from, IPEndPoint to, byte[] bytes)
    {
        if (_routers.Find(router => router.Address.Equals(to.Address))?.Mappings.GetValueOrDefault((to.Port, from)) is { } inside)
            Deliver(from, inside, bytes);
    }

    private void Deliver(IPEndPoint from, IPEndPoint to, byte[] bytes)
    {
        var receiver = _sockets.GetValueOrDefault(to)?.Receiver;
        receiver?.OnReceived(new ReceivedDatagrams(bytes) { Length = bytes.Length, Remote = from });
        receiver?.OnDrained();
    }

    private void After(TimeSpan delay, Action action) => scheduler.TimeProvider.CreateTimer(_ => action(), null, delay, Timeout.InfiniteTimeSpan);

    internal sealed class Router(IPAddress address, PortAllocation ports)
    {
        private readonly Dictionary<(IPEndPoint Inside, IPEndPoint? To), int> _ports = [];
        private readonly HashSet<int> _taken = [];

        public IPAddress Address => address;

        /// <summary>Whether datagrams from inside to the NAT's external address are looped back.</summary>
        public bool Hairpins { get; set; }

        public bool IsolatesHosts { get; set; }

        /// <summary>The NAT table: maps an external port and a permitted remote endpoint to the internal endpoint.</summary>
        public Dictionary<(int Port, IPEndPoint Remote), IPEndPoint> Mappings { get; } = [];

        public IPEndPoint Translate(IPEndPoint inside, IPEndPoint to, RandomSource random)
        {
            var key = (inside, ports is PortAllocation.Randomized or PortAllocation.Sequential ? to : null);
            while (!_ports.ContainsKey(key))
            {
                var port = ports switch { PortAllocation.Preserved => inside.Port, PortAllocation.Sequential => 65_400 + _taken.Count, _ => 1024 + random.NextBelow(64_512) };
                port = port > IPEndPoint.MaxPort ? port - 64_512 : port;
                if (_taken.Add(port))
                    _ports.Add(key, port);
            }

            Mappings[(_ports[key], to)] = inside;
            return new IPEndPoint(address, _ports[key]);
        }
    }

    private sealed class Socket(RoutedHosts hosts, Router router, IPEndPoint local) : IDatagramSocket
    {
        public IPEndPoint LocalEndPoint => local;

        public int MaxSegments => 1;

        public Router Router => router;

        public IDatagramReceiver? Receiver { get; private set; }

        public void Start(IDatagramReceiver receiver) => Receiver = receiver;

        public DatagramSendResult Send(in OutgoingDatagrams datagrams)
        {
            hosts.Send(this, datagrams.Remote, datagrams.Payload.ToArray());
            return DatagramSendResult.Sent;
        }

        public void Dispose()
        {
            if (hosts._sockets.GetValueOrDefault(local) == this)
                hosts._sockets.Remove(local);
        }
    }
}
