namespace Mosaik.Networking.Transport;

/// <summary>A connection that supplies evidence to the node's failure detector. Thread-safe.</summary>
internal interface IProbedConnection : ITransportConnection
{
    /// <summary>Counters that grow when the peer acknowledges a packet, and when new stream data arrives. Reading them takes no lock.</summary>
    (long Acknowledgements, long ReceivedBytes) Counters { get; }

    /// <summary>The number of stream bytes that the peer has acknowledged or sent. Reading it takes no lock.</summary>
    long TransferredBytes { get; }

    /// <summary>Sends a packet that the peer's transport acknowledges, and that the peer's application does not see.</summary>
    void Probe();

    /// <summary>Sets the handler for reports that the peer's port is closed. The handler must not block.</summary>
    void SetPortClosedHandler(Action onClosed);
}
