using System.Buffers.Binary;
using System.Net;
using CsCheck;
using Mosaik.Quic.Driver.Sockets;
using Mosaik.Quic.Driver.Sockets.Apple;
using Mosaik.Quic.Driver.Sockets.Linux;
using Mosaik.Quic.Driver.Sockets.Windows;

namespace Mosaik.Quic.Tests.Driver.Sockets;

/// <summary>Parses the control messages (ancillary data) of received datagrams, laid out as in each operating system's C headers.</summary>
public sealed class ControlLayoutTests
{
    private static readonly byte[] Address = IPAddress.Parse("2001:db8::7").GetAddressBytes();
    private static readonly byte[] Mapped = IPAddress.Parse("::ffff:127.0.0.1").GetAddressBytes();

    private delegate DatagramInfo Reader(ReadOnlySpan<byte> control);

    [Fact]
    public void Linux_segment_size_ecn_and_local_address_are_parsed_in_any_order()
    {
        byte[] packetInfo = [1, 0, 0, 0, 127, 0, 0, 9, 127, 0, 0, 1];
        byte[][] messages =
        [
            Message(17, 104, BitConverter.GetBytes(1200)),
            Message(0, 1, [3]),
            Message(0, 8, packetInfo),
            Message(1, 29, new byte[16]),
        ];
        foreach (var order in Permutations(messages))
            AssertRead(LinuxControlMessages.Read, order, 1200, Ecn.Ce, [127, 0, 0, 1]);
        AssertRead(
            LinuxControlMessages.Read, [Message(41, 67, BitConverter.GetBytes(0x2a)), Message(41, 50, [.. Address, 2, 0, 0, 0])], 0, Ecn.Ect0, Address);
    }

    [Fact]
    public void Windows_control_messages_are_parsed()
    {
        AssertRead(
            WindowsControlMessages.Read,
            [Message(0, 19, [127, 0, 0, 1, 9, 0, 0, 0]), Message(0, 50, [3, 0, 0, 0]), Message(17, 3, BitConverter.GetBytes(1300))],
            1300, Ecn.Ce, [127, 0, 0, 1]);
        AssertRead(WindowsControlMessages.Read, [Message(41, 50, [2, 0, 0, 0]), Message(41, 19, [.. Address, 9, 0, 0, 0])], 0, Ecn.Ect0, Address);
    }

    /// <summary>Output of WSARecvMsg recorded under Wine 10: on an IPv4 socket, and for each address family on a dual-stack socket.</summary>
    [Theory]
    [InlineData("0200d6667f0000010000000000000000", "180000000000000000000000130000007f00000201000000", "127.0.0.1:54886", "127.0.0.2")]
    [InlineData(
        "1700dc2a0000000000000000000000000000ffff7f00000100000000",
        "2400000000000000290000001300000000000000000000000000ffff7f0000020100000000000000180000000000000000000000130000007f00000201000000",
        "127.0.0.1:56362",
        "127.0.0.2")]
    [InlineData(
        "1700b153000000000000000000000000000000000000000100000000",
        "24000000000000002900000013000000000000000000000000000000000000010100000000000000",
        "[::1]:45395",
        "::1")]
    public void Recorded_messages_of_windows(string name, string control, string sender, string local)
    {
        var addresses = new EndPointCache(WindowsControlMessages.AddressLayout);
        Assert.True(addresses.TryGetEndPoint(Convert.FromHexString(name), out var remote));
        Assert.Equal(IPEndPoint.Parse(sender), remote);
        Assert.Equal(IPAddress.Parse(local), addresses.GetLocalAddress(WindowsControlMessages.Read(Convert.FromHexString(control)).LocalAddress));
    }

    [Fact]
    public void Macos_control_messages_are_parsed()
    {
        AssertRead(
            AppleControlMessages.Read,
            [AppleMessage(0, 26, [4, 0, 0, 0, 10, 0, 0, 1, 127, 0, 0, 1]), AppleMessage(0, 27, [3])],
            0, Ecn.Ce, [127, 0, 0, 1]);
        AssertRead(
            AppleControlMessages.Read, [AppleMessage(41, 36, [2, 0, 0, 0]), AppleMessage(41, 46, [.. Mapped, 4, 0, 0, 0])], 0, Ecn.Ect0, Mapped);
    }

    [Fact]
    public void Stops_at_a_length_that_does_not_fit()
    {
        var good = Message(17, 104, BitConverter.GetBytes(1300));
        foreach (var length in new ulong[] { 0, 15, 21, ulong.MaxValue, int.MaxValue })
        {
            var bad = Message(0, 1, [2]);
            BinaryPrimitives.WriteUInt64LittleEndian(bad, length == 21 ? (ulong)bad.Length + 1 : length);
            AssertRead(LinuxControlMessages.Read, [good, bad], 1300, Ecn.NotEct, []);
        }
    }

    [Fact]
    public void Ignores_values_that_are_too_short_and_negative_sizes()
    {
        AssertRead(
            LinuxControlMessages.Read,
            [Message(17, 104, [1, 2]), Message(0, 8, [1, 2, 3, 4]), Message(41, 50, [1, 2, 3, 4]), Message(41, 67, [3])], 0, Ecn.NotEct, []);
        AssertRead(LinuxControlMessages.Read, [Message(17, 104, BitConverter.GetBytes(-5))], 0, Ecn.NotEct, []);
        AssertRead(WindowsControlMessages.Read, [Message(0, 19, [1, 2, 3, 4]), Message(0, 50, [3]), Message(17, 3, [1])], 0, Ecn.NotEct, []);
        AssertRead(AppleControlMessages.Read, [AppleMessage(0, 26, [1, 2, 3, 4]), AppleMessage(41, 46, [1, 2, 3, 4])], 0, Ecn.NotEct, []);
    }

    [Fact]
    public void Random_bytes_are_parsed_safely() => Gen.Byte.Array[0, 256].ForAll(static bytes =>
    {
        foreach (var read in new Reader[] { LinuxControlMessages.Read, WindowsControlMessages.Read, AppleControlMessages.Read })
        {
            var info = read(bytes);
            Assert.InRange((int)info.Ecn, 0, 3);
            Assert.True(info.SegmentSize >= 0);
            Assert.True(info.LocalAddress.Length is 0 or 4 or 16);
        }
    });

    private static void AssertRead(Reader read, byte[][] messages, int segmentSize, Ecn ecn, byte[] localAddress)
    {
        var info = read(messages.SelectMany(static m => m).ToArray());
        Assert.Equal((segmentSize, ecn), (info.SegmentSize, info.Ecn));
        Assert.Equal(localAddress, info.LocalAddress.ToArray());
    }

    private static byte[] Message(int level, int type, byte[] data)
    {
        var message = new byte[(16 + data.Length + 7) & ~7];
        BinaryPrimitives.WriteUInt64LittleEndian(message, (ulong)(16 + data.Length));
        BinaryPrimitives.WriteInt32LittleEndian(message.AsSpan(8), level);
        BinaryPrimitives.WriteInt32LittleEndian(message.AsSpan(12), type);
        data.CopyTo(message, 16);
        return message;
    }

    private static byte[] AppleMessage(int level, int type, byte[] data)
    {
        var message = new byte[(12 + data.Length + 3) & ~3];
        BinaryPrimitives.WriteInt32LittleEndian(message, 12 + data.Length);
        BinaryPrimitives.WriteInt32LittleEndian(message.AsSpan(4), level);
        BinaryPrimitives.WriteInt32LittleEndian(message.AsSpan(8), type);
        data.CopyTo(message, 12);
        return message;
    }

    private static IEnumerable<byte[][]> Permutations(byte[][] items) => items.Length <= 1
        ? [items]
        : items.SelectMany((item, i) =>
            Permutations([.. items[..i], .. items[(i + 1)..]]).Select(rest => (byte[][])[item, .. rest]));
}
