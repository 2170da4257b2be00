using System.Net;

namespace Mosaik.Quic.Driver;

/// <summary>An outgoing connection attempt to one address.</summary>
internal sealed class ConnectOperation(
    QuicEndpointDriver driver, IPEndPoint remote, ReadOnlyMemory<byte> peerKey, string? serverName, IReadOnlyList<string> alpn)
    : DriverOperation<QuicConnection>(driver)
{
    /// <summary>A peer that has sent nothing for this long would probably miss a close too.</summary>
    private static readonly TimeSpan SilentPeerTime = TimeSpan.FromMilliseconds(800);

    private ConnectionDriver? _connection;
    private TimeSpan _startedAt;

    protected override void CompleteOrWait()
    {
        if (Driver.ClosedError is { } error)
        {
            SetException(error);
            return;
        }
        try
        {
            _startedAt = Driver.Now;
            _connection = Driver.Connect(remote, peerKey, serverName, alpn);
        }
        catch (QuicException e)
        {
            SetException(e);
            return;
        }
        _connection.PendingConnect = this;
        BeginWaiting();
        Driver.EventLoop.RequestTurn(); // run the event loop, which sends the first packet
    }

    /// <summary>On cancellation, closes the connection so that the peer releases its half-open state.</summary>
    protected override void RemoveFromWaitQueue()
    {
        if (_connection is null)
            return;
        _connection.PendingConnect = null;
        if (!_connection.Core.HasReceivedAuthenticPacket && Driver.Now - _startedAt >= SilentPeerTime)
            _connection.Core.Abort(Driver.Now);
        else
            _connection.Core.Close(Driver.Now, 0, "");
        Driver.EventLoop.RequestTurn();
    }
}
