using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>Implements <see cref="IDatagramSocket"/> with an operating system UDP socket and a receive thread.</summary>
/// <remarks>All QUIC socket code is in this directory. <see cref="SystemSocket"/> hides the platform differences.</remarks>
internal sealed class UdpSocketDriver : IDatagramSocket
{
    /// <summary>The requested size of the kernel buffers.</summary>
    private const int SocketBufferSize = 8 * 1024 * 1024;

    /// <summary>If a receive buffer below this size overflows, a warning is logged that names the OS setting to raise.</summary>
    private const int MinRecommendedBufferSize = 2 * 1024 * 1024;

    /// <summary>How long a send may block on a full buffer before it returns "would block".</summary>
    private const int SendTimeoutMilliseconds = 1;

    private readonly SystemSocket _socket;
    private readonly SocketSender _sender;
    private readonly TimeSpan _busyPollDuration;
    private readonly bool _isWildcard;
    private readonly ILogger _logger;
    private readonly int _receiveBufferSize;
    private bool _hasReportedDrops;
    private ReceiveLoop? _loop;
    private int _disposed;

    /// <summary>Takes ownership of a bound socket.</summary>
    public UdpSocketDriver(SystemSocket socket, ILogger logger, TimeSpan busyPollDuration = default)
    {
        _socket = socket;
        _busyPollDuration = busyPollDuration;
        // LocalEndPoint is never null for a bound socket.
        LocalEndPoint = (IPEndPoint)socket.Socket.LocalEndPoint!;
        _isWildcard = IsWildcard(LocalEndPoint.Address);
        _sender = new SocketSender(socket, logger);
        _logger = logger;
        _receiveBufferSize = socket.Socket.ReceiveBufferSize;
    }

    public IPEndPoint LocalEndPoint { get; }

    public int MaxSegments => _sender.MaxSegments;

    /// <summary>Opens a socket and enables all supported options.</summary>
    /// <param name="local">Address and port, which may be 0.</param>
    /// <param name="dualStack">Whether an IPv6 socket also serves IPv4.</param>
    /// <param name="logger">Receives warnings about unsupported options.</param>
    /// <param name="busyPollDuration">How long to poll for the next datagram before blocking.</param>
    /// <param name="wrap">Creates the platform wrapper; null selects the best one for this OS.</param>
    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public static UdpSocketDriver Open(
        IPEndPoint local, bool dualStack, ILogger logger, TimeSpan busyPollDuration = default, Func<Socket, SystemSocket>? wrap = null)
    {
        var socket = new Socket(local.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
        SystemSocket? systemSocket = null;
        try
        {
            if (local.AddressFamily == AddressFamily.InterNetworkV6)
                socket.DualMode = dualStack;
            socket.SendTimeout = SendTimeoutMilliseconds;
            systemSocket = (wrap ?? SystemSockets.Wrap)(socket);
            systemSocket.Configure();
            SetBufferSizes(systemSocket, logger);
            socket.Bind(local);
            return new UdpSocketDriver(systemSocket, logger, busyPollDuration);
        }
        catch
        {
            systemSocket?.Dispose();
            socket.Dispose();
            throw;
        }
    }

    public static bool IsWildcard(IPAddress address) => address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);

    /// <summary>
    /// Returns the source address that the OS would use for <paramref name="remote"/>, or null if there is no route. Sends nothing.
    /// </summary>
    public static IPAddress? FindSourceAddress(IPEndPoint remote)
    {
        try
        {
            using var socket = new Socket(remote.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(remote);
            return ((IPEndPoint?)socket.LocalEndPoint)?.Address;
        }
        catch (SocketException)
        {
            return null;
        }
    }

    public void Start(IDatagramReceiver receiver)
    {
        if (receiver is EndpointSocket endpoint)
            _socket.SetPortUnreachableHandler(endpoint.OnPortUnreachable);
        _loop = new ReceiveLoop(_socket, receiver, $"quic {LocalEndPoint}", _busyPollDuration, ReportDrops);
    }

    public DatagramSendResult Send(in OutgoingDatagrams datagrams)
    {
        // A wildcard socket must set the source address of replies explicitly.
        var source = _isWildcard && datagrams.LocalAddress?.AddressFamily == datagrams.Remote.AddressFamily
            ? datagrams.LocalAddress
            : null;
        _sender.SetDestination(datagrams.Remote, source, datagrams.Ecn);
        return _sender.Send(datagrams.Payload, datagrams.SegmentSize);
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
            return;
        _loop?.Stop();
        _socket.Dispose();
        _loop?.Dispose();
    }

    private static void SetBufferSizes(SystemSocket systemSocket, ILogger logger)
    {
        var socket = systemSocket.Socket;
        if (!systemSocket.TryForceBufferSize(SocketBufferSize))
        {
            SetBufferSize(socket, SocketOptionName.ReceiveBuffer, logger);
            SetBufferSize(socket, SocketOptionName.SendBuffer, logger);
        }

        var (receiveSize, sendSize) = (socket.ReceiveBufferSize, socket.SendBufferSize);
        Log.SocketBuffers(logger, receiveSize, sendSize);
    }

    private static void SetBufferSize(Socket socket, SocketOptionName name, ILogger logger)
    {
        // Some systems reject a size above their limit instead of clamping it.
        for (var size = SocketBufferSize; size >= 64 * 1024; size /= 2)
        {
            try
            {
                socket.SetSocketOption(SocketOptionLevel.Socket, name, size);
                return;
            }
            catch (SocketException e)
            {
                Log.SocketBufferRefused(logger, size, e.SocketErrorCode);
            }
        }
    }

    /// <summary>Small buffers are Linux's default and are harmless at low rates, so only their first overflow is worth a warning.</summary>
    private void ReportDrops()
    {
        if (_hasReportedDrops || _receiveBufferSize >= MinRecommendedBufferSize || !_socket.HasDroppedDatagrams())
            return;
        _hasReportedDrops = true;
        Log.SmallSocketBuffers(_logger, _receiveBufferSize);
    }

    /// <summary>Implements the system calls of <see cref="SegmentedSender"/>.</summary>
    private sealed class SocketSender(SystemSocket socket, ILogger logger) : SegmentedSender(socket.SupportsSegmentation)
    {
        private IPEndPoint _remote = null!; // set before every Send
        private IPAddress? _source;
        private Ecn _ecn;

        public void SetDestination(IPEndPoint remote, IPAddress? source, Ecn ecn)
        {
            (_remote, _source, _ecn) = (remote, source, ecn);
            socket.SetDestination(remote, source, ecn);
        }

        protected override SocketError SendRaw(ReadOnlySpan<byte> payload)
        {
            var error = socket.Send(payload);
            if (_source is null || !MayBeSourceError(error))
                return error;
            // The source address may no longer be assigned to this host. Retry and let the OS choose the address. The peer still recognizes
            // the connection by its id.
            socket.SetDestination(_remote, source: null, _ecn);
            error = socket.Send(payload);
            socket.SetDestination(_remote, _source, _ecn);
            return error;
        }

        protected override bool TrySetSegmentSize(int size) => socket.TrySetSegmentSize(size);

        protected override void OnSegmentationDisabled(SocketError error) => Log.SegmentationDisabled(logger, error);

        /// <summary>Whether an error may mean that the source address is no longer local. The code varies by platform.</summary>
        private static bool MayBeSourceError(SocketError error) =>
            error is SocketError.AddressNotAvailable or SocketError.InvalidArgument or SocketError.NetworkUnreachable;
    }
}
