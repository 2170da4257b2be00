namespace Mosaik.Quic.Streams;

/// <summary>Control frames a stream has to send.</summary>
[Flags]
internal enum StreamControl : byte
{
    None = 0,
    ResetStream = 1,
    StopSending = 2,
    MaxStreamData = 4,
    StreamDataBlocked = 8,
}

/// <summary>
/// A stream's sending and receiving halves, and its linked list nodes for the queues in <see cref="StreamSet"/>. The nodes are
/// preallocated, so queuing a stream does not allocate.
/// </summary>
internal sealed class StreamState
{
    public StreamState(StreamId id, SendStream? send, ReceiveStream? receive)
    {
        Id = id;
        Send = send;
        Receive = receive;
        ControlNode = new LinkedListNode<StreamState>(this);
        RetransmitNode = new LinkedListNode<StreamState>(this);
        NewDataNode = new LinkedListNode<StreamState>(this);
        BlockedWriterNode = new LinkedListNode<StreamState>(this);
    }

    public StreamId Id { get; }

    /// <summary>The sending half; null for an incoming unidirectional stream.</summary>
    public SendStream? Send { get; }

    /// <summary>The receiving half; null for an outgoing unidirectional stream.</summary>
    public ReceiveStream? Receive { get; }

    public StreamControl PendingControlFrames { get; set; }

    public LinkedListNode<StreamState> ControlNode { get; }

    /// <summary>The node in the list of streams that have lost data or only a FIN to send.</summary>
    public LinkedListNode<StreamState> RetransmitNode { get; }

    /// <summary>The node in the round-robin list of streams with new data.</summary>
    public LinkedListNode<StreamState> NewDataNode { get; }

    /// <summary>The node in the list of writers that wait for connection buffer space.</summary>
    public LinkedListNode<StreamState> BlockedWriterNode { get; }

    public bool IsTerminal => (Send is null || Send.IsTerminal) && (Receive is null || Receive.IsTerminal);
}
