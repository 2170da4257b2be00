using System.ComponentModel;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.Bench.LossyLinks;

/// <summary>A Linux TUN device, through which this program reads and writes whole IP packets.</summary>
internal sealed partial class TunDevice : IDisposable
{
    private const int ReadWriteNonBlocking = 0x802;
    private const nuint SetInterface = 0x400454ca;      // TUNSETIFF
    private const short BareIpPackets = 0x1001;         // IFF_TUN | IFF_NO_PI
    private const int WouldBlock = 11;                // EAGAIN

    private readonly SafeFileHandle _device;

    public TunDevice(string name)
    {
        _device = new SafeFileHandle(Open("/dev/net/tun", ReadWriteNonBlocking), ownsHandle: true);
        Span<byte> request = stackalloc byte[40];       // struct ifreq
        request.Clear();
        Encoding.ASCII.GetBytes(name, request);
        MemoryMarshal.Write(request[16..], BareIpPackets);
        if (_device.IsInvalid || Ioctl(_device, SetInterface, request) < 0)
            throw new Win32Exception(Marshal.GetLastPInvokeError(), "/dev/net/tun cannot be used");
    }

    /// <summary>Reads the next packet and returns its length, or 0 if none is available.</summary>
    public int Read(Span<byte> packet) => Read(_device, packet, packet.Length) is >= 0 and var length
        ? (int)length
        : Marshal.GetLastPInvokeError() == WouldBlock ? 0 : throw new Win32Exception(Marshal.GetLastPInvokeError());

    public void Write(ReadOnlySpan<byte> packet)
    {
        if (Write(_device, packet, packet.Length) < 0)
            throw new Win32Exception(Marshal.GetLastPInvokeError());
    }

    public void Dispose() => _device.Dispose();

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Ioctl(SafeFileHandle device, nuint request, Span<byte> argument);

    [LibraryImport("libc", EntryPoint = "read", SetLastError = true)]
    private static partial nint Read(SafeFileHandle device, Span<byte> buffer, nint length);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    private static partial nint Write(SafeFileHandle device, ReadOnlySpan<byte> buffer, nint length);
}
