using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets.Windows;

/// <summary>
/// The UDP socket for 64-bit Windows. It receives one datagram per call, with its local address and (since build 20348) ECN mark. Sending
/// supports segmentation offload since Windows 10 2004.
/// </summary>
/// <remarks>
/// <para>Receive coalescing (UDP_RECV_MAX_COALESCED_SIZE) is not enabled. Many machines coalesce datagrams without reporting the
/// boundaries, which makes the coalesced datagrams unusable.</para> <para>Closing the socket makes a blocked call fail. Tests override the
/// system calls to run this class on other platforms.</para>
/// </remarks>
internal unsafe class WindowsSocket(Socket socket) : MessageSocket(socket, WindowsControlMessages.AddressLayout)
{
    private const int TestSegmentSize = 1500;

    private bool _hasSegmentation;
    private bool _hasEcnIpv4;
    private bool _hasEcnIpv6;
    private nint _receiveMessageFunction;

    public override bool SupportsSegmentation => _hasSegmentation;

    public override void Configure()
    {
        // Prevents another process from binding the same port and stealing datagrams.
        Socket.ExclusiveAddressUse = true;
        DisableIcmpError(WindowsOption.ReportPortUnreachable);
        DisableIcmpError(WindowsOption.ReportTimeToLiveExceeded);
        _hasSegmentation = TrySetSegmentSize(TestSegmentSize) && TrySetSegmentSize(0); // tests for support, and turns it off again
        SetOptions(WindowsOption.DontFragmentOptions);
        SetOptions((WindowsOption.LevelIp, WindowsOption.PacketInfo, 1), (WindowsOption.LevelIpv6, WindowsOption.PacketInfo, 1));
        _hasEcnIpv4 = TrySetOption(WindowsOption.LevelIp, WindowsOption.Ecn, 1);
        _hasEcnIpv6 = Socket.AddressFamily == AddressFamily.InterNetworkV6 && TrySetOption(WindowsOption.LevelIpv6, WindowsOption.Ecn, 1);
    }

    public override int Receive(ReadOnlySpan<ReceivedDatagrams> buffers, bool canBlock)
    {
        var count = 0;
        for (; count < buffers.Length; count++)
        {
            // Only the first receive may block. Windows has no per-call non-blocking flag, so the others check for available data.
            var mayReceive = (canBlock && count == 0) || Socket.Available > 0;
            if (!mayReceive || !TryReceive(buffers[count]))
                break;
        }

        return count;
    }

    public override SocketError Send(ReadOnlySpan<byte> payload)
    {
        fixed (byte* data = payload)
        {
            var buffer = new WindowsNativeMethods.Buffer { Length = (uint)payload.Length, Base = data };
            var message = new WindowsNativeMethods.Message
            {
                Name = DestinationAddress,
                NameLength = DestinationAddressLength,
                Buffers = &buffer,
                BufferCount = 1,
                Control = new WindowsNativeMethods.Buffer { Length = (uint)ControlLength, Base = Control },
            };
            try
            {
                return SendMessage(&message);
            }
            catch (ObjectDisposedException)
            {
                return SocketError.Shutdown;
            }
        }
    }

    public override bool TrySetSegmentSize(int size) => TrySetOption(WindowsOption.LevelUdp, WindowsOption.SendMessageSize, size);

    protected override int WriteControl(Span<byte> buffer, AddressFamily family, IPAddress? source, Ecn ecn)
    {
        var supportsEcn = family == AddressFamily.InterNetworkV6 ? _hasEcnIpv6 : _hasEcnIpv4;
        return WindowsControlMessages.Write(buffer, family, source, supportsEcn ? ecn : Ecn.NotEct);
    }

    /// <summary>Blocks until one datagram is received.</summary>
    protected virtual SocketError ReceiveMessage(WindowsNativeMethods.Message* message, out int length)
    {
        if (_receiveMessageFunction == 0)
            _receiveMessageFunction = WindowsNativeMethods.GetReceiveMessageFunction(Socket);
        return WindowsNativeMethods.ReceiveMessage(_receiveMessageFunction, Socket.SafeHandle, message, out length);
    }

    /// <summary>Sends one datagram, or several of the current segment size.</summary>
    protected virtual SocketError SendMessage(WindowsNativeMethods.Message* message)
    {
        uint sent;
        // SocketError values equal the Winsock error codes.
        return WindowsNativeMethods.SendMessage(Socket.SafeHandle, message, 0, &sent, null, null) == 0
            ? SocketError.Success
            : (SocketError)Marshal.GetLastPInvokeError();
    }

    /// <summary>Prevents an ICMP error from failing later socket calls.</summary>
    private void DisableIcmpError(int request)
    {
        try
        {
            Socket.IOControl(request, [0, 0, 0, 0], null);
        }
        catch (Exception e) when (e is SocketException or PlatformNotSupportedException)
        {
            // Unsupported on older or emulated systems. TryReceive then ignores the errors.
        }
    }

    private bool TryReceive(ReceivedDatagrams datagrams)
    {
        var name = stackalloc byte[SocketAddressLayout.MaxLength];
        var control = stackalloc byte[ControlLayout.BufferLength];
        var buffer = new WindowsNativeMethods.Buffer { Length = (uint)datagrams.Buffer.Length, Base = GetBufferPointer(datagrams) };
        var message = new WindowsNativeMethods.Message
        {
            Name = name,
            NameLength = SocketAddressLayout.MaxLength,
            Buffers = &buffer,
            BufferCount = 1,
            Control = new WindowsNativeMethods.Buffer { Length = ControlLayout.BufferLength, Base = control },
        };
        switch (ReceiveMessage(&message, out var length))
        {
            case SocketError.Success:
                break;
            case SocketError.MessageSize:
                datagrams.Length = -1; // truncated: the caller ignores this buffer
                return true;
            // An ICMP error for an earlier send, or no datagram is available.
            case SocketError.ConnectionReset or SocketError.NetworkReset or SocketError.WouldBlock or SocketError.Interrupted:
                return false;
            case var error:
                throw new SocketException((int)error);
        }

        SetMetadata(
            datagrams, length, new ReadOnlySpan<byte>(name, message.NameLength),
            WindowsControlMessages.Read(new ReadOnlySpan<byte>(control, (int)message.Control.Length)));
        return true;
    }
}
