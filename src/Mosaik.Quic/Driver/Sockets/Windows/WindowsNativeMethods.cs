using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets.Windows;

/// <summary>The Winsock functions and structs that the base class library does not expose.</summary>
internal static unsafe partial class WindowsNativeMethods
{
    private static readonly byte[] ReceiveMessageId = new Guid("f689d7c8-6f1f-436b-8a53-e54fe351c322").ToByteArray();

    /// <summary>Returns 0 on success; otherwise see the last P/Invoke error.</summary>
    [LibraryImport("ws2_32", EntryPoint = "WSASendMsg", SetLastError = true)]
    public static partial int SendMessage(
        SafeHandle socket, Message* message, uint flags, uint* sent, void* overlapped, void* completion);

    /// <summary>Queries a socket for the WSARecvMsg function pointer.</summary>
    public static nint GetReceiveMessageFunction(Socket socket)
    {
        var address = new byte[sizeof(nint)];
        socket.IOControl(WindowsOption.GetExtensionFunction, ReceiveMessageId, address);
        return MemoryMarshal.Read<nint>(address);
    }

    /// <summary>Calls WSARecvMsg through its function pointer.</summary>
    public static SocketError ReceiveMessage(nint function, SafeHandle socket, Message* message, out int length)
    {
        uint received = 0;
        var refAdded = false;
        try
        {
            socket.DangerousAddRef(ref refAdded);
            Marshal.SetLastSystemError(0);
            var result = ((delegate* unmanaged<nint, Message*, uint*, void*, void*, int>)function)(
                socket.DangerousGetHandle(), message, &received, null, null);
            var error = Marshal.GetLastSystemError();
            length = (int)received;
            return result == 0 ? SocketError.Success : (SocketError)error;
        }
        finally
        {
            if (refAdded)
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
