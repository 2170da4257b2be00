using System.Net;
using System.Net.Sockets;
using Mosaik.Quic;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A UDP socket that can drop all traffic, to simulate a network partition.</summary>
internal sealed class SwitchedSocket : IDatagramSocket
{
    private readonly UdpClient _socket;
    private volatile bool _isCut;

    public SwitchedSocket(IPEndPoint at)
    {
        _socket = new UdpClient(at);
        LocalEndPoint = (IPEndPoint)_socket.Client.LocalEndPoint!; // it is bound
    }

    public bool IsCut
    {
        get => _isCut;
        set => _isCut = value;
    }

    public IPEndPoint LocalEndPoint { get; }

    public int MaxSegments => 1;

    /// <summary>Receives on its own thread, as the real socket does, so that it works while the thread pool is blocked.</summary>
    public void Start(IDatagramReceiver receiver) => new Thread(() => Receive(receiver)) { IsBackground = true }.UnsafeStart();

    public DatagramSendResult Send(in OutgoingDatagrams datagrams)
    {
        if (!IsCut)
            _socket.Send(datagrams.Payload, datagrams.Remote);
        return DatagramSendResult.Sent;
    }

    // UdpClient.Dispose sets its socket to null, which a concurrent Receive would dereference.
    public void Dispose() => _socket.Client.Dispose();

    private void Receive(IDatagramReceiver receiver)
    {
        while (true)
        {
            try
            {
                IPEndPoint? from = null;
                var datagram = _socket.Receive(ref from);
                if (IsCut)
                    continue;
                receiver.OnReceived(new ReceivedDatagrams(datagram) { Length = datagram.Length, Remote = from });
                receiver.OnDrained();
            }
            catch (SocketException error) when (error.SocketErrorCode == SocketError.ConnectionReset)
            {
                // Windows reports a peer's closed port this way.
            }
            catch (Exception error) when (error is SocketException or ObjectDisposedException)
            {
                return;
            }
        }
    }
}
