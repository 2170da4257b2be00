namespace Mosaik.Quic;

/// <summary>The result of <see cref="IDatagramSocket.Send"/>.</summary>
public enum DatagramSendResult
{
    /// <summary>All datagrams were handed to the network, which may still drop them silently.</summary>
    Sent,

    /// <summary>The send buffer is full and nothing was sent. Retry the call shortly.</summary>
    WouldBlock,

    /// <summary>The datagrams exceed the path MTU, so none of them can be delivered.</summary>
    TooLarge,

    /// <summary>
    /// The destination is currently unreachable from this socket (no route, or refused). The datagrams were dropped.
    /// </summary>
    Unreachable,
}
