using System.Runtime.InteropServices;
using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Connection;

/// <summary>What happened on a connection.</summary>
internal enum ConnectionEventKind
{
    /// <summary>The handshake is complete: peer key, ALPN and exporter are available, streams may be opened.</summary>
    Connected,

    /// <summary>The handshake is confirmed (RFC 9001 §4.1.2).</summary>
    Confirmed,

    /// <summary>Something happened on a stream; see <see cref="ConnectionEvent.Stream"/>.</summary>
    Stream,

    /// <summary>An attempt to move has ended: <see cref="QuicConnectionCore.Path"/> tells where the connection is.</summary>
    MoveEnded,

    /// <summary>Another one of several paths carries the data: <see cref="QuicConnectionCore.Path"/> tells which.</summary>
    PathChanged,

    /// <summary>The server has told where it sees us: <see cref="QuicConnectionCore.ObservedAddress"/>.</summary>
    AddressObserved,

    /// <summary>A datagram has arrived; see <see cref="QuicConnectionCore.TryReadDatagram"/>.</summary>
    Datagram,

    /// <summary>The peer has not answered in time: <see cref="QuicConnectionCore.UnansweredProbes"/> has grown.</summary>
    Unanswered,

    /// <summary>
    /// The connection ended; <see cref="QuicConnectionCore.CloseInfo"/> says how. Data received before is still
    /// readable. Raised exactly once, after every stream event of data received before.
    /// </summary>
    Closed,

    /// <summary>The last event: the endpoint has forgotten the connection.</summary>
    Drained,
}

/// <summary>One event of a connection.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ConnectionEvent(ConnectionEventKind Kind, StreamEvent Stream = default);

/// <summary>Events of a connection and of its streams, in the order in which things happened.</summary>
internal sealed class ConnectionEvents(StreamSet streams)
{
    private readonly Queue<ConnectionEvent> _waiting = new();
    private bool _isClosed;

    /// <summary>Adds an event, behind those that the streams have by now.</summary>
    public void Raise(ConnectionEventKind kind)
    {
        while (streams.TryPollEvent(out var streamEvent))
            _waiting.Enqueue(new ConnectionEvent(ConnectionEventKind.Stream, streamEvent));
        _waiting.Enqueue(new ConnectionEvent(kind));
        _isClosed |= kind == ConnectionEventKind.Closed;
    }

    /// <summary>The next event.</summary>
    public bool TryPoll(out ConnectionEvent e)
    {
        if (_waiting.TryDequeue(out e))
            return true;
        if (_isClosed || !streams.TryPollEvent(out var streamEvent))
            return false;
        e = new ConnectionEvent(ConnectionEventKind.Stream, streamEvent);
        return true;
    }

    /// <summary>Nobody is to hear of them.</summary>
    public void Clear() => _waiting.Clear();
}

/// <summary>Who stands for a connection in the layer above. The connection only keeps it; who polls the endpoint calls it.</summary>
internal interface IConnectionListener
{
    /// <summary>Something has happened.</summary>
    void OnEvent(in ConnectionEvent e);

    /// <summary>A batch of datagrams was handled: address and round-trip time may be others now.</summary>
    void OnReceived(TimeSpan now)
    {
    }
}
