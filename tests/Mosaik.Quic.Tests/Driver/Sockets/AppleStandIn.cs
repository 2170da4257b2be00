using System.Net.Sockets;
using Mosaik.Quic.Driver.Sockets.Apple;

namespace Mosaik.Quic.Tests.Driver.Sockets;

/// <summary>Runs the macOS socket code on Linux by translating its options, addresses, control messages and errors.</summary>
internal sealed unsafe class AppleStandIn(Socket socket) : AppleSocket(socket)
{
    private const int HeaderLength = 12;
    private const int Alignment = 4;

    private bool IsIpv6 => Socket.AddressFamily == AddressFamily.InterNetworkV6;

    protected override int ReceiveMessage(AppleNativeMethods.Message* message, out int errno)
    {
        var linux = new LinuxMessage();
        var length = linux.Receive(Socket, message->Vectors->Base, message->Vectors->Length, LinuxMessage.DontWait, out errno);
        errno = ToApple(errno);
        if (length < 0)
            return length;
        // On macOS, a sockaddr starts with its length, then the family: AF_INET is 2 and AF_INET6 is 30.
        (linux.Name[0], linux.Name[1]) = linux.Name[0] == 2 ? ((byte)16, (byte)2) : ((byte)28, (byte)30);
        linux.Name.CopyTo(new Span<byte>(message->Name, (int)message->NameLength));
        message->NameLength = (uint)linux.NameLength;
        var control = new Span<byte>(message->Control, (int)message->ControlLength);
        var at = 0;
        foreach (var (level, type, data) in LinuxMessage.Read(linux.Control, 16, 8))
        {
            at += (level, type) switch
            {
                (0, 8) when !IsIpv6 => LinuxMessage.Write(control[at..], HeaderLength, Alignment, 0, 26, data),
                (0, 1) when !IsIpv6 => LinuxMessage.Write(control[at..], HeaderLength, Alignment, 0, 27, data),
                (41, 50) => LinuxMessage.Write(control[at..], HeaderLength, Alignment, 41, 46, data),
                (41, 67) or (0, 1) => LinuxMessage.Write(control[at..], HeaderLength, Alignment, 41, 36, [data[0], 0, 0, 0]),
                _ => 0,
            };
        }

        message->ControlLength = (uint)at;
        return length;
    }

    protected override int SendMessage(AppleNativeMethods.Message* message)
    {
        var linux = new LinuxMessage();
        linux.SetName(message->Name, (int)message->NameLength, ipv4First: 16, ipv4Second: 2);
        foreach (var (level, type, data) in
            LinuxMessage.Read(new ReadOnlySpan<byte>(message->Control, (int)message->ControlLength), HeaderLength, Alignment))
        {
            var (linuxLevel, linuxType) = (level, type) switch
            {
                (0, 3) => (0, 1),
                (0, 26) => (0, 8),
                (41, 36) => (41, 67),
                (41, 46) => (41, 50),
                _ => throw new InvalidOperationException($"macOS knows no control message {level}, {type}"),
            };
            linux.Add(linuxLevel, linuxType, data);
        }

        return ToApple(linux.Send(Socket, message->Vectors->Base, message->Vectors->Length));
    }

    protected override bool TrySetOption(int level, int name, int value) => (level, name) switch
    {
        // On macOS, IPv6 sockets reject IPv4 options, and the IPv6 options also apply to IPv4 datagrams.
        (0, _) when IsIpv6 => false,
        (0, 26) => base.TrySetOption(0, 8, value),
        (0, 27) => base.TrySetOption(0, 13, value),
        (0, 28) => base.TrySetOption(0, 10, 3),
        (41, 35) => base.TrySetOption(41, 66, value) && base.TrySetOption(0, 13, value),
        (41, 61) => base.TrySetOption(41, 49, value),
        (41, 62) => base.TrySetOption(41, 23, 3) && base.TrySetOption(0, 10, 3),
        _ => throw new InvalidOperationException($"macOS knows no option {level}, {name}"),
    };

    private static int ToApple(int errno) => errno switch
    {
        0 or 4 or 22 => errno,
        11 => 35,
        90 => 40,
        99 => 49,
        101 => 51,
        105 => 55,
        111 => 61,
        _ => 65,
    };
}
