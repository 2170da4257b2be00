using System.Net.Sockets;
using Mosaik.Quic.Driver.Sockets.Windows;

namespace Mosaik.Quic.Tests.Driver.Sockets;

/// <summary>Runs the Windows socket code on Linux by translating its options, addresses, control messages and errors.</summary>
internal sealed unsafe class WindowsStandIn(Socket socket) : WindowsSocket(socket)
{
    private const int HeaderLength = 16;
    private const int Alignment = 8;

    protected override SocketError ReceiveMessage(WindowsNativeMethods.Message* message, out int length)
    {
        var linux = new LinuxMessage();
        length = linux.Receive(Socket, message->Buffers->Base, message->Buffers->Length, LinuxMessage.Wait, out var errno);
        if (length < 0)
            return ToWindows(errno);
        if (linux.NameLength == 0)
            return SocketError.OperationAborted; // the socket was closed
        linux.Name[0] = linux.Name[0] == 2 ? (byte)2 : (byte)23;
        linux.Name.CopyTo(new Span<byte>(message->Name, message->NameLength));
        message->NameLength = linux.NameLength;
        var control = new Span<byte>(message->Control.Base, (int)message->Control.Length);
        var at = 0;
        foreach (var (level, type, data) in LinuxMessage.Read(linux.Control, 16, 8))
        {
            at += (level, type) switch
            {
                // The address first, then the interface.
                (0, 8) => LinuxMessage.Write(control[at..], HeaderLength, Alignment, 0, 19, [.. data[8..12], .. data[..4]]),
                (0, 1) => LinuxMessage.Write(control[at..], HeaderLength, Alignment, 0, 50, [data[0], 0, 0, 0]),
                (41, 50) when !data.AsSpan().StartsWith((ReadOnlySpan<byte>)[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255]) =>
                    LinuxMessage.Write(control[at..], HeaderLength, Alignment, 41, 19, data),
                (41, 67) => LinuxMessage.Write(control[at..], HeaderLength, Alignment, 41, 50, data),
                _ => 0,
            };
        }

        message->Control.Length = (uint)at;
        return SocketError.Success;
    }

    protected override SocketError SendMessage(WindowsNativeMethods.Message* message)
    {
        var linux = new LinuxMessage();
        linux.SetName(message->Name, message->NameLength, ipv4First: 2, ipv4Second: 0);
        foreach (var (level, type, data) in
            LinuxMessage.Read(new ReadOnlySpan<byte>(message->Control.Base, (int)message->Control.Length), HeaderLength, Alignment))
        {
            switch (level, type)
            {
                case (0, 19):
                    linux.Add(0, 8, [.. data[4..8], .. data[..4], 0, 0, 0, 0]);
                    break;
                case (0, 50):
                    linux.Add(0, 1, data);
                    break;
                case (41, 19):
                    linux.Add(41, 50, data);
                    break;
                case (41, 50):
                    linux.Add(41, 67, data);
                    break;
                default:
                    throw new InvalidOperationException($"Windows knows no control message {level}, {type}");
            }
        }

        return ToWindows(linux.Send(Socket, message->Buffers->Base, message->Buffers->Length));
    }

    protected override bool TrySetOption(int level, int name, int value) => (level, name) switch
    {
        (0, 14) => base.TrySetOption(0, 10, 3),
        (0, 19) => base.TrySetOption(0, 8, value),
        (0, 50) => base.TrySetOption(0, 13, value),
        (17, 2) => base.TrySetOption(17, 103, value),
        (41, 14) => base.TrySetOption(41, 23, 3),
        (41, 19) => base.TrySetOption(41, 49, value),
        (41, 50) => base.TrySetOption(41, 66, value),
        _ => throw new InvalidOperationException($"Windows knows no option {level}, {name}"),
    };

    private static SocketError ToWindows(int errno) => errno switch
    {
        0 => SocketError.Success,
        4 => SocketError.Interrupted,
        11 => SocketError.TimedOut,
        22 => SocketError.InvalidArgument,
        90 => SocketError.MessageSize,
        99 => SocketError.AddressNotAvailable,
        101 => SocketError.NetworkUnreachable,
        111 => SocketError.ConnectionReset,
        _ => SocketError.HostUnreachable,
    };
}
