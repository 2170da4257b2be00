using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Sockets.Apple;

/// <summary>The macOS system calls and structs that the base class library does not expose.</summary>
internal static unsafe partial class AppleNativeMethods
{
    /// <summary>MSG_DONTWAIT.</summary>
    public const int FlagDontWait = 0x80;

    /// <summary>MSG_TRUNC: the datagram was longer than the buffer.</summary>
    public const int FlagTruncated = 0x10;

    private const short PollIn = 1;

    /// <summary>Returns the length of the datagram, or -1.</summary>
    [LibraryImport("libc", EntryPoint = "recvmsg", SetLastError = true)]
    public static partial nint ReceiveMessage(SafeHandle socket, Message* message, int flags);

    /// <summary>Returns the number of bytes sent, or -1.</summary>
    [LibraryImport("libc", EntryPoint = "sendmsg", SetLastError = true)]
    public static partial nint SendMessage(SafeHandle socket, Message* message, int flags);

    /// <summary>Blocks until either file descriptor is readable or its other end has been closed.</summary>
    public static void WaitUntilEitherReadable(SafeHandle first, SafeHandle second)
    {
        var (firstRefAdded, secondRefAdded) = (false, false);
        try
        {
            first.DangerousAddRef(ref firstRefAdded);
            second.DangerousAddRef(ref secondRefAdded);
            var descriptors = stackalloc PollDescriptor[2];
            descriptors[0] = new PollDescriptor { FileDescriptor = (int)first.DangerousGetHandle(), Events = PollIn };
            descriptors[1] = new PollDescriptor { FileDescriptor = (int)second.DangerousGetHandle(), Events = PollIn };
            // Ignore the result: the caller attempts a non-blocking receive next.
            _ = Poll(descriptors, 2, Timeout.Infinite);
        }
        finally
        {
            if (firstRefAdded)
                first.DangerousRelease();
            if (secondRefAdded)
                second.DangerousRelease();
        }
    }

    [LibraryImport("libc", EntryPoint = "poll", SetLastError = true)]
    private static partial int Poll(PollDescriptor* descriptors, nuint count, int milliseconds);

    /// <summary>struct iovec.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct IoVector
    {
        public void* Base;
        public nuint Length;
    }

    /// <summary>struct msghdr.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct Message
    {
        public void* Name;
        public uint NameLength;
        public IoVector* Vectors;
        public int VectorCount;
        public void* Control;
        public uint ControlLength;
        public int Flags;
    }

    /// <summary>struct pollfd.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct PollDescriptor
    {
        public int FileDescriptor;
        public short Events;
        public short ReturnedEvents;
    }
}
