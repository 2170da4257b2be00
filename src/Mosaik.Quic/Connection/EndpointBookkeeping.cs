using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// The endpoint's bookkeeping for one connection: queue membership, timer heap position, and usage counted against the endpoint's limits.
/// It is stored in the connection to avoid lookup tables.
/// </summary>
internal struct EndpointBookkeeping
{
    /// <summary>Whether the endpoint still routes packets to the connection.</summary>
    public bool IsRegistered;

    /// <summary>Whether the connection is in one of the endpoint's work queues.</summary>
    public bool IsQueued;

    /// <summary>Whether the connection is queued to be polled for events.</summary>
    public bool IsEventQueued;

    /// <summary>The deadline in the timer heap; null when the connection is not in the heap.</summary>
    public TimeSpan? Deadline;

    /// <summary>The position in the timer heap while <see cref="Deadline"/> is set.</summary>
    public int HeapIndex;

    /// <summary>Whether the connection counts as an unfinished incoming handshake.</summary>
    public bool IsUnfinishedHandshake;

    /// <summary>Whether the handshake is complete and the application has not accepted the connection yet.</summary>
    public bool IsAwaitingAccept;

    /// <summary>
    /// The key under which the connection counts toward the per-source handshake limit; null if the source address is not validated.
    /// </summary>
    public SourceKey? Source;

    /// <summary>The destination connection id of the first Initial packet, used to route retransmissions of that packet.</summary>
    public ConnectionId FirstDestination;

    /// <summary>The unread bytes that the endpoint last counted for this connection.</summary>
    public ulong BufferedBytes;

    /// <summary>Whether the connection withholds flow control credit until the endpoint is below its buffer limit again.</summary>
    public bool IsWithholdingCredit;
}
