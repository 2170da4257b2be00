using System.Net;
using System.Net.Sockets;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>
/// A UDP socket with the options and calls of one operating system. All that differs between systems is in the types derived
/// from this one, and <see cref="SystemSockets"/> chooses among them.
/// </summary>
/// <remarks>
/// One thread receives and, at the same time, one sends. Only synchronous calls are made: one asynchronous operation would make
/// the socket non-blocking for good. Options that a system does not have are left out one by one; what remains is a plain UDP
/// socket.
/// </remarks>
internal abstract class SystemSocket(Socket socket) : IDisposable
{
    private const int LevelIpv6 = 41; // IPPROTO_IPV6, everywhere

    private readonly byte[] _option = new byte[sizeof(int)];

    /// <summary>The socket of the base class library.</summary>
    public Socket Socket { get; } = socket;

    /// <summary>Whether one call can send several datagrams of a size that was set before.</summary>
    public virtual bool HasSegmentation => false;

    /// <summary>Sets the options of the system. Called once, before the socket is bound.</summary>
    public abstract void Prepare();

    /// <summary>Reports the first bytes of datagrams that met a closed port, on the thread that receives or sends. Call it before either starts.</summary>
    public virtual void ReportClosedPorts(Action<ReadOnlySpan<byte>> onPortClosed)
    {
        // Only Linux returns the datagram, without which a forged report cannot be recognized.
    }

    /// <summary>Makes the buffers of the kernel larger than it allows to everybody; false if that is not possible.</summary>
    public virtual bool TryForceBuffers(int size) => false;

    /// <summary>
    /// Receives what is there, and describes it in the buffers. Errors that say something of one datagram or one peer are
    /// passed over.
    /// </summary>
    /// <param name="buffers">At least one, whose arrays are pinned.</param>
    /// <param name="mayWait">Whether to wait for the first datagram.</param>
    /// <returns>
    /// How many buffers were used, from the first one on; fewer than were offered if nothing more is there. A length of 0 is an
    /// empty datagram, and a negative one is to be ignored.
    /// </returns>
    /// <exception cref="SocketException">The socket can receive no more.</exception>
    /// <exception cref="ObjectDisposedException">It was closed.</exception>
    public abstract int Receive(ReadOnlySpan<ReceivedDatagrams> buffers, bool mayWait);

    /// <summary>Says where the next datagrams go, from which address of the host, and how they are marked.</summary>
    /// <param name="remote">The receiver.</param>
    /// <param name="source">The address they leave from; null for the system's choice.</param>
    /// <param name="ecn">The mark, where the system can set one.</param>
    public abstract void Address(IPEndPoint remote, IPAddress? source, Ecn ecn);

    /// <summary>
    /// Sends one datagram, or several of the segment size in force, in one call; throws nothing. A full buffer may hold it up as
    /// long as <see cref="Socket.SendTimeout"/> allows.
    /// </summary>
    public abstract SocketError Send(ReadOnlySpan<byte> payload);

    /// <summary>Sets the size into which the system cuts what it sends, 0 for none; false if it refuses.</summary>
    public virtual bool SetSegmentSize(int size) => false;

    /// <summary>Closes the socket, and wakes the thread that receives.</summary>
    public virtual void Dispose() => Socket.Dispose();

    /// <summary>Sets those options that the system has for this family of addresses.</summary>
    protected void SetOptions(params ReadOnlySpan<(int Level, int Name, int Value)> options)
    {
        foreach (var (level, name, value) in options)
        {
            if (level != LevelIpv6 || Socket.AddressFamily == AddressFamily.InterNetworkV6)
                TrySetOption(level, name, value);
        }
    }

    /// <summary>
    /// Sets one integer option; false if the system does not have it or forbids it, or the socket is closed. Not for the thread
    /// that receives.
    /// </summary>
    protected virtual bool TrySetOption(int level, int name, int value)
    {
        BitConverter.TryWriteBytes(_option, value);
        try
        {
            Socket.SetRawSocketOption(level, name, _option);
            return true;
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }
}
