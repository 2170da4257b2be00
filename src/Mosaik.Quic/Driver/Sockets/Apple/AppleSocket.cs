using System.IO.Pipes;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.Quic.Driver.Sockets.Apple;

/// <summary>The macOS UDP socket: one datagram per system call, with its local address and ECN mark.</summary>
/// <remarks>
/// Native calls are needed because .NET cannot report a datagram's local address on a dual-stack socket. Closing a socket does not wake a
/// blocked receiver on macOS, so the receive thread polls both the socket and a shutdown pipe. Tests override the system calls to run this
/// class on other platforms.
/// </remarks>
internal unsafe class AppleSocket : MessageSocket
{
    private readonly AnonymousPipeServerStream _shutdownWriter = new(PipeDirection.Out);
    private readonly SafePipeHandle _shutdownReader;
    private int _isClosed;

    public AppleSocket(Socket socket)
        : base(socket, AppleControlMessages.AddressLayout)
    {
        _shutdownReader = _shutdownWriter.ClientSafePipeHandle;
    }

    public override void Configure()
    {
        SetOptions(AppleOption.DontFragmentOptions);
        SetOptions(
            (AppleOption.LevelIp, AppleOption.PacketInfo, 1),
            (AppleOption.LevelIp, AppleOption.ReceiveTos, 1),
            (AppleOption.LevelIpv6, AppleOption.Ipv6ReceivePacketInfo, 1),
            (AppleOption.LevelIpv6, AppleOption.Ipv6ReceiveTrafficClass, 1));
    }

    public override int Receive(ReadOnlySpan<ReceivedDatagrams> buffers, bool canBlock)
    {
        if (canBlock)
            AppleNativeMethods.WaitUntilEitherReadable(Socket.SafeHandle, _shutdownReader);
        var count = 0;
        while (count < buffers.Length && TryReceive(buffers[count]))
            count++;
        return count;
    }

    public override SocketError Send(ReadOnlySpan<byte> payload)
    {
        fixed (byte* data = payload)
        {
            var vector = new AppleNativeMethods.IoVector { Base = data, Length = (nuint)payload.Length };
            var message = new AppleNativeMethods.Message
            {
                Name = DestinationAddress,
                NameLength = (uint)DestinationAddressLength,
                Vectors = &vector,
                VectorCount = 1,
                Control = Control,
                ControlLength = (uint)ControlLength,
            };
            try
            {
                int errno;
                do
                    errno = SendMessage(&message);
                while (errno == AppleError.Interrupted);
                return errno == 0 ? SocketError.Success : AppleError.ToSocketError(errno);
            }
            catch (ObjectDisposedException)
            {
                return SocketError.Shutdown;
            }
        }
    }

    public override void Dispose()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
            return;
        _shutdownWriter.WriteByte(0); // wake the receive thread: the socket cannot close while it is being polled
        _shutdownWriter.Dispose();
        base.Dispose();
        _shutdownReader.Dispose();
    }

    protected override int WriteControl(Span<byte> buffer, AddressFamily family, IPAddress? source, Ecn ecn) =>
        AppleControlMessages.Write(buffer, family, source, ecn);

    /// <summary>Receives one datagram without blocking. Returns its length, or -1 on error.</summary>
    protected virtual int ReceiveMessage(AppleNativeMethods.Message* message, out int errno)
    {
        var received = (int)AppleNativeMethods.ReceiveMessage(Socket.SafeHandle, message, AppleNativeMethods.FlagDontWait);
        errno = received < 0 ? Marshal.GetLastPInvokeError() : 0;
        return received;
    }

    /// <summary>Sends one datagram. Returns 0 or the errno value.</summary>
    protected virtual int SendMessage(AppleNativeMethods.Message* message) =>
        AppleNativeMethods.SendMessage(Socket.SafeHandle, message, 0) < 0 ? Marshal.GetLastPInvokeError() : 0;

    private bool TryReceive(ReceivedDatagrams datagrams)
    {
        var name = stackalloc byte[SocketAddressLayout.MaxLength];
        var control = stackalloc byte[ControlLayout.BufferLength];
        var vector = new AppleNativeMethods.IoVector { Base = GetBufferPointer(datagrams), Length = (nuint)datagrams.Buffer.Length };
        var message = new AppleNativeMethods.Message
        {
            Name = name,
            NameLength = SocketAddressLayout.MaxLength,
            Vectors = &vector,
            VectorCount = 1,
            Control = control,
            ControlLength = ControlLayout.BufferLength,
        };
        var length = ReceiveMessage(&message, out var errno);
        if (length < 0)
            return AppleError.IsTransient(errno) ? false : throw new SocketException((int)AppleError.ToSocketError(errno));
        if ((message.Flags & AppleNativeMethods.FlagTruncated) != 0)
        {
            datagrams.Length = -1; // truncated: the caller ignores this buffer
            return true;
        }

        SetMetadata(
            datagrams, length, new ReadOnlySpan<byte>(name, (int)message.NameLength),
            AppleControlMessages.Read(new ReadOnlySpan<byte>(control, (int)message.ControlLength)));
        return true;
    }
}
