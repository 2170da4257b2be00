using System.Net;
using System.Net.Sockets;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>Base class for platform-specific UDP sockets. <see cref="SystemSockets"/> selects the implementation.</summary>
/// <remarks>
/// One thread may receive while another sends. Only synchronous calls are used, because a single asynchronous operation would make the
/// socket permanently non-blocking. Options that the OS does not support are skipped individually.
/// </remarks>
internal abstract class SystemSocket(Socket socket) : IDisposable
{
    private const int LevelIpv6 = 41; // IPPROTO_IPV6 on all platforms

    private readonly byte[] _optionBuffer = new byte[sizeof(int)];

    public Socket Socket { get; } = socket;

    public virtual bool SupportsSegmentation => false;

    /// <summary>Sets the platform's socket options. Called once, before the socket is bound.</summary>
    public abstract void Configure();

    /// <summary>
    /// Registers a callback for ICMP "port unreachable" messages. The callback receives the first bytes of the rejected datagram, and runs
    /// on the receiving or sending thread. Call this method before any I/O.
    /// </summary>
    public virtual void SetPortUnreachableHandler(Action<ReadOnlySpan<byte>> onPortUnreachable)
    {
        // Implemented only on Linux. Other platforms do not provide the rejected datagram, which is needed to detect forged ICMP messages.
    }

    /// <summary>Tries to raise the kernel buffers above the limit for unprivileged processes.</summary>
    public virtual bool TryForceBufferSize(int size) => false;

    /// <summary>Whether the OS has dropped a datagram for this socket. Only Linux reports that, and only Linux has small buffers by default.</summary>
    public virtual bool HasDroppedDatagrams() => false;

    /// <summary>Receives the available datagrams and sets their metadata. Ignores errors that concern only one datagram or peer.</summary>
    /// <param name="buffers">One or more pinned buffers.</param>
    /// <param name="canBlock">Whether to wait for the first datagram.</param>
    /// <returns>
    /// The number of buffers filled. If some buffers stay unfilled, the socket has no more datagrams. A buffer length of 0 means an empty
    /// datagram. A buffer with a negative length must be ignored.
    /// </returns>
    /// <exception cref="SocketException">The socket can no longer receive.</exception>
    /// <exception cref="ObjectDisposedException">The socket was closed.</exception>
    public abstract int Receive(ReadOnlySpan<ReceivedDatagrams> buffers, bool canBlock);

    /// <summary>Sets the destination, source address and ECN mark for subsequent sends.</summary>
    /// <param name="remote">The destination.</param>
    /// <param name="source">The source address; null lets the OS choose.</param>
    /// <param name="ecn">The ECN mark; ignored if unsupported.</param>
    public abstract void SetDestination(IPEndPoint remote, IPAddress? source, Ecn ecn);

    /// <summary>
    /// Sends one datagram, or several of the current segment size, in one call. Never throws. If the send buffer is full, it may block for
    /// up to <see cref="Socket.SendTimeout"/>.
    /// </summary>
    public abstract SocketError Send(ReadOnlySpan<byte> payload);

    /// <summary>Sets the segmentation offload size; 0 disables it. Returns false if the OS rejects it.</summary>
    public virtual bool TrySetSegmentSize(int size) => false;

    /// <summary>Closes the socket and wakes the receive thread.</summary>
    public virtual void Dispose() => Socket.Dispose();

    /// <summary>Sets the options that the OS supports for this socket's address family.</summary>
    protected void SetOptions(params ReadOnlySpan<(int Level, int Name, int Value)> options)
    {
        foreach (var (level, name, value) in options)
        {
            if (level != LevelIpv6 || Socket.AddressFamily == AddressFamily.InterNetworkV6)
                TrySetOption(level, name, value);
        }
    }

    /// <summary>
    /// Sets an integer option. Returns false if it is unsupported or forbidden, or the socket is closed. Must not be called from the
    /// receive path.
    /// </summary>
    protected virtual bool TrySetOption(int level, int name, int value)
    {
        BitConverter.TryWriteBytes(_optionBuffer, value);
        try
        {
            Socket.SetRawSocketOption(level, name, _optionBuffer);
            return true;
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }
}
