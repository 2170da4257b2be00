using System.Net;

namespace Mosaik.Quic;

/// <summary>
/// An abstraction of a UDP socket, implemented by operating system sockets and by in-memory test networks.
/// </summary>
/// <remarks>
/// The endpoint calls <see cref="Start"/> once, then <see cref="Send"/> from one thread at a time, and finally
/// <see cref="IDisposable.Dispose"/>, after which the socket must not call the receiver. An in-memory socket must
/// deliver on the simulation thread, and never from inside <see cref="Send"/>.
/// </remarks>
public interface IDatagramSocket : IDisposable
{
    /// <summary>The address the socket is bound to.</summary>
    IPEndPoint LocalEndPoint { get; }

    /// <summary>
    /// The maximum number of datagrams that one <see cref="Send"/> transmits together, or 1 without segmentation
    /// offload. The value may decrease later.
    /// </summary>
    int MaxSegments { get; }

    /// <summary>Starts delivering incoming datagrams to <paramref name="receiver"/>.</summary>
    void Start(IDatagramReceiver receiver);

    /// <summary>
    /// Sends datagrams without blocking. A batch larger than <see cref="MaxSegments"/> is sent in several parts.
    /// </summary>
    DatagramSendResult Send(in OutgoingDatagrams datagrams);
}
