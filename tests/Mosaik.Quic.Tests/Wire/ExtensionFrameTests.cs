using System.Net;
using Mosaik.Quic.Tests.Connection;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Wire;

/// <summary>docs/protocol/paths.md#frames</summary>
public sealed class ExtensionFrameTests
{
    private const FrameExtensions All = FrameExtensions.Multipath | FrameExtensions.NatTraversal | FrameExtensions.ObservedAddress;

    private static readonly string[] Samples =
    [
        "3e0205000001", "3f02050000010a0000", "7e75037e76", "7e760102", "7e770103", "7e7802010001aa" + new string('0', 32), "7e790201",
        "7e7a09", "7e7b07", "7e7c0201", "803d7f9001cb0071140fa2", "803d7f9101" + new string('2', 32) + "0fa2", "803d7f9401",
        "809f81a600cb00710a0fa1",
    ];

    [Theory]
    [InlineData(ExtensionFrames.AddAddress, "203.0.113.20:4002", "803d7f9001cb0071140fa2")]
    [InlineData(ExtensionFrames.ReachOut, "203.0.113.10:4001", "803d7f9201cb00710a0fa1")]
    [InlineData(ExtensionFrames.ObservedAddress, "[2001:db8::1]:443", "809f81a70120010db800000000000000000000000101bb")]
    public void Address_frames_have_the_expected_encoding(ulong type, string address, string hex)
    {
        var bytes = Forge.Frames((ref writer) => writer.TryWriteAddress(type, 1, IPEndPoint.Parse(address)));
        Assert.Equal(hex, Convert.ToHexStringLower(bytes));
        var reader = new FrameReader(bytes, PacketType.OneRtt, receiverIsServer: type == ExtensionFrames.ReachOut, All);
        Assert.True(reader.TryRead(out var frame));
        Assert.Equal((1ul, IPEndPoint.Parse(address)), (frame.SequenceNumber, frame.Address));
    }

    [Fact]
    public void Frames_for_additional_paths_start_with_the_path_id()
    {
        Assert.Equal("3e0205000001", Hex(static (ref writer) => writer.TryWriteAck([new PacketNumberRange(4, 5)], 0, pathId: 2)));
        Assert.Equal("3f02050000010a0000", Hex(static (ref writer) => writer.TryWriteAck([new PacketNumberRange(4, 5)], 0, new EcnCounts(10, 0, 0), 2)));
        Assert.Equal("7e790201", Hex(static (ref writer) => writer.TryWriteRetireConnectionId(1, pathId: 2)));
        Assert.Equal(Samples[5], Hex(static (ref writer) => writer.TryWriteNewConnectionId(1, 0, new ConnectionId([0xaa]), new byte[16], pathId: 2)));
    }

    [Fact]
    public void Transport_parameters_have_the_expected_encoding()
    {
        var parameters = new TransportParameters { InitialMaxPathId = 7, AddressDiscovery = AddressDiscoveryRole.Requester, MaxPeerAddresses = 200 };
        Assert.Equal("3e0107" + "c00000009f81a1760101" + "c0003d7f9112040101c8", Convert.ToHexStringLower(parameters.Encode()));
        Assert.Equal(parameters, TransportParameters.TryParse(parameters.Encode(), out _));
    }

    [Theory]
    [InlineData("3e00"), InlineData("3e08c000000100000000"), InlineData("c00000009f81a1760103")]
    [InlineData("c0003d7f911204010100"), InlineData("c0003d7f91120401024020")]
    public void Wrong_parameters_are_refused(string hex) => Assert.Null(TransportParameters.TryParse(Convert.FromHexString(hex), out _));

    [Fact]
    public void An_extension_frame_must_be_complete_negotiated_and_in_a_one_rtt_packet()
    {
        foreach (var bytes in Samples.Select(Convert.FromHexString))
        {
            Assert.Null(ErrorOf(bytes, All));
            Assert.Equal(QuicError.FrameEncodingError, ErrorOf(bytes, FrameExtensions.None));
            Assert.Equal(QuicError.ProtocolViolation, ErrorOf(bytes, All, PacketType.Handshake));
            for (var length = 1; length < bytes.Length; length++)
                Assert.Equal(QuicError.FrameEncodingError, ErrorOf(bytes[..length], All));
        }
    }

    [Fact]
    public void Mutated_frames_never_throw()
    {
        var (random, refused) = (new Random(38), 0);
        var whole = Convert.FromHexString(string.Concat(Samples));
        for (var i = 0; i < 100_000; i++)
        {
            var bytes = whole[..random.Next(1, whole.Length + 1)];
            for (var changes = random.Next(1, 4); changes > 0; changes--)
                bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            refused += ErrorOf(bytes, All) is null ? 0 : 1;
        }
        Assert.InRange(refused, 1, 99_999);
    }

    private static string Hex(FrameSource source) => Convert.ToHexStringLower(Forge.Frames(source));

    private static QuicError? ErrorOf(byte[] bytes, FrameExtensions extensions, PacketType packet = PacketType.OneRtt)
    {
        var reader = new FrameReader(bytes, packet, receiverIsServer: false, extensions);
        while (reader.TryRead(out var frame))
        {
            if (frame.Type is FrameType.AddAddress or FrameType.ObservedAddress)
                Assert.NotNull(frame.Address);
        }
        return reader.Error;
    }
}
