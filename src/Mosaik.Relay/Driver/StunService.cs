using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic;
using Mosaik.Quic.Driver.Sockets;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Driver;

/// <summary>
/// Answers STUN binding requests with the sender's public address (docs/protocol/relay.md#public-addresses). Each response is sent from the
/// address that received the request. On a multihomed host, the OS could otherwise pick a source address that the sender's NAT drops.
/// </summary>
internal sealed class StunService : IDatagramReceiver, IDisposable
{
    private readonly byte[] _response = new byte[StunBinding.MaxResponseLength];
    private readonly IDatagramSocket _socket;
    private readonly ILogger _logger;
    private long _responseCount;

    /// <summary>Binds <paramref name="endPoint"/>, which is one of the relay's STUN endpoints, and starts answering requests.</summary>
    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public StunService(IPEndPoint endPoint, IEnumerable<IPEndPoint> allEndPoints, ILogger logger)
    {
        _logger = logger;
        var (local, isDualStack) = RelaySockets.SelectBindEndPoint(endPoint, allEndPoints);
        _socket = UdpSocketDriver.Open(local, isDualStack, NullLogger.Instance); // no logger: buffer size warnings do not matter for STUN
        _socket.Start(this);
    }

    public int Port => _socket.LocalEndPoint.Port;

    public long ResponseCount => Volatile.Read(ref _responseCount);

    public void OnReceived(ReceivedDatagrams datagrams)
    {
        var remaining = datagrams.Buffer.AsSpan(0, datagrams.Length);
        var segmentSize = datagrams.SegmentSize > 0 && datagrams.SegmentSize < remaining.Length ? datagrams.SegmentSize : remaining.Length;
        while (!remaining.IsEmpty)
        {
            var datagram = remaining[..Math.Min(segmentSize, remaining.Length)];
            remaining = remaining[datagram.Length..];
            if (StunBinding.HandleRequest(_response, datagram, datagrams.Remote) is var length && length > 0)
                Send(length, datagrams);
        }

        datagrams.Release();
    }

    public void OnDrained()
    {
        // Responses are sent immediately, so there is nothing to flush.
    }

    public void OnFailed(Exception exception) => RelayServerLog.StunStopped(_logger, Port, exception.Message);

    public void Dispose() => _socket.Dispose();

    private void Send(int length, ReceivedDatagrams request)
    {
        var response = new OutgoingDatagrams(_response.AsSpan(0, length), length, request.Remote, Ecn.NotEct) { LocalAddress = request.LocalAddress };
        if (_socket.Send(response) == DatagramSendResult.Sent) // no retry: the client repeats its request
            Interlocked.Increment(ref _responseCount);
    }
}
