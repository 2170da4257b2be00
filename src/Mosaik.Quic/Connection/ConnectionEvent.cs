using System.Runtime.InteropServices;
using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Connection;

internal enum ConnectionEventKind
{
    /// <summary>The handshake is complete: peer key, ALPN and exporter are available, streams may be opened.</summary>
    Connected,

    /// <summary>The handshake is confirmed (RFC 9001 §4.1.2).</summary>
    Confirmed,

    /// <summary>A stream event; see <see cref="ConnectionEvent.Stream"/>.</summary>
    Stream,

    /// <summary>A migration succeeded or failed; <see cref="QuicConnectionCore.Path"/> is the resulting path.</summary>
    MigrationEnded,

    /// <summary>Multipath selected a different active path; see <see cref="QuicConnectionCore.Path"/>.</summary>
    PathChanged,

    /// <summary>The server reported our address; see <see cref="QuicConnectionCore.ObservedAddress"/>.</summary>
    AddressObserved,

    /// <summary>A datagram has arrived; see <see cref="QuicConnectionCore.TryReadDatagram"/>.</summary>
    Datagram,

    /// <summary>A probe timeout expired; <see cref="QuicConnectionCore.ProbeTimeoutCount"/> has increased.</summary>
    ProbeTimedOut,

    /// <summary>
    /// The connection closed; see <see cref="QuicConnectionCore.CloseInfo"/>. Data already received remains readable. Raised exactly once,
    /// after all pending stream events.
    /// </summary>
    Closed,

    /// <summary>The last event: the endpoint has removed the connection.</summary>
    Drained,
}

[StructLayout(LayoutKind.Auto)]
internal readonly record struct ConnectionEvent(ConnectionEventKind Kind, StreamEvent Stream = default);

/// <summary>The ordered queue of connection and stream events.</summary>
internal sealed class ConnectionEventQueue(StreamSet streams)
{
    private readonly Queue<ConnectionEvent> _queue = new();
    private bool _isClosed;

    /// <summary>Queues an event after all pending stream events.</summary>
    public void Raise(ConnectionEventKind kind)
    {
        while (streams.TryPollEvent(out var streamEvent))
            _queue.Enqueue(new ConnectionEvent(ConnectionEventKind.Stream, streamEvent));
        _queue.Enqueue(new ConnectionEvent(kind));
        _isClosed |= kind == ConnectionEventKind.Closed;
    }

    public bool TryPoll(out ConnectionEvent e)
    {
        if (_queue.TryDequeue(out e))
            return true;
        if (_isClosed || !streams.TryPollEvent(out var streamEvent))
            return false;
        e = new ConnectionEvent(ConnectionEventKind.Stream, streamEvent);
        return true;
    }

    public void Clear() => _queue.Clear();
}

/// <summary>
/// Handles a connection's events in the layer above. The connection only stores the listener. The code that polls the endpoint invokes the
/// listener's methods.
/// </summary>
internal interface IConnectionListener
{
    void OnEvent(in ConnectionEvent e);

    /// <summary>Called after a batch of datagrams was processed. The address and the RTT may have changed.</summary>
    void OnReceived(TimeSpan now)
    {
    }
}
