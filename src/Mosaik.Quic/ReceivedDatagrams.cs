using System.Net;
using Mosaik.Quic.Driver;

namespace Mosaik.Quic;

/// <summary>
/// One or more datagrams that arrived together from one sender, stored contiguously in <see cref="Buffer"/>. Each is
/// <see cref="SegmentSize"/> bytes long, except that the last may be shorter.
/// </summary>
/// <remarks>
/// A socket fills an instance and passes it to <see cref="IDatagramReceiver.OnReceived"/>. The receiver then owns it,
/// decrypts the packets in place, and calls <see cref="Release"/> exactly once. A socket that pools instances overrides
/// <see cref="Release"/>. The default implementation leaves the instance to the garbage collector.
/// </remarks>
public class ReceivedDatagrams
{
    /// <summary>Creates an instance that stores its datagrams in <paramref name="buffer"/>.</summary>
    public ReceivedDatagrams(byte[] buffer)
    {
        ArgumentNullException.ThrowIfNull(buffer);
        Buffer = buffer;
    }

    /// <summary>The receive buffer. Its first <see cref="Length"/> bytes are valid.</summary>
    public byte[] Buffer { get; }

    /// <summary>The number of bytes received. A value of 0 represents an empty datagram.</summary>
    public int Length { get; set; }

    /// <summary>
    /// The length of each datagram except the last. A value below 1 or above <see cref="Length"/> means that there is a
    /// single datagram.
    /// </summary>
    public int SegmentSize { get; set; }

    /// <summary>
    /// The sender's address. An IPv4 sender is reported with an IPv4 address, even by a dual-stack socket.
    /// </summary>
    public required IPEndPoint Remote { get; set; }

    /// <summary>
    /// The local address that the datagrams were sent to, or null if the operating system does not report it.
    /// </summary>
    public IPAddress? LocalAddress { get; set; }

    /// <summary>The ECN bits of the datagrams.</summary>
    public Ecn Ecn { get; set; }

    /// <summary>The cached work item that queues these datagrams for the driver. Created on first use.</summary>
    internal IDriverWorkItem? WorkItem { get; set; }

    /// <summary>Returns this instance to the socket for reuse.</summary>
    public virtual void Release()
    {
    }
}
