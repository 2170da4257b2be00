using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Mosaik.Mdns.Protocol;

namespace Mosaik.Mdns.Driver;

/// <summary>Multicast over UDP, with one socket per IP version. The sockets share the mDNS port with other programs.</summary>
/// <param name="interfaces">The names of the interfaces to use, or null to use all interfaces except loopback.</param>
/// <param name="port">The port. Only tests override it.</param>
internal sealed class UdpMulticast(IReadOnlyCollection<string>? interfaces = null, int port = UdpMulticast.MdnsPort) : IMulticast
{
    private const int MdnsPort = 5353;
    private const int HopLimit = 16;

    private static readonly IPEndPoint Group4 = new(IPAddress.Parse("224.0.0.251"), 0);
    private static readonly IPEndPoint Group6 = new(IPAddress.Parse("ff02::fb"), 0);

    private readonly Lock _lock = new();
    private readonly HashSet<(int Index, bool IsIpv6)> _joined = [];
    private readonly List<Task> _loops = [];
    private Socket? _ipv4;
    private Socket? _ipv6;
    private Action<MulticastDatagram>? _received;
    private Action? _changed;
    private bool _disposed;

    /// <inheritdoc/>
    public void Start(Action<MulticastDatagram> received, Action changed)
    {
        (_received, _changed) = (received, changed);
        NetworkChange.NetworkAddressChanged += OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged += OnAddressChanged; // the only event that Linux raises for IPv6 address changes
    }

    /// <inheritdoc/>
    public IReadOnlyList<MulticastNetwork> Join()
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            SocketException? error = null;
            _ipv4 ??= TryOpen(AddressFamily.InterNetwork, ref error);
            _ipv6 ??= TryOpen(AddressFamily.InterNetworkV6, ref error);
            if (_ipv4 is null && _ipv6 is null)
                throw error!; // not null: set by the failed TryOpen
            var found = new List<(int Index, bool IsIpv6)>();
            foreach (var nic in NetworkInterface.GetAllNetworkInterfaces().Where(IsUsed))
                found.AddRange(FamiliesOf(nic));
            _joined.IntersectWith(found); // the OS drops the group memberships of a removed interface
            return
            [
                .. found.Where(TryJoin).GroupBy(static f => f.Index)
                    .Select(static n => new MulticastNetwork(n.Key, n.Any(static f => !f.IsIpv6))),
            ];
        }
    }

    /// <inheritdoc/>
    public void Send(int network, bool overIpv6, ReadOnlySpan<byte> message)
    {
        lock (_lock)
        {
            if ((overIpv6 ? _ipv6 : _ipv4) is not { } socket)
                return;
            try
            {
                if (overIpv6)
                    socket.SetSocketOption(SocketOptionLevel.IPv6, SocketOptionName.MulticastInterface, network);
                else
                    socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.MulticastInterface, IPAddress.HostToNetworkOrder(network));
                socket.SendTo(message, SocketFlags.None, new IPEndPoint((overIpv6 ? Group6 : Group4).Address, port));
            }
            catch (SocketException)
            {
                // The interface was just removed (an address change event will follow), or the network rejected the datagram.
            }
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        NetworkChange.NetworkAddressChanged -= OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged -= OnAddressChanged;
        Task[] loops;
        lock (_lock)
        {
            _disposed = true;
            _ipv4?.Dispose();
            _ipv6?.Dispose();
            loops = [.. _loops];
        }

        await Task.WhenAll(loops).ConfigureAwait(false);
    }

    private void OnAddressChanged(object? sender, EventArgs e) => _changed?.Invoke();

    private bool IsUsed(NetworkInterface nic) =>
        nic.OperationalStatus is OperationalStatus.Up or OperationalStatus.Unknown
        && (interfaces?.Contains(nic.Name, StringComparer.Ordinal)
            ?? (nic.SupportsMulticast && nic.NetworkInterfaceType != NetworkInterfaceType.Loopback));

    private IEnumerable<(int Index, bool IsIpv6)> FamiliesOf(NetworkInterface nic)
    {
        var properties = nic.GetIPProperties();
        var families = properties.UnicastAddresses.Select(static u => u.Address.AddressFamily).ToHashSet();
        if (_ipv4 is not null && families.Contains(AddressFamily.InterNetwork))
            yield return (properties.GetIPv4Properties().Index, false);
        if (_ipv6 is not null && families.Contains(AddressFamily.InterNetworkV6))
            yield return (properties.GetIPv6Properties().Index, true);
    }

    private bool TryJoin((int Index, bool IsIpv6) network)
    {
        if (_joined.Contains(network))
            return true;
        try
        {
            if (network.IsIpv6)
                _ipv6!.SetSocketOption(SocketOptionLevel.IPv6, SocketOptionName.AddMembership, new IPv6MulticastOption(Group6.Address, network.Index));
            else
                _ipv4!.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.AddMembership, new MulticastOption(Group4.Address, network.Index));
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            // The membership still exists, because the interface was down only briefly.
        }
        catch (SocketException)
        {
            return false; // the interface does not support multicast
        }

        return _joined.Add(network);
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
            _joined.RemoveWhere(j => j.IsIpv6 == isIpv6);
            _loops.RemoveAll(static l => l.IsCompleted);
            _loops.Add(ReceiveAsync(socket, isIpv6));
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
                var read = await socket.ReceiveMessageFromAsync(buffer, SocketFlags.None, anyEndPoint).ConfigureAwait(false);
                _received!(new MulticastDatagram(read.PacketInformation.Interface, isIpv6, buffer[..read.ReceivedBytes]));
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
                _ipv6 = null;
            else
                _ipv4 = null;
        }

        _changed!();
    }
}
