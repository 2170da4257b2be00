using System.Net;
using Mosaik.Quic;

namespace Mosaik.Testing;

/// <summary>A UDP socket of a simulated host.</summary>
internal sealed class InMemorySocket(InMemoryDatagramNetwork network, IPEndPoint endPoint) : IDatagramSocket
{
    private const int SegmentsPerSend = 64;

    public IPEndPoint LocalEndPoint { get; private set; } = endPoint;

    public int MaxSegments => SegmentsPerSend;

    public IDatagramReceiver? Receiver { get; private set; }

    public void Start(IDatagramReceiver receiver) => Receiver = receiver;

    public DatagramSendResult Send(in OutgoingDatagrams datagrams) =>
        Receiver is null ? DatagramSendResult.Unreachable : network.Send(this, datagrams);

    /// <summary>Changes the socket's address, to simulate NAT rebinding.</summary>
    public void MoveTo(IPEndPoint endPoint)
    {
        network.Unbind(LocalEndPoint, this);
        LocalEndPoint = endPoint;
        network.TryBind(endPoint, this);
    }

    public void Dispose()
    {
        Receiver = null;
        network.Unbind(LocalEndPoint, this);
    }
}
