using System.Net;

namespace Mosaik.Quic.Driver;

/// <summary>An outgoing connection attempt to one address.</summary>
internal sealed class ConnectOperation(
    QuicEndpointDriver driver, IPEndPoint remote, ReadOnlyMemory<byte> peerKey, string? serverName, IReadOnlyList<string> alpn)
    : DriverOperation<QuicConnection>(driver)
{
    private ConnectionDriver? _connection;

    protected override void CompleteOrWait()
    {
        if (Driver.ClosedError is { } error)
        {
            SetException(error);
            return;
        }
        try
        {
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
        _connection.Core.Close(Driver.Now, 0, "");
        Driver.EventLoop.RequestTurn();
    }
}
