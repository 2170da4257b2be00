using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets.Windows;

/// <summary>The calls of Windows that the base class library does not expose, and their layouts.</summary>
internal static unsafe partial class WindowsCalls
{
    private static readonly byte[] ReceiveMessageId = new Guid("f689d7c8-6f1f-436b-8a53-e54fe351c322").ToByteArray();

    /// <summary>Returns 0, or the error is the last one of the system.</summary>
    [LibraryImport("ws2_32", EntryPoint = "WSASendMsg", SetLastError = true)]
    public static partial int SendMessage(
        SafeHandle socket, Message* message, uint flags, uint* sent, void* overlapped, void* completion);

    /// <summary>The address of WSARecvMsg, which a socket tells.</summary>
    public static nint FindReceiveMessage(Socket socket)
    {
        var address = new byte[sizeof(nint)];
        socket.IOControl(WindowsOption.GetCall, ReceiveMessageId, address);
        return MemoryMarshal.Read<nint>(address);
    }

    /// <summary>WSARecvMsg: 0 or the error number.</summary>
    public static SocketError ReceiveMessage(nint call, SafeHandle socket, Message* message, out int length)
    {
        uint received = 0;
        var isHeld = false;
        try
        {
            socket.DangerousAddRef(ref isHeld);
            Marshal.SetLastSystemError(0);
            var result = ((delegate* unmanaged<nint, Message*, uint*, void*, void*, int>)call)(
                socket.DangerousGetHandle(), message, &received, null, null);
            var error = Marshal.GetLastSystemError();
            length = (int)received;
            return result == 0 ? SocketError.Success : (SocketError)error;
        }
        finally
        {
            if (isHeld)
                socket.DangerousRelease();
        }
    }

    /// <summary>WSABUF.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct Buffer
    {
        public uint Length;
        public void* Base;
    }

    /// <summary>WSAMSG.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct Message
    {
        public void* Name;
        public int NameLength;
        public Buffer* Buffers;
        public uint BufferCount;
        public Buffer Control;
        public uint Flags;
    }
}
