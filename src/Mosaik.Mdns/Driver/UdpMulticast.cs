using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Mosaik.Mdns.Protocol;

namespace Mosaik.Mdns.Driver;

/// <summary>Multicast over UDP, with one socket per IP version. The sockets share the mDNS port with other programs.</summary>
/// <param name="interfaces">The names of the interfaces to use, or null to use all interfaces except loopback.</param>
/// <param name="port">The port. Only tests override it.</param>
internal sealed class UdpMulticast(IReadOnlyCollection<string>? interfaces = null, int port = UdpMulticast.MdnsPort) : IMulticastTransport
{
    private const int MdnsPort = 5353;
    private const int HopLimit = 16;

    private static readonly IPEndPoint Ipv4Group = new(IPAddress.Parse("224.0.0.251"), 0);
    private static readonly IPEndPoint Ipv6Group = new(IPAddress.Parse("ff02::fb"), 0);

    private readonly Lock _lock = new();
    private readonly HashSet<(int Index, bool IsIpv6)> _memberships = [];
    private readonly Dictionary<int, IPAddress[]> _addressesByInterface = [];
    private readonly List<Task> _receiveLoops = [];
    private Socket? _ipv4Socket;
    private Socket? _ipv6Socket;
    private Action<MulticastDatagram>? _onReceived;
    private Action? _onInterfacesChanged;
    private bool _disposed;

    /// <summary>
    /// Whether the IPv4 group is joined through the interface's address. macOS ignores an index there, and would select the default route.
    /// Other systems use the index, because several interfaces can have the same address.
    /// </summary>
    public bool JoinsByAddress { get; init; } = OperatingSystem.IsMacOS();

    public void Start(Action<MulticastDatagram> onReceived, Action onInterfacesChanged)
    {
        (_onReceived, _onInterfacesChanged) = (onReceived, onInterfacesChanged);
        NetworkChange.NetworkAddressChanged += OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged += OnAddressChanged; // the only event that Linux raises for IPv6 address changes
    }

    public IReadOnlyList<MulticastInterface> JoinGroups()
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            SocketException? error = null;
            _ipv4Socket ??= TryOpen(AddressFamily.InterNetwork, ref error);
            _ipv6Socket ??= TryOpen(AddressFamily.InterNetworkV6, ref error);
            if (_ipv4Socket is null && _ipv6Socket is null)
                throw error!; // not null: set by the failed TryOpen
            var candidates = new List<(int Index, IPAddress Address)>();
            _addressesByInterface.Clear();
            foreach (var properties in NetworkInterface.GetAllNetworkInterfaces().Where(IsEligible).Select(static nic => nic.GetIPProperties()))
            {
                foreach (var candidate in GetAddressFamilies(properties))
                {
                    candidates.Add(candidate);
                    _addressesByInterface[candidate.Index] = [.. properties.UnicastAddresses.Select(static u => u.Address)];
                }
            }

            _memberships.IntersectWith(candidates.Select(ToMembership)); // the OS drops the group memberships of a removed interface
            return
            [
                .. candidates.Where(TryJoin).Select(ToMembership).GroupBy(static membership => membership.Index)
                    .Select(static joined => new MulticastInterface(joined.Key, joined.Any(static membership => !membership.IsIpv6))),
            ];
        }
    }

    public IReadOnlyCollection<IPAddress> GetAddresses(int networkInterface)
    {
        lock (_lock)
            return _addressesByInterface.GetValueOrDefault(networkInterface) ?? [];
    }

    public void Send(int networkInterface, bool overIpv6, ReadOnlySpan<byte> message)
    {
        lock (_lock)
        {
            if ((overIpv6 ? _ipv6Socket : _ipv4Socket) is not { } socket)
                return;
            try
            {
                if (overIpv6)
                    socket.SetSocketOption(SocketOptionLevel.IPv6, SocketOptionName.MulticastInterface, networkInterface);
                else
                    socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.MulticastInterface, IPAddress.HostToNetworkOrder(networkInterface));
                socket.SendTo(message, SocketFlags.None, new IPEndPoint((overIpv6 ? Ipv6Group : Ipv4Group).Address, port));
            }
            catch (SocketException)
            {
                // The interface was just removed (an address change event will follow), or the network rejected the datagram.
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        NetworkChange.NetworkAddressChanged -= OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged -= OnAddressChanged;
        Task[] loops;
        lock (_lock)
        {
            _disposed = true;
            _ipv4Socket?.Dispose();
            _ipv6Socket?.Dispose();
            loops = [.. _receiveLoops];
        }

        await Task.WhenAll(loops).ConfigureAwait(false);
    }

    private void OnAddressChanged(object? sender, EventArgs e) => _onInterfacesChanged?.Invoke();

    private bool IsEligible(NetworkInterface nic) =>
        nic.OperationalStatus is OperationalStatus.Up or OperationalStatus.Unknown
        && (interfaces?.Contains(nic.Name, StringComparer.Ordinal)
            ?? (nic.SupportsMulticast && nic.NetworkInterfaceType != NetworkInterfaceType.Loopback));

    private static (int Index, bool IsIpv6) ToMembership((int Index, IPAddress Address) candidate) =>
        (candidate.Index, candidate.Address.AddressFamily == AddressFamily.InterNetworkV6);

    /// <summary>Returns the interface's index and first address for each IP version that has a socket.</summary>
    private IEnumerable<(int Index, IPAddress Address)> GetAddressFamilies(IPInterfaceProperties properties)
    {
        var addresses = properties.UnicastAddresses.Select(static u => u.Address).ToLookup(static address => address.AddressFamily);
        if (_ipv4Socket is not null && addresses[AddressFamily.InterNetwork].FirstOrDefault() is { } ipv4)
            yield return (properties.GetIPv4Properties().Index, ipv4);
        if (_ipv6Socket is not null && addresses[AddressFamily.InterNetworkV6].FirstOrDefault() is { } ipv6)
            yield return (properties.GetIPv6Properties().Index, ipv6);
    }

    private bool TryJoin((int Index, IPAddress Address) candidate)
    {
        var networkInterface = ToMembership(candidate);
        if (_memberships.Contains(networkInterface))
            return true;
        try
        {
            var (index, isIpv6) = networkInterface; // GetAddressFamilies lists only the IP versions that have a socket
            if (isIpv6)
                _ipv6Socket!.SetSocketOption(SocketOptionLevel.IPv6, SocketOptionName.AddMembership, new IPv6MulticastOption(Ipv6Group.Address, index));
            else if (JoinsByAddress)
                _ipv4Socket!.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.AddMembership, new MulticastOption(Ipv4Group.Address, candidate.Address));
            else
                _ipv4Socket!.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.AddMembership, new MulticastOption(Ipv4Group.Address, index));
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            // The membership still exists, because the interface was down only briefly.
        }
        catch (SocketException)
        {
            return false; // the interface does not support multicast
        }

        return _memberships.Add(networkInterface);
    }

    private Socket? TryOpen(AddressFamily family, ref SocketException? error)
    {
        var isIpv6 = family == AddressFamily.InterNetworkV6;
        Socket? socket = null;
        try
        {
            socket = new Socket(family, SocketType.Dgram, ProtocolType.Udp);
            if (isIpv6)
                socket.DualMode = false; // IPv4 uses a separate socket
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
            var level = isIpv6 ? SocketOptionLevel.IPv6 : SocketOptionLevel.IP;
            socket.SetSocketOption(level, SocketOptionName.MulticastTimeToLive, HopLimit);
            socket.SetSocketOption(level, SocketOptionName.MulticastLoopback, true);
            socket.Bind(new IPEndPoint(isIpv6 ? IPAddress.IPv6Any : IPAddress.Any, port));
            _memberships.RemoveWhere(j => j.IsIpv6 == isIpv6);
            _receiveLoops.RemoveAll(static l => l.IsCompleted);
            _receiveLoops.Add(ReceiveAsync(socket, isIpv6));
            return socket;
        }
        catch (SocketException e)
        {
            error = e;
            socket?.Dispose();
            return null;
        }
    }

    private async Task ReceiveAsync(Socket socket, bool isIpv6)
    {
        await Task.Yield(); // leave the caller's thread, which holds the lock
        var buffer = new byte[MdnsMessage.MaxReceiveLength];
        var anyEndPoint = new IPEndPoint(isIpv6 ? IPAddress.IPv6Any : IPAddress.Any, 0);
        while (true)
        {
            try
            {
                var result = await socket.ReceiveMessageFromAsync(buffer, SocketFlags.None, anyEndPoint).ConfigureAwait(false);
                _onReceived!(new MulticastDatagram(result.PacketInformation.Interface, isIpv6, buffer[..result.ReceivedBytes]));
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.MessageSize or SocketError.ConnectionReset)
            {
                // Ignore an oversized datagram, or an ICMP error for an earlier send.
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                break;
            }
        }

        lock (_lock)
        {
            if (_disposed)
                return;
            socket.Dispose(); // the socket failed; the next JoinGroups opens a new one
            if (isIpv6)
                _ipv6Socket = null;
            else
                _ipv4Socket = null;
        }

        _onInterfacesChanged!();
    }
}
