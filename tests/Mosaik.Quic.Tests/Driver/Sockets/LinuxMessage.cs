using System.Buffers.Binary;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Mosaik.Quic.Driver.Sockets.Linux;

namespace Mosaik.Quic.Tests.Driver.Sockets;

/// <summary>
/// Sends or receives one datagram with Linux system calls, for the macOS and Windows stand-ins. The stand-ins repeat the constants and
/// layouts from those systems' C headers, independently of the code under test.
/// </summary>
internal sealed unsafe class LinuxMessage
{
    public const int DontWait = 0x40;
    public const int Wait = 0x10000;

    private readonly byte[] _name = new byte[28];
    private readonly byte[] _control = new byte[256];

    public int NameLength { get; private set; }

    public int ControlLength { get; private set; }

    /// <summary>The socket address in Linux layout. Only the family field differs between systems.</summary>
    public Span<byte> Name => _name.AsSpan(0, NameLength);

    public ReadOnlySpan<byte> Control => _control.AsSpan(0, ControlLength);

    /// <summary>
    /// Converts another system's socket address to Linux layout. It is IPv4 if it starts with <paramref name="ipv4First"/> and
    /// <paramref name="ipv4Second"/>.
    /// </summary>
    public void SetName(void* name, int length, byte ipv4First, byte ipv4Second)
    {
        NameLength = length;
        new ReadOnlySpan<byte>(name, length).CopyTo(_name);
        var isIpv4 = _name[0] == ipv4First && _name[1] == ipv4Second;
        BinaryPrimitives.WriteUInt16LittleEndian(_name, isIpv4 ? (ushort)2 : (ushort)10);
    }

    /// <summary>Adds a control message.</summary>
    public void Add(int level, int type, ReadOnlySpan<byte> data) => ControlLength +=
        Write(_control.AsSpan(ControlLength), 16, 8, level, type, data);

    /// <summary>Returns the length of the received datagram, or -1 with the Linux error in <paramref name="errno"/>.</summary>
    public int Receive(Socket socket, void* buffer, nuint length, int flags, out int errno)
    {
        fixed (byte* name = _name, control = _control)
        {
            var vector = new LinuxNativeMethods.IoVector { Base = buffer, Length = length };
            var message = default(LinuxNativeMethods.ReceivedMessage);
            message.Header = new LinuxNativeMethods.MessageHeader
            {
                Name = name,
                NameLength = 28,
                Vectors = &vector,
                VectorCount = 1,
                Control = control,
                ControlLength = 256,
            };
            var received = LinuxNativeMethods.ReceiveMessages(socket.SafeHandle, &message, 1, flags, null);
            errno = received < 0 ? Marshal.GetLastPInvokeError() : 0;
            (NameLength, ControlLength) = ((int)message.Header.NameLength, (int)message.Header.ControlLength);
            return received < 0 ? -1 : (int)message.Length;
        }
    }

    /// <summary>Returns 0 on success, or the Linux errno.</summary>
    public int Send(Socket socket, void* buffer, nuint length)
    {
        fixed (byte* name = _name, control = _control)
        {
            var vector = new LinuxNativeMethods.IoVector { Base = buffer, Length = length };
            var message = new LinuxNativeMethods.MessageHeader
            {
                Name = name,
                NameLength = (uint)NameLength,
                Vectors = &vector,
                VectorCount = 1,
                Control = ControlLength == 0 ? null : control,
                ControlLength = (nuint)ControlLength,
            };
            return LinuxNativeMethods.SendMessage(socket.SafeHandle, &message, 0) < 0 ? Marshal.GetLastPInvokeError() : 0;
        }
    }

    /// <summary>Parses control messages with the given header size and alignment.</summary>
    public static List<(int Level, int Type, byte[] Data)> Read(ReadOnlySpan<byte> buffer, int header, int alignment)
    {
        var messages = new List<(int, int, byte[])>();
        while (buffer.Length >= header)
        {
            var length = BinaryPrimitives.ReadInt32LittleEndian(buffer);
            messages.Add((
                BinaryPrimitives.ReadInt32LittleEndian(buffer[(header - 8)..]),
                BinaryPrimitives.ReadInt32LittleEndian(buffer[(header - 4)..]),
                buffer[header..length].ToArray()));
            buffer = buffer[Math.Min(buffer.Length, (length + alignment - 1) / alignment * alignment)..];
        }

        return messages;
    }

    /// <summary>Writes a control message and returns its padded length.</summary>
    public static int Write(Span<byte> buffer, int header, int alignment, int level, int type, ReadOnlySpan<byte> data)
    {
        var length = header + data.Length;
        buffer[..header].Clear();
        BinaryPrimitives.WriteInt32LittleEndian(buffer, length);
        BinaryPrimitives.WriteInt32LittleEndian(buffer[(header - 8)..], level);
        BinaryPrimitives.WriteInt32LittleEndian(buffer[(header - 4)..], type);
        data.CopyTo(buffer[header..]);
        return (length + alignment - 1) / alignment * alignment;
    }
}
