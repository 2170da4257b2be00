using System.Net;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>
/// A virtual socket for relayed peers, which a QUIC endpoint uses alongside its independent UDP sockets. QUIC treats relays as an
/// additional address family.
/// </summary>
internal sealed class RelaySocket(RelayManager relays) : IDatagramSocket
{
    private const int SegmentsPerSend = 32;

    private IDatagramReceiver? _receiver;

    public IPEndPoint LocalEndPoint => RelayEndPoint.Local;

    public int MaxSegments => SegmentsPerSend;

    /// <summary>
    /// Returns a socket factory that creates a relay socket for <see cref="RelayEndPoint.Local"/>, and delegates real addresses to
    /// <paramref name="inner"/>.
    /// </summary>
    public static Func<IPEndPoint, IDatagramSocket> WrapFactory(Func<IPEndPoint, IDatagramSocket>? inner, RelayManager relays) =>
        localEndPoint => localEndPoint.Address.Equals(RelayEndPoint.Local.Address)
            ? new RelaySocket(relays)
            : inner?.Invoke(localEndPoint)!; // null selects an operating system socket

    public void Start(IDatagramReceiver receiver) => relays.Inbox.Add(_receiver = receiver);

    public DatagramSendResult Send(in OutgoingDatagrams datagrams)
    {
        if (datagrams.Remote is not RelayEndPoint relayEndPoint)
            return DatagramSendResult.Unreachable;
        relays.Send(relayEndPoint, datagrams);
        return DatagramSendResult.Sent; // delivery is not guaranteed, as on any path
    }

    public void Dispose()
    {
        if (_receiver is { } receiver)
            relays.Inbox.Remove(receiver);
    }
}
