using System.Net;
using System.Net.Sockets;
using Mosaik.Quic;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A UDP socket whose cable can be pulled.</summary>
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

    public void Start(IDatagramReceiver receiver) => _ = Task.Run(() => ReceiveAsync(receiver));

    public DatagramSendResult Send(in OutgoingDatagrams datagrams)
    {
        if (!IsCut)
            _socket.Send(datagrams.Payload, datagrams.Remote);
        return DatagramSendResult.Sent;
    }

    public void Dispose() => _socket.Dispose();

    private async Task ReceiveAsync(IDatagramReceiver receiver)
    {
        while (true)
        {
            try
            {
                var datagram = await _socket.ReceiveAsync();
                if (IsCut)
                    continue;
                receiver.OnReceived(new ReceivedDatagrams(datagram.Buffer) { Length = datagram.Buffer.Length, Remote = datagram.RemoteEndPoint });
                receiver.OnDrained();
            }
            catch (SocketException error) when (error.SocketErrorCode == SocketError.ConnectionReset)
            {
                // How Windows tells that a peer has gone.
            }
            catch (Exception error) when (error is SocketException or ObjectDisposedException)
            {
                return;
            }
        }
    }
}
