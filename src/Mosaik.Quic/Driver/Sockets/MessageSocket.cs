using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>
/// Base class for sockets that use control messages to read a datagram's local address and to set its source address. Without them, a
/// multihomed host may reply from a different address than the peer contacted, and the peer would not recognize the reply.
/// </summary>
internal abstract unsafe class MessageSocket(Socket socket, SocketAddressLayout addressLayout) : SystemSocket(socket)
{
    private readonly EndPointCache _endPointCache = new(addressLayout);
    private readonly byte[] _destinationAddress = GC.AllocateArray<byte>(SocketAddressLayout.MaxLength, pinned: true);
    private readonly byte[] _control = GC.AllocateArray<byte>(ControlLayout.BufferLength, pinned: true);
    private IPAddress? _remote;
    private int _port;
    private IPAddress? _source;
    private Ecn _ecn;

    protected int DestinationAddressLength { get; private set; }

    /// <summary>The total length of the control messages that are sent with each datagram; 0 if there are none.</summary>
    protected int ControlLength { get; private set; }

    /// <summary>The native destination address (msg_name).</summary>
    protected void* DestinationAddress => (void*)Marshal.UnsafeAddrOfPinnedArrayElement(_destinationAddress, 0);

    /// <summary>The control messages; null if there are none.</summary>
    protected void* Control => ControlLength == 0 ? null : (void*)Marshal.UnsafeAddrOfPinnedArrayElement(_control, 0);

    public sealed override void SetDestination(IPEndPoint remote, IPAddress? source, Ecn ecn)
    {
        // Cache the address and port, because the caller may mutate the IPEndPoint.
        if (remote.Port != _port || !remote.Address.Equals(_remote))
        {
            (_remote, _port) = (remote.Address, remote.Port);
            DestinationAddressLength = addressLayout.Write(_destinationAddress, remote, Socket.AddressFamily);
        }
        else if (ReferenceEquals(source, _source) && ecn == _ecn)
        {
            return; // nothing has changed, so the control messages are still valid
        }

        (_source, _ecn) = (source, ecn);
        _control.AsSpan(0, ControlLength).Clear();
        ControlLength = WriteControl(_control, remote.AddressFamily, source, ecn);
    }

    /// <summary>Writes the control messages for outgoing datagrams.</summary>
    /// <param name="buffer">A zeroed buffer.</param>
    /// <param name="family">The destination's address family, which may differ from the socket's.</param>
    /// <param name="source">The source address; null lets the OS choose.</param>
    /// <param name="ecn">The ECN mark.</param>
    /// <returns>The bytes written; 0 if no message is needed.</returns>
    protected abstract int WriteControl(Span<byte> buffer, AddressFamily family, IPAddress? source, Ecn ecn);

    /// <summary>Sets a received buffer's length, addresses and ECN mark. A negative length marks the buffer as invalid.</summary>
    protected void SetMetadata(ReceivedDatagrams datagrams, int length, ReadOnlySpan<byte> sender, in DatagramInfo info)
    {
        datagrams.Length = length;
        if (length == 0)
            return;
        if (!_endPointCache.TryGetEndPoint(sender, out var remote))
        {
            datagrams.Length = -1;
            return;
        }

        datagrams.Remote = remote;
        datagrams.Ecn = info.Ecn;
        datagrams.LocalAddress = _endPointCache.GetLocalAddress(info.LocalAddress);
        datagrams.SegmentSize = info.SegmentSize > 0 ? Math.Min(info.SegmentSize, length) : length;
    }

    /// <summary>Returns a pointer to the buffer. Pooled arrays are permanently pinned.</summary>
    protected static void* GetBufferPointer(ReceivedDatagrams datagrams) =>
        (void*)Marshal.UnsafeAddrOfPinnedArrayElement(datagrams.Buffer, 0);
}
