using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets.Linux;

/// <summary>The 64-bit Linux socket calls and structs that the base class library does not expose.</summary>
internal static unsafe partial class LinuxNativeMethods
{
    public const int FlagTruncated = 0x20;
    public const int FlagDontWait = 0x40;
    public const int FlagErrorQueue = 0x2000;

    /// <summary>MSG_WAITFORONE: blocks only for the first message.</summary>
    public const int FlagWaitForOne = 0x10000;

    /// <summary>Returns the number of messages received, or -1.</summary>
    [LibraryImport("libc", EntryPoint = "recvmmsg", SetLastError = true)]
    public static partial int ReceiveMessages(
        SafeHandle socket, ReceivedMessage* messages, uint count, int flags, void* timeout);

    /// <summary>Returns the number of bytes sent, or -1.</summary>
    [LibraryImport("libc", EntryPoint = "sendmsg", SetLastError = true)]
    public static partial nint SendMessage(SafeHandle socket, MessageHeader* message, int flags);

    /// <summary>struct iovec.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct IoVector
    {
        public void* Base;
        public nuint Length;
    }

    /// <summary>struct msghdr.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct MessageHeader
    {
        public void* Name;
        public uint NameLength;
        public IoVector* Vectors;
        public nuint VectorCount;
        public void* Control;
        public nuint ControlLength;
        public int Flags;
    }

    /// <summary>struct mmsghdr.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct ReceivedMessage
    {
        public MessageHeader Header;
        public uint Length;
    }
}
