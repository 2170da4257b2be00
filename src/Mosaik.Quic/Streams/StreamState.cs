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
/// A stream's two halves and its nodes in the lists of <see cref="StreamSet"/>. The nodes are preallocated, so scheduling does not
/// allocate.
/// </summary>
internal sealed class StreamState
{
    public StreamState(StreamId id, SendStream? send, ReceiveStream? receive)
    {
        Id = id;
        Send = send;
        Receive = receive;
        ControlNode = new LinkedListNode<StreamState>(this);
        UrgentNode = new LinkedListNode<StreamState>(this);
        NewNode = new LinkedListNode<StreamState>(this);
        MemoryNode = new LinkedListNode<StreamState>(this);
    }

    public StreamId Id { get; }

    /// <summary>The sending half; null for streams only the peer sends on.</summary>
    public SendStream? Send { get; }

    /// <summary>The receiving half; null for streams only we send on.</summary>
    public ReceiveStream? Receive { get; }

    /// <summary>Control frames to send.</summary>
    public StreamControl Control { get; set; }

    /// <summary>The node in the list of streams with pending control frames.</summary>
    public LinkedListNode<StreamState> ControlNode { get; }

    /// <summary>The node in the list of streams that can send without credit.</summary>
    public LinkedListNode<StreamState> UrgentNode { get; }

    /// <summary>The node in the round-robin list of streams with new data.</summary>
    public LinkedListNode<StreamState> NewNode { get; }

    /// <summary>The node in the list of writers that wait for connection buffer space.</summary>
    public LinkedListNode<StreamState> MemoryNode { get; }

    /// <summary>True when both halves are done.</summary>
    public bool IsTerminal => Send is not { IsTerminal: false } && Receive is not { IsTerminal: false };
}
