using System.Net;
using System.Net.Sockets;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>A socket for a few small datagrams. Unlike those of QUIC it has no thread and no buffers, so that there can be hundreds.</summary>
internal sealed class SparePort : IDatagramSocket
{
    private const int MaxDatagramLength = 64;

    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);

    /// <summary>Opens it.</summary>
    /// <exception cref="SocketException">The address cannot be bound, or the process may open no more.</exception>
    public SparePort(IPEndPoint local)
    {
        try
        {
            _socket.Bind(local);
            LocalEndPoint = (IPEndPoint)_socket.LocalEndPoint!; // it is bound
        }
        catch
        {
            _socket.Dispose();
            throw;
        }
    }

    public IPEndPoint LocalEndPoint { get; }

    public int MaxSegments => 1;

    public void Start(IDatagramReceiver receiver) => _ = ReceiveAsync(receiver);

    public DatagramSendResult Send(in OutgoingDatagrams datagrams)
    {
        try
        {
            _socket.SendTo(datagrams.Payload, datagrams.Remote);
            return DatagramSendResult.Sent;
        }
        catch (SocketException)
        {
            return DatagramSendResult.Unreachable;
        }
    }

    public void Dispose() => _socket.Dispose();

    /// <summary>Ends with the socket.</summary>
    private async Task ReceiveAsync(IDatagramReceiver receiver)
    {
        while (true)
        {
            var buffer = new byte[MaxDatagramLength];
            try
            {
                var came = await _socket.ReceiveFromAsync(buffer.AsMemory(), LocalEndPoint).ConfigureAwait(false);
                receiver.OnReceived(new ReceivedDatagrams(buffer) { Length = came.ReceivedBytes, Remote = (IPEndPoint)came.RemoteEndPoint });
                receiver.OnDrained();
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.ConnectionReset or SocketError.MessageSize)
            {
                // Windows tells so of a closed port, and of a datagram that is too long.
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                return; // closed; or it has failed, and is one port of hundreds
            }
        }
    }
}
