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

    /// <summary>Moves the socket to another endpoint. Returns false, without changes, if that endpoint is in use.</summary>
    public bool TryMoveTo(IPEndPoint endPoint)
    {
        if (!network.TryBind(endPoint, this))
            return false;
        network.Unbind(LocalEndPoint, this);
        LocalEndPoint = endPoint;
        return true;
    }

    public void Dispose()
    {
        Receiver = null;
        network.Unbind(LocalEndPoint, this);
    }
}
