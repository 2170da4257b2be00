using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Mosaik.Quic.Driver.Sockets;
using Mosaik.Quic.Driver.Sockets.Apple;
using Mosaik.Quic.Driver.Sockets.Linux;
using Mosaik.Quic.Driver.Sockets.Windows;

namespace Mosaik.Quic.Tests.Driver.Sockets;

/// <summary>Checks socket addresses and control messages against the layouts in each system's C headers (64-bit, little-endian).</summary>
public sealed class MessageLayoutTests
{
    public static TheoryData<string, string, string> Sources => new()
    {
        { "Linux", "192.0.2.7", "1c00000000000000" + "00000000" + "08000000" + "00000000" + "c0000207" + "00000000" + "00000000" },
        { "Linux", "2001:db8::7", "2400000000000000" + "29000000" + "32000000" + "20010db8000000000000000000000007" + "00000000" + "00000000" },
        { "Windows", "192.0.2.7", "1800000000000000" + "00000000" + "13000000" + "c0000207" + "00000000" },
        { "Windows", "2001:db8::7", "2400000000000000" + "29000000" + "13000000" + "20010db8000000000000000000000007" + "00000000" + "00000000" },
        { "Apple", "192.0.2.7", "18000000" + "00000000" + "1a000000" + "00000000" + "c0000207" + "00000000" },
        { "Apple", "2001:db8::7", "20000000" + "29000000" + "2e000000" + "20010db8000000000000000000000007" + "00000000" },
    };

    public static TheoryData<string, string, string> Marks => new()
    {
        { "Windows", "192.0.2.7", "1400000000000000" + "00000000" + "32000000" + "02000000" + "00000000" },
        { "Windows", "2001:db8::7", "1400000000000000" + "29000000" + "32000000" + "02000000" + "00000000" },
        { "Apple", "192.0.2.7", "10000000" + "00000000" + "03000000" + "02000000" },
        { "Apple", "2001:db8::7", "10000000" + "29000000" + "24000000" + "02000000" },
    };

    public static TheoryData<string, string, string> Names => new()
    {
        { "Linux", "192.0.2.7", "0200" + "1538" + "c0000207" + "0000000000000000" },
        { "Windows", "192.0.2.7", "0200" + "1538" + "c0000207" + "0000000000000000" },
        { "Apple", "192.0.2.7", "1002" + "1538" + "c0000207" + "0000000000000000" },
        { "Linux", "fe80::7%3", "0a00" + "1538" + "00000000" + "fe800000000000000000000000000007" + "03000000" },
        { "Windows", "fe80::7%3", "1700" + "1538" + "00000000" + "fe800000000000000000000000000007" + "03000000" },
        { "Apple", "fe80::7%3", "1c1e" + "1538" + "00000000" + "fe800000000000000000000000000007" + "03000000" },
    };

    [Theory]
    [MemberData(nameof(Sources))]
    public void The_source_address_has_the_native_layout(string system, string address, string expected) =>
        Assert.Equal(expected, Written(system, IPAddress.Parse(address), IPAddress.Parse(address), Ecn.NotEct));

    [Theory]
    [MemberData(nameof(Marks))]
    public void The_ecn_message_is_written_alone_or_before_the_source_address(string system, string address, string expected)
    {
        var ip = IPAddress.Parse(address);
        Assert.Equal(expected, Written(system, ip, null, Ecn.Ect0));
        Assert.Equal(expected + Written(system, ip, ip, Ecn.NotEct), Written(system, ip, ip, Ecn.Ect0));
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void A_socket_address_round_trips(string system, string address, string expected)
    {
        var layout = LayoutOf(system);
        var endPoint = new IPEndPoint(IPAddress.Parse(address), 5432);
        var bytes = new byte[SocketAddressLayout.MaxLength];
        var length = layout.Write(bytes, endPoint, endPoint.AddressFamily);
        Assert.Equal(expected, Convert.ToHexStringLower(bytes.AsSpan(0, length)));
        Assert.True(new EndPointCache(layout).TryGetEndPoint(bytes.AsSpan(0, length), out var read));
        Assert.Equal(endPoint, read);
    }

    [Theory]
    [InlineData("Linux"), InlineData("Windows"), InlineData("Apple")]
    public void An_ipv4_address_passes_through_a_dual_stack_socket(string system)
    {
        var layout = LayoutOf(system);
        var endPoint = new IPEndPoint(IPAddress.Parse("192.0.2.7"), 5432);
        var bytes = new byte[SocketAddressLayout.MaxLength];
        Assert.Equal(28, layout.Write(bytes, endPoint, AddressFamily.InterNetworkV6));
        Assert.Equal("00000000" + "00000000000000000000ffffc0000207" + "00000000", Convert.ToHexStringLower(bytes.AsSpan(4)));
        Assert.True(new EndPointCache(layout).TryGetEndPoint(bytes, out var read));
        Assert.Equal(endPoint, read);
    }

    [Fact]
    public void The_layout_of_this_system_is_that_of_the_base_class_library()
    {
        var layout = OperatingSystem.IsWindows() ? WindowsControlMessages.AddressLayout
            : OperatingSystem.IsMacOS() ? AppleControlMessages.AddressLayout
            : LinuxControlMessages.AddressLayout;
        foreach (var address in new[] { "192.0.2.7", "2001:db8::7", "fe80::7%3" })
        {
            var endPoint = new IPEndPoint(IPAddress.Parse(address), 5432);
            var bytes = new byte[SocketAddressLayout.MaxLength];
            var length = layout.Write(bytes, endPoint, endPoint.AddressFamily);
            var known = endPoint.Serialize();
            Assert.Equal(known.Buffer[..known.Size].ToArray(), bytes[..length]);
        }
    }

    [Theory]
    [InlineData("02001538")]
    [InlineData("63001538c00002070000000000000000")]
    [InlineData("0a001538c00002070000000000000000")]
    public void Invalid_socket_addresses_are_rejected(string bytes) =>
        Assert.False(new EndPointCache(LinuxControlMessages.AddressLayout).TryGetEndPoint(Convert.FromHexString(bytes), out _));

    [Fact]
    public void Interop_structs_have_the_native_sizes_and_offsets()
    {
        Assert.SkipUnless(Environment.Is64BitProcess, "they are those of 64 bits");
        AssertLayout<AppleNativeMethods.Message>(48, 0, 8, 16, 24, 32, 40, 44);
        AssertLayout<WindowsNativeMethods.Message>(56, 0, 8, 16, 24, 32, 48);
        AssertLayout<WindowsNativeMethods.Buffer>(16, 0, 8);
        AssertLayout<LinuxNativeMethods.MessageHeader>(56, 0, 8, 16, 24, 32, 40, 48);
        AssertLayout<LinuxNativeMethods.ReceivedMessage>(64, 0, 56);
    }

    private static void AssertLayout<T>(int size, params int[] offsets)
        where T : struct
    {
        Assert.Equal(size, Marshal.SizeOf<T>());
        Assert.Equal(offsets, typeof(T).GetFields().Select(static field => (int)Marshal.OffsetOf<T>(field.Name)));
    }

    private static SocketAddressLayout LayoutOf(string system) => system switch
    {
        "Linux" => LinuxControlMessages.AddressLayout,
        "Windows" => WindowsControlMessages.AddressLayout,
        _ => AppleControlMessages.AddressLayout,
    };

    private static string Written(string system, IPAddress remote, IPAddress? source, Ecn ecn)
    {
        var buffer = new byte[ControlLayout.BufferLength];
        var length = system switch
        {
            "Linux" => LinuxControlMessages.WriteSource(buffer, source!), // on Linux, ECN is not set by control message
            "Windows" => WindowsControlMessages.Write(buffer, remote.AddressFamily, source, ecn),
            _ => AppleControlMessages.Write(buffer, remote.AddressFamily, source, ecn),
        };
        return Convert.ToHexStringLower(buffer.AsSpan(0, length));
    }
}
