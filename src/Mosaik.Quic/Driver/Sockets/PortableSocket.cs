using System.Net;
using System.Net.Sockets;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>
/// The fallback UDP socket, which uses only the base class library: one datagram per call, without ECN or the local address. A multihomed
/// host therefore replies from the address that the OS chooses.
/// </summary>
internal sealed class PortableSocket : SystemSocket
{
    /// <summary>Bounds the shutdown delay on platforms where closing does not wake the receive thread.</summary>
    private static readonly TimeSpan PollTimeout = TimeSpan.FromMilliseconds(100);

    private readonly (int Level, int Name, int Value)[] _options;
    private readonly SocketAddress _sender;
    private readonly byte[] _lastSenderBytes = new byte[SocketAddressLayout.MaxLength];
    private IPEndPoint? _lastSender;
    private SocketAddress _serializedDestination;
    private IPAddress? _destinationAddress;
    private int _destinationPort;

    /// <summary>Takes ownership of a socket. <see cref="Configure"/> sets the platform-specific <paramref name="options"/>.</summary>
    public PortableSocket(Socket socket, params (int Level, int Name, int Value)[] options)
        : base(socket)
    {
        _sender = new SocketAddress(socket.AddressFamily);
        _serializedDestination = _sender;
        _options = options;
    }

    public override void Configure() => SetOptions(_options);

    public override int Receive(ReadOnlySpan<ReceivedDatagrams> buffers, bool canBlock)
    {
        var count = 0;
        while (count < buffers.Length
            && Socket.Poll(canBlock && count == 0 ? PollTimeout : TimeSpan.Zero, SelectMode.SelectRead)
            && TryReceive(buffers[count]))
            count++;
        return count;
    }

    public override void SetDestination(IPEndPoint remote, IPAddress? source, Ecn ecn)
    {
        if (remote.Port == _destinationPort && remote.Address.Equals(_destinationAddress))
            return;
        (_destinationAddress, _destinationPort) = (remote.Address, remote.Port);
        _serializedDestination = Socket.AddressFamily == AddressFamily.InterNetworkV6 && remote.AddressFamily == AddressFamily.InterNetwork
            ? new IPEndPoint(remote.Address.MapToIPv6(), remote.Port).Serialize()
            : remote.Serialize();
    }

    public override SocketError Send(ReadOnlySpan<byte> payload)
    {
        try
        {
            Socket.SendTo(payload, SocketFlags.None, _serializedDestination);
            return SocketError.Success;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode;
        }
        catch (ObjectDisposedException)
        {
            return SocketError.Shutdown;
        }
    }

    /// <summary>Whether an error affects only one datagram or peer and leaves the socket usable.</summary>
    private static bool IsTransient(SocketError error) => error is SocketError.ConnectionReset
        or SocketError.ConnectionRefused or SocketError.MessageSize or SocketError.NetworkReset
        or SocketError.HostUnreachable or SocketError.NetworkUnreachable or SocketError.Interrupted
        or SocketError.NoBufferSpaceAvailable or SocketError.WouldBlock;

    private bool TryReceive(ReceivedDatagrams datagrams)
    {
        try
        {
            datagrams.Length = Socket.ReceiveFrom(datagrams.Buffer, SocketFlags.None, _sender);
        }
        catch (SocketException e) when (IsTransient(e.SocketErrorCode))
        {
            return false;
        }

        datagrams.SegmentSize = datagrams.Length;
        if (datagrams.Length > 0)
            datagrams.Remote = GetSender();
        return true;
    }

    /// <summary>Returns the sender of the last datagram, reusing the previous object if the sender is unchanged.</summary>
    private IPEndPoint GetSender()
    {
        var addressBytes = _sender.Buffer.Span[.._sender.Size];
        if (_lastSender is not null && addressBytes.SequenceEqual(_lastSenderBytes.AsSpan(0, addressBytes.Length)))
            return _lastSender;
        var template = new IPEndPoint(_sender.Family == AddressFamily.InterNetworkV6 ? IPAddress.IPv6Any : IPAddress.Any, 0);
        var sender = (IPEndPoint)template.Create(_sender);
        if (sender.Address.IsIPv4MappedToIPv6)
            sender.Address = sender.Address.MapToIPv4();
        addressBytes.CopyTo(_lastSenderBytes);
        return _lastSender = sender;
    }
}
