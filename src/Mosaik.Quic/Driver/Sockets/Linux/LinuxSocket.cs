using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets.Linux;

/// <summary>
/// The UDP socket for 64-bit Linux. It receives several messages per system call, and supports receive coalescing (UDP_GRO) and
/// segmentation offload (UDP_SEGMENT).
/// </summary>
/// <remarks>Closing the socket makes a blocked receive call return a length of 0, the same result as for an empty datagram.</remarks>
internal sealed unsafe class LinuxSocket(Socket socket) : MessageSocket(socket, LinuxControlMessages.AddressLayout)
{
    private const int MessagesPerCall = 4;
    private const int MaxErrorsPerCall = 64;
    private const int MaxSendAttempts = 4;
    private const int DropCountIndex = 8; // SK_MEMINFO_DROPS
    private const int RejectedDatagramPrefixLength = 32; // how much of an undeliverable datagram _onPortUnreachable receives

    private Action<ReadOnlySpan<byte>>? _onPortUnreachable;
    private Ecn _currentEcn;
    private bool _hasSegmentation;

    public override bool SupportsSegmentation => _hasSegmentation;

    public override void Configure()
    {
        _hasSegmentation = TrySetOption(LinuxOption.LevelUdp, LinuxOption.UdpSegment, 0); // size 0 only tests for kernel support
        SetOptions(LinuxOption.DontFragmentOptions);
        SetOptions(
            (LinuxOption.LevelUdp, LinuxOption.UdpGro, 1),
            (LinuxOption.LevelIp, LinuxOption.ReceiveTos, 1),
            (LinuxOption.LevelIp, LinuxOption.PacketInfo, 1),
            (LinuxOption.LevelIpv6, LinuxOption.Ipv6ReceiveTrafficClass, 1),
            (LinuxOption.LevelIpv6, LinuxOption.Ipv6ReceivePacketInfo, 1));
    }

    public override void SetPortUnreachableHandler(Action<ReadOnlySpan<byte>> onPortUnreachable)
    {
        _onPortUnreachable = onPortUnreachable;
        SetOptions((LinuxOption.LevelIp, LinuxOption.ReceiveErrors, 1), (LinuxOption.LevelIpv6, LinuxOption.Ipv6ReceiveErrors, 1));
    }

    public override bool TryForceBufferSize(int size) =>
        TrySetOption(LinuxOption.LevelSocket, LinuxOption.ReceiveBufferForce, size)
        && TrySetOption(LinuxOption.LevelSocket, LinuxOption.SendBufferForce, size);

    public override bool HasDroppedDatagrams()
    {
        Span<uint> counters = stackalloc uint[DropCountIndex + 1];
        counters.Clear();
        try
        {
            Socket.GetRawSocketOption(LinuxOption.LevelSocket, LinuxOption.MemoryInfo, MemoryMarshal.AsBytes(counters));
            return counters[DropCountIndex] > 0;
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return false; // some sandboxes lack the option, and the socket may be closing
        }
    }

    public override int Receive(ReadOnlySpan<ReceivedDatagrams> buffers, bool canBlock)
    {
        // recvmmsg needs three buffers per message: the source address ("name"), the control messages, and the payload (an I/O vector).
        var names = stackalloc byte[MessagesPerCall * SocketAddressLayout.MaxLength];
        var controls = stackalloc byte[MessagesPerCall * ControlLayout.BufferLength];
        var vectors = stackalloc LinuxNativeMethods.IoVector[MessagesPerCall];
        var messages = stackalloc LinuxNativeMethods.ReceivedMessage[MessagesPerCall];
        var bufferCount = Math.Min(buffers.Length, MessagesPerCall);
        for (var i = 0; i < bufferCount; i++)
        {
            vectors[i].Base = GetBufferPointer(buffers[i]);
            vectors[i].Length = (nuint)buffers[i].Buffer.Length;
            messages[i].Header = new LinuxNativeMethods.MessageHeader
            {
                Name = names + (i * SocketAddressLayout.MaxLength),
                NameLength = SocketAddressLayout.MaxLength,
                Vectors = vectors + i,
                VectorCount = 1,
                Control = controls + (i * ControlLayout.BufferLength),
                ControlLength = ControlLayout.BufferLength,
            };
        }

        var messageCount = LinuxNativeMethods.ReceiveMessages(
            Socket.SafeHandle, messages, (uint)bufferCount, canBlock ? LinuxNativeMethods.FlagWaitForOne : LinuxNativeMethods.FlagDontWait, null);
        if (messageCount < 0)
        {
            var errno = Marshal.GetLastPInvokeError();
            if (LinuxError.MayBeIcmp(errno))
                DrainErrors();
            else if (errno is not (LinuxError.WouldBlock or LinuxError.Interrupted))
                throw new SocketException((int)LinuxError.ToSocketError(errno));
            return 0;
        }

        for (var i = 0; i < messageCount; i++)
            SetMetadata(buffers[i], messages[i]);
        return messageCount;
    }

    public override SocketError Send(ReadOnlySpan<byte> payload)
    {
        fixed (byte* data = payload)
        {
            var vector = new LinuxNativeMethods.IoVector { Base = data, Length = (nuint)payload.Length };
            var message = new LinuxNativeMethods.MessageHeader
            {
                Name = DestinationAddress,
                NameLength = (uint)DestinationAddressLength,
                Vectors = &vector,
                VectorCount = 1,
                Control = Control,
                ControlLength = (nuint)ControlLength,
            };
            try
            {
                for (var attempt = 1; LinuxNativeMethods.SendMessage(Socket.SafeHandle, &message, 0) < 0; attempt++)
                {
                    var errno = Marshal.GetLastPInvokeError();
                    if (errno == LinuxError.NoBuffers)
                        break; // the interface's queue has dropped the datagram, which is ordinary packet loss
                    // An ICMP error refers to an earlier datagram, so this send is retried.
                    var mayBeIcmp = LinuxError.MayBeIcmp(errno);
                    if (mayBeIcmp)
                        DrainErrors();
                    var shouldRetry = errno == LinuxError.Interrupted || (mayBeIcmp && attempt < MaxSendAttempts);
                    if (!shouldRetry)
                        return LinuxError.ToSocketError(errno);
                }
            }
            catch (ObjectDisposedException)
            {
                return SocketError.Shutdown;
            }
        }

        return SocketError.Success;
    }

    public override bool TrySetSegmentSize(int size) => TrySetOption(LinuxOption.LevelUdp, LinuxOption.UdpSegment, size);

    /// <summary>Sets the ECN mark as a socket option instead of a control message, because it rarely changes.</summary>
    protected override int WriteControl(Span<byte> buffer, AddressFamily family, IPAddress? source, Ecn ecn)
    {
        if (ecn != _currentEcn)
        {
            _currentEcn = ecn;
            SetOptions(
                (LinuxOption.LevelIpv6, LinuxOption.Ipv6TrafficClass, (int)ecn), (LinuxOption.LevelIp, LinuxOption.Tos, (int)ecn));
        }

        return source is null ? 0 : LinuxControlMessages.WriteSource(buffer, source);
    }

    /// <summary>
    /// Empties the socket's error queue. Queued errors occupy space in the receive buffer, and make the next receive or send call fail.
    /// </summary>
    private void DrainErrors()
    {
        var rejectedDatagram = stackalloc byte[RejectedDatagramPrefixLength];
        var control = stackalloc byte[ControlLayout.BufferLength];
        var vector = new LinuxNativeMethods.IoVector { Base = rejectedDatagram, Length = RejectedDatagramPrefixLength };
        for (var i = 0; i < MaxErrorsPerCall && _onPortUnreachable is not null; i++)
        {
            var message = new LinuxNativeMethods.ReceivedMessage
            {
                Header = new() { Vectors = &vector, VectorCount = 1, Control = control, ControlLength = ControlLayout.BufferLength },
            };
            var flags = LinuxNativeMethods.FlagErrorQueue | LinuxNativeMethods.FlagDontWait;
            if (LinuxNativeMethods.ReceiveMessages(Socket.SafeHandle, &message, 1, flags, null) <= 0)
                return;
            if (LinuxControlMessages.IsPortUnreachable(new ReadOnlySpan<byte>(control, (int)message.Header.ControlLength)))
                _onPortUnreachable(new ReadOnlySpan<byte>(rejectedDatagram, (int)Math.Min(message.Length, RejectedDatagramPrefixLength)));
        }
    }

    private void SetMetadata(ReceivedDatagrams datagrams, in LinuxNativeMethods.ReceivedMessage message)
    {
        ref readonly var header = ref message.Header;
        if ((header.Flags & LinuxNativeMethods.FlagTruncated) != 0)
        {
            datagrams.Length = -1; // truncated: the caller ignores this buffer
            return;
        }

        SetMetadata(
            datagrams, (int)message.Length, new ReadOnlySpan<byte>(header.Name, (int)header.NameLength),
            LinuxControlMessages.Read(new ReadOnlySpan<byte>(header.Control, (int)header.ControlLength)));
    }
}
