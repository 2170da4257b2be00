using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// The endpoint's bookkeeping for one connection, stored in the connection to avoid lookup tables: queue membership, timer heap position,
/// and the counts to release when the connection is removed.
/// </summary>
internal struct EndpointHooks
{
    /// <summary>The endpoint still routes to the connection.</summary>
    public bool IsRegistered;

    /// <summary>The connection waits in one of the work queues.</summary>
    public bool IsQueued;

    /// <summary>The connection is queued to be polled for events.</summary>
    public bool IsEventQueued;

    /// <summary>The deadline in the timer heap; null when the connection is not in the heap.</summary>
    public TimeSpan? Deadline;

    /// <summary>The position in the timer heap while <see cref="Deadline"/> is set.</summary>
    public int HeapIndex;

    /// <summary>The connection counts as an unfinished incoming handshake.</summary>
    public bool IsUnfinishedHandshake;

    /// <summary>The connection is complete and waits to be accepted.</summary>
    public bool IsAwaitingAccept;

    /// <summary>The source whose handshake limit this connection counts against; null if the address is not validated.</summary>
    public SourceKey? Source;

    /// <summary>The destination id of the first Initial, used to route its retransmissions.</summary>
    public ConnectionId FirstDestination;

    /// <summary>The unread bytes that the endpoint last counted for this connection.</summary>
    public ulong BufferedBytes;

    /// <summary>The receive windows are frozen until the endpoint is below its buffer limit again.</summary>
    public bool IsFrozen;
}
