using System.Text;
using CsCheck;
using Mosaik.Quic;
using Mosaik.Quic.Crypto;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Tests;

public sealed class FrameTests
{
    // The seed 32 x 2a, as in the tests of iroh's relay.
    private const string K = "197f6b23e16c8532c6abc838facd5ea789be0c76b2920334039bfa8b3d368d61";
    private const string Challenge = "000102030405060708090a0b0c0d0e0f";
    private const string Signature =
        "a28b5ebc6a930b5d80ad5aca2a8e48ad4a064e699c0866674c8b8e61a5f4ea940ee8b9f06732930250ac0735555abe77e8df740165edc3163be432f0e4f3cf0f";

    private static readonly byte[] Id = Convert.FromHexString(K);
    private static readonly byte[] Seed = [.. Enumerable.Repeat((byte)0x2a, 32)];

    [Fact]
    public void Written_frames_match_the_vectors()
    {
        var data = Seed[..8];
        AssertWritten("092a2a2a2a2a2a2a2a", RelayFrameWriter.EncodePing(data));
        AssertWritten("0a2a2a2a2a2a2a2a2a", RelayFrameWriter.EncodePong(data));
        AssertWritten("08" + K, RelayFrameWriter.EncodeEndpointGone(Id));
        AssertWritten("0b48656c6c6f3f20596573207468697320697320646f672e", RelayFrameWriter.EncodeHealth("Hello? Yes this is dog."));
        AssertWritten("0c0000000a00000014", RelayFrameWriter.EncodeRestarting(TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(20)));
        AssertWritten("0d01", RelayFrameWriter.EncodeStatus(RelayStatus.SameIdElsewhere));
        AssertWritten("02", RelayFrameWriter.EncodeAuthConfirmation());
        AssertWritten("03117369676e617475726520696e76616c6964", RelayFrameWriter.EncodeAuthDenial("signature invalid"));
        AssertWritten("00" + Challenge, RelayFrameWriter.EncodeChallenge(Convert.FromHexString(Challenge)));
        AssertWritten("04" + K + "0348656c6c6f20576f726c6421", RelayMessage.FromDatagrams(Id, Ecn.Ce, 0, "Hello World!"u8).Span);
        AssertWritten("05" + K + "03000648656c6c6f20576f726c6421", RelayMessage.FromDatagrams(Id, Ecn.Ce, 6, "Hello World!"u8).Span);
    }

    [Theory, InlineData("06", "", 0), InlineData("07", "0006", 6)]
    public void Datagrams_are_read(string type, string size, int segmentSize)
    {
        var frame = Read(type + K + "03" + size + "48656c6c6f20576f726c6421");
        Assert.Equal(Id, frame.Id);
        Assert.Equal(Ecn.Ce, frame.Ecn);
        Assert.Equal(segmentSize, frame.SegmentSize);
        Assert.Equal("Hello World!", Encoding.ASCII.GetString(frame.Payload));
    }

    [Fact]
    public void Other_frames_are_read()
    {
        Assert.Equal("signature invalid", Read("03117369676e617475726520696e76616c6964").Text);
        Assert.Equal("\uFFFD[2J\uFFFD", Read("0b1b5b324ae280ae").Text); // escape and bidi characters are replaced
        Assert.Equal("Hello? Yes this is dog.", Read("0b48656c6c6f3f20596573207468697320697320646f672e").Text);
        Assert.Equal(TimeSpan.FromMilliseconds(10), Read("0c0000000a00000014").ReconnectDelay);
        Assert.Equal(TimeSpan.FromMilliseconds(20), Read("0c0000000a00000014").RetryDuration);
        Assert.Equal(Id, Read("08" + K).Id);
        Assert.Equal(RelayFrameType.Status, Read("0d07").Type); // an unknown status code
        Assert.Equal(RelayFrameType.Ping, Read("40092a2a2a2a2a2a2a2a").Type); // a longer form of the same type
        Assert.Equal(RelayFrameType.Unknown, Read("0e").Type);
        Assert.Equal(RelayFrameType.Unknown, Read("ffffffffffffffff00").Type);
    }

    [Theory]
    [InlineData(""), InlineData("40"), InlineData("00" + "0001020304"), InlineData("01" + K), InlineData("01" + K + "3f" + Signature + "00")]
    [InlineData("03"), InlineData("0305aa"), InlineData("0380808000"), InlineData("04" + K + "00"), InlineData("05" + K + "00000012")]
    [InlineData("05" + K + "000001"), InlineData("06" + K), InlineData("08" + "00"), InlineData("0900"), InlineData("0c00000001"), InlineData("0d")]
    public void Malformed_frames_are_refused(string hex) => Assert.False(RelayFrame.TryRead(Convert.FromHexString(hex), out _));

    [Fact]
    public void A_frame_has_at_most_64_KiB()
    {
        var frame = new byte[1 + RelayFrame.MaxPayloadLength + 1];
        frame[0] = (byte)RelayFrameType.RelayToClientDatagram;
        Assert.True(RelayFrame.TryRead(frame.AsSpan(0, 1 + RelayFrame.MaxPayloadLength), out _));
        Assert.False(RelayFrame.TryRead(frame, out _));
        var longest = RelayMessage.FromDatagrams(Id, Ecn.NotEct, 1200, new byte[RelayFrame.MaxDatagramBytes]);
        Assert.True(RelayFrame.TryRead(longest.Span, out var read));
        Assert.Equal(RelayFrame.MaxDatagramBytes, read.Payload.Length);
    }

    [Fact]
    public void The_challenge_signature_matches_the_vector()
    {
        var message = new byte[32];
        RelayAuthentication.DeriveMessage(Convert.FromHexString(Challenge), message);
        Assert.Equal("b7b16e505d2cb5dbaf494800092c3b05a6c45d8d3fd4f1b888c6a77240b876c0", Convert.ToHexStringLower(message));
        using var key = Ed25519SigningKey.FromSeed(Seed);
        var answer = RelayAuthentication.CreateResponse(key, Convert.FromHexString(Challenge));
        AssertWritten("01" + K + "40" + Signature, answer);
        Assert.True(RelayFrame.TryRead(answer, out var frame));
        Assert.True(RelayAuthentication.Verify(Convert.FromHexString(Challenge), frame));
        Assert.False(RelayAuthentication.Verify(Seed.AsSpan(0, 16), frame));
    }

    /// <summary>Reproduces the recorded nodes' authentication responses and datagram frames byte for byte.</summary>
    [Fact]
    public void Recorded_frames_round_trip()
    {
        var keys = Recording.Seeds.Select(static seed => Ed25519SigningKey.FromSeed(seed)).ToDictionary(static k => Convert.ToHexString(k.PublicKey.Span));
        var datagrams = 0;
        foreach (var connection in Recording.Connections)
        {
            byte[] challenge = [];
            foreach (var (isFromClient, bytes) in connection)
            {
                Assert.True(RelayFrame.TryRead(bytes, out var frame));
                Assert.NotEqual(RelayFrameType.Unknown, frame.Type);
                switch (frame.Type)
                {
                    case RelayFrameType.ServerChallenge:
                        challenge = frame.Payload.ToArray();
                        break;
                    case RelayFrameType.ClientAuth:
                        Assert.True(RelayAuthentication.Verify(challenge, frame));
                        Assert.Equal(bytes, RelayAuthentication.CreateResponse(keys[Convert.ToHexString(frame.Id)], challenge));
                        break;
                    case RelayFrameType.ClientToRelayDatagram or RelayFrameType.ClientToRelayDatagramBatch:
                        Assert.True(isFromClient);
                        Assert.Equal(bytes, RelayMessage.FromDatagrams(frame.Id, frame.Ecn, frame.SegmentSize, frame.Payload).Span);
                        datagrams++;
                        break;
                }
            }
        }

        Assert.True(datagrams > 10);
    }

    /// <summary>This relay rewrites datagram frames exactly as the recorded relay did.</summary>
    [Fact]
    public void Datagrams_are_forwarded_as_in_the_recording()
    {
        var connections = Recording.Connections.ToList();
        var clients = connections.ConvertAll(static c =>
        {
            Assert.True(RelayFrame.TryRead(c.First(static f => f.IsFromClient).Frame, out var auth));
            return RelayId.FromBytes(auth.Id);
        });
        var passed = 0;
        for (var from = 0; from < connections.Count; from++)
        {
            var received = connections[1 - from].Where(static f => !f.IsFromClient).Select(static f => Convert.ToHexString(f.Frame)).ToHashSet();
            foreach (var (_, frame) in connections[from].Where(static f => f.IsFromClient && f.Frame[0] is 4 or 5))
                passed += received.Contains(Convert.ToHexString(RelayMessage.CopyFrom(frame).RewriteForForwarding(clients[from]).Span)) ? 1 : 0;
        }

        // Compare with the frames that were forwarded, because the recording ended before the last ones were.
        Assert.Equal(connections.Sum(static c => c.Count(static f => f.Frame[0] is 6 or 7)), passed);
    }

    /// <summary>A mutated frame is either rejected or parsed, and the parsed fields lie within the input.</summary>
    [Fact, Slow]
    public void Mutated_frames_are_handled_safely()
    {
        byte[][] frames = [.. Recording.Connections.SelectMany(static c => c).Select(static f => f.Frame), [3, 2, 65, 66], [12, 0, 0, 0, 1, 0, 0, 0, 2]];
        Gen.Select(Gen.Int[0, frames.Length - 1], Gen.Select(Gen.Int[0, 40], Gen.Byte).Array[1, 4], Gen.Int[0, 200]).ForAll(
            (which, changes, length) =>
            {
                byte[] frame = [.. frames[which].Take(length < 150 ? length : int.MaxValue)];
                foreach (var (at, value) in changes.Where(c => c.Item1 < frame.Length))
                    frame[at] = value;
                if (!RelayFrame.TryRead(frame, out var read))
                    return;
                Assert.True(read.Payload.Length + read.Id.Length < frame.Length);
                _ = read.Text;
                if (read.Type == RelayFrameType.Restarting)
                    Assert.True(read.ReconnectDelay + read.RetryDuration >= TimeSpan.Zero);
            },
            iterations: 100_000);
    }

    private static RelayFrame Read(string hex)
    {
        Assert.True(RelayFrame.TryRead(Convert.FromHexString(hex), out var frame));
        return frame;
    }

    private static void AssertWritten(string hex, ReadOnlySpan<byte> frame)
    {
        Assert.Equal(hex, Convert.ToHexStringLower(frame));
        Assert.True(RelayFrame.TryRead(frame, out _));
    }
}
