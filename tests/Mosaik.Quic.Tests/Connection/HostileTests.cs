using Mosaik.Quic.Connection;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>Each protocol violation closes the connection with the error code that RFC 9000 specifies.</summary>
public sealed class HostileTests
{
    /// <summary>Invalid 1-RTT payloads from a client, with the error code expected from the server.</summary>
    public static TheoryData<string, string, ulong> ClientPayloads => new()
    {
        { "frame type 0x1f", "1f", 0x07 },
        { "frame type 0x30 (DATAGRAM, not negotiated)", "3000", 0x0a },
        { "frame type in two bytes", "4001", 0x0a },
        { "truncated STREAM", "0a00ff", 0x07 },
        { "truncated frame type", "40", 0x07 },
        { "HANDSHAKE_DONE from a client", "1e", 0x0a },
        { "NEW_TOKEN from a client", "0701aa", 0x0a },
        { "STREAM on a server-initiated uni stream", "0a030161", 0x05 },
        { "STREAM on a server bidi stream never opened", "0a010161", 0x05 },
        { "STREAM beyond the stream limit", "0a4190" + "0161", 0x04 },
        { "MAX_STREAM_DATA for a stream never opened", "110101", 0x05 },
        { "MAX_STREAM_DATA for a receive-only stream", "110201", 0x05 },
        { "STOP_SENDING for a receive-only stream", "050201", 0x05 },
        { "RESET_STREAM for a send-only stream", "04030100", 0x05 },
        { "MAX_STREAMS above 2^60", "12d000000000000001", 0x07 },
        { "STREAMS_BLOCKED above 2^60", "16d000000000000001", 0x07 },
        { "RETIRE_CONNECTION_ID never issued", "1914", 0x0a },
        { "NEW_CONNECTION_ID of 21 bytes", "18010015" + "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" + "00000000000000000000000000000000", 0x07 },
        { "NEW_CONNECTION_ID of 0 bytes", "18010000" + "00000000000000000000000000000000", 0x07 },
        { "NEW_CONNECTION_ID retire_prior_to above its number", "18010208" + "aaaaaaaaaaaaaaaa" + "00000000000000000000000000000000", 0x07 },
        { "NEW_CONNECTION_ID reuses a number", "18010008" + "aaaaaaaaaaaaaaaa" + "00000000000000000000000000000000", 0x0a },
        { "ACK of a number never sent", "027fff000000", 0x0a },
        { "ACK range below zero", "0205000006", 0x07 },
        { "CRYPTO beyond 2^62-1", "06ffffffffffffffff0161", 0x07 },
        { "CRYPTO far beyond the buffer", "06800200000161", 0x0d },
        { "STREAM beyond 2^62-1", "0e00ffffffffffffffff0161", 0x07 },
        { "STREAM beyond the stream window", "0e00801312d10161", 0x03 },
        { "KeyUpdate message in CRYPTO", "060005" + "1800000101", 0x10a },
        { "ClientHello after the handshake", "060004" + "01000000", 0x10a },
        { "path challenge truncated", "1a00", 0x07 },
    };

    [Theory]
    [MemberData(nameof(ClientPayloads))]
    public void Server_closes_with_the_code_of_the_violation(string what, string payload, ulong code)
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.2);
        var packet = Forge.Packet(client, Convert.FromHexString(payload));
        world.Send(new Datagram(world.Nodes[0].Address, server.Address, packet));
        world.RunUntil(() => peer.Closed, 1, what);
        AssertClosedLocally(peer, code, what);
        // The client receives the close.
        world.RunUntil(() => client.Closed, 1, what);
    }

    [Fact]
    public void Crypto_data_that_is_left_when_the_keys_change_ends_the_handshake()
    {
        var world = new World();
        var clientNode = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        var client = clientNode.Connect(server);
        // CRYPTO data at an offset far beyond the ClientHello. The ClientHello arrives afterwards and completes the encryption level.
        var frames = Forge.Frames((ref FrameWriter w) =>
        {
            w.TryBeginCrypto(3000, 10, out var data);
            data.Clear();
        });
        var packet = Forge.Packet(client, frames, EncryptionLevel.Initial, padTo: 1200, number: 1);
        server.Receive(new Datagram(clientNode.Address, server.Address, packet));
        world.RunUntil(() => server.Peers is [{ Closed: true }], 5);
        AssertClosedLocally(server.Peers[0], (ulong)QuicError.ProtocolViolation);
    }

    /// <summary>Invalid 1-RTT payloads from a server, with the error code expected from the client.</summary>
    public static TheoryData<string, string, ulong> ServerPayloads => new()
    {
        { "empty NEW_TOKEN", "0700", 0x07 },
        { "STREAM on a client uni stream", "0a020161", 0x05 },
        { "STREAM on a client bidi stream never opened", "0a000161", 0x05 },
        { "second ServerHello", "060004" + "02000000", 0x10a },
        { "CertificateRequest after the handshake", "060007" + "0d000003" + "000000", 0x0a },
        { "PATH_RESPONSE truncated", "1b00", 0x07 },
        { "CONNECTION_CLOSE with a reason longer than the packet", "1d007f", 0x07 },
    };

    [Theory]
    [MemberData(nameof(ServerPayloads))]
    public void Client_closes_with_the_code_of_the_violation(string what, string payload, ulong code)
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.2);
        var packet = Forge.Packet(peer, Convert.FromHexString(payload));
        world.Send(new Datagram(server.Address, clientNode.Address, packet));
        world.RunUntil(() => client.Closed, 1, what);
        AssertClosedLocally(client, code, what);
    }

    [Theory]
    [InlineData("0701aa")]                                      // NEW_TOKEN
    [InlineData("06000d" + "04000009" + "000000000000000000")]   // NewSessionTicket
    [InlineData("1e")]                                          // HANDSHAKE_DONE again
    [InlineData("1b0000000000000001")]                          // unsolicited PATH_RESPONSE
    [InlineData("03000000000a0b0c")]                            // ACK with ECN counts
    [InlineData("00000000")]                                    // nothing but padding
    public void Harmless_frames_of_a_server_are_tolerated(string payload)
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        Scenarios.EchoAtEnd(server);
        world.RunFor(0.2);
        world.Filter = d => d.From.Port != 1000;    // the real server must not see acknowledgements of forged packets
        clientNode.Receive(new Datagram(server.Address, clientNode.Address, Forge.Packet(peer, Convert.FromHexString(payload))));
        world.RunFor(0.5);
        Assert.Null(client.CloseInfo);
    }

    [Fact]
    public void Original_destination_id_of_another_connection_is_refused()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000", configureConnections: s => s with
        {
            TestOptions = new ConnectionTestOptions
            {
                // Parameter 0x00 is the first: id, length, twenty bytes.
                RewriteTransportParameters = bytes =>
                {
                    bytes[2] ^= 1;
                    return bytes;
                },
            },
        });
        var peer = client.Connect(server);
        world.RunUntil(() => peer.Closed, 5);
        AssertClosedLocally(peer, 0x08);
    }

    [Fact]
    public void Token_longer_than_its_packet_is_dropped()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        world.Filter = d =>
        {
            const int TokenLength = 1 + 4 + 1 + 20 + 1 + 8;
            if (d.From.Port == 1000)
            {
                Assert.Equal(0, d.Bytes[TokenLength]);
                d.Bytes[TokenLength] = 0x7f;
                d.Bytes[TokenLength + 1] = 0xff;
            }
            return true;
        };
        client.Connect(server);
        world.RunFor(2);
        Assert.Equal(0, server.Core.ConnectionCount);
        Assert.Equal(0, server.Sent);
    }

    [Fact]
    public void Empty_payload_is_a_protocol_violation()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        // The smallest packet that can be decrypted has a four-byte packet number and no payload.
        Send(world, server, Forge.Packet(client, default));
        world.RunUntil(() => peer.Closed, 1);
        AssertClosedLocally(peer, 0x0a);
    }

    [Theory]
    [InlineData(0x08)]
    [InlineData(0x10)]
    public void Reserved_bits_are_a_protocol_violation(byte bits)
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        Send(world, server, Forge.Packet(client, [0x01], reservedBits: bits));
        world.RunUntil(() => peer.Closed, 1);
        AssertClosedLocally(peer, 0x0a);
    }

    [Fact]
    public void Changed_final_size()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        Send(world, server, Forge.Packet(client, Convert.FromHexString("0b000161")));           // one byte and FIN
        Send(world, server, Forge.Packet(client, Convert.FromHexString("04000102")));           // reset with final size 2
        world.RunUntil(() => peer.Closed, 1);
        AssertClosedLocally(peer, 0x06);
    }

    [Fact]
    public void Data_beyond_the_final_size()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        Send(world, server, Forge.Packet(client, Convert.FromHexString("0b000161")));
        Send(world, server, Forge.Packet(client, Convert.FromHexString("0e00010161")));
        world.RunUntil(() => peer.Closed, 1);
        AssertClosedLocally(peer, 0x06);
    }

    [Theory]
    [InlineData(false, "0a00" + "0161", 0x0a)]
    [InlineData(false, "1e", 0x0a)]
    [InlineData(false, "1d0000", 0x0a)]
    [InlineData(true, "1001", 0x0a)]
    [InlineData(true, "1a0000000000000000", 0x0a)]
    [InlineData(true, "1c", 0x07)]
    public void Frames_in_the_wrong_packet_type(bool handshake, string payload, ulong code)
    {
        var level = handshake ? EncryptionLevel.Handshake : EncryptionLevel.Initial;
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        // The client's second flight is lost, so that both sides have handshake keys and are not finished.
        world.Filter = d => d.From.Port != 1000 || HandshakeTests.PacketTypes(d.Bytes) == "Initial";
        var peer = client.Connect(server);
        world.RunFor(0.1);
        Assert.NotNull(peer.Core.GetLevelState(EncryptionLevel.Handshake).WriteKeys);
        world.Filter = null;
        byte[] packet;
        if (level == EncryptionLevel.Initial)
        {
            // The client has discarded its Initial keys; anyone can derive them.
            Span<byte> id = stackalloc byte[20];
            (var keys, _) = Mosaik.Quic.Crypto.InitialKeys.Derive(id[..peer.Core.OriginalDestination.CopyTo(id)]);
            packet = Forge.Packet(peer, Convert.FromHexString(payload), level, padTo: 1200, keys: keys);
        }
        else
        {
            packet = Forge.Packet(peer, Convert.FromHexString(payload), level);
        }
        world.Send(new Datagram(client.Address, server.Address, packet));
        world.RunUntil(() => server.Peers.Any(p => p.Closed), 1);
        AssertClosedLocally(server.Peers.First(p => p.Closed), code);
    }

    [Fact]
    public void Coalesced_packet_for_another_connection_id_is_dropped()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.2);
        var good = Forge.Packet(client, [0x01]);
        // The Handshake packet can no longer be decrypted and is skipped. The short-header packet after it has a different connection id.
        var datagram = new byte[60 + good.Length];
        var layout = PacketHeaderWriter.WriteLong(datagram, PacketType.Handshake,
            ConnectionId.FromUInt64(peer.Core.LocalIds[0].AsUInt64), client.Core.InitialLocalId, default, 2, 1, 4);
        PacketHeaderWriter.PatchLength(datagram, layout, 60);
        good.CopyTo(datagram.AsSpan(60));
        datagram[61] ^= 0xff;
        var before = peer.Core.Statistics.PacketsReceived;
        Send(world, server, datagram);
        world.RunFor(0.1);
        Assert.Equal(before, peer.Core.Statistics.PacketsReceived);
        datagram[61] ^= 0xff;
        Send(world, server, datagram);
        world.RunFor(0.1);
        var sameId = datagram.AsSpan(61, 8).SequenceEqual(datagram.AsSpan(6, 8));
        Assert.Equal(before + (sameId ? 1UL : 0UL), peer.Core.Statistics.PacketsReceived);
        Assert.False(peer.Closed);
    }

    [Fact]
    public void Fixed_bit_of_zero_is_dropped()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.2);
        var packet = Forge.Packet(client, [0x01]);
        packet[0] &= 0xbf;
        var before = peer.Core.Statistics.PacketsReceived;
        Send(world, server, packet);
        world.RunFor(0.1);
        Assert.Equal(before, peer.Core.Statistics.PacketsReceived);
        Assert.False(peer.Closed);
    }

    [Fact]
    public void Flood_of_new_connection_ids_closes_the_connection()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        // Each frame retires everything before it and the retirements are never acknowledged.
        world.Filter = d => d.From.Port == 1000;
        for (ulong n = 6; n < 30 && !peer.Closed; n++)
        {
            var id = new byte[8];
            id[7] = (byte)n;
            var frames = Forge.Frames((ref FrameWriter w) => w.TryWriteNewConnectionId(n, n, new ConnectionId(id), new byte[16]));
            Send(world, server, Forge.Packet(client, frames));
            world.RunFor(0.01);
        }
        Assert.True(peer.Closed);
        AssertClosedLocally(peer, 0x09);
    }

    [Fact]
    public void More_connection_ids_than_the_limit()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.1);
        var frames = Forge.Frames((ref FrameWriter w) =>
        {
            for (byte n = 10; n < 16; n++)
                w.TryWriteNewConnectionId(n, 0, new ConnectionId([n, 0, 0, 0, 0, 0, 0, 0]), new byte[16]);
        });
        Send(world, server, Forge.Packet(client, frames));
        world.RunUntil(() => peer.Closed, 1);
        AssertClosedLocally(peer, 0x09);
    }

    [Fact]
    public void Retiring_the_connection_id_of_the_carrying_packet_is_a_violation()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.1);
        var frames = Forge.Frames((ref FrameWriter w) => w.TryWriteRetireConnectionId(client.Core.RemoteIds.CurrentSequence));
        Send(world, server, Forge.Packet(client, frames));
        world.RunUntil(() => peer.Closed, 1);
        AssertClosedLocally(peer, 0x0a);
    }

    [Fact]
    public void Path_challenge_flood_gets_one_answer_per_turn()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.2);
        var before = server.Sent;
        var frames = Forge.Frames((ref FrameWriter w) =>
        {
            for (ulong n = 0; n < 100; n++)
                w.TryWritePathChallenge(n);
        });
        world.Filter = d => d.From.Port != 1000 || d.Bytes.Length > 0;
        server.Receive(new Datagram(clientNode.Address, server.Address, Forge.Packet(client, frames)));
        world.Settle();
        Assert.Equal(before + 1, server.Sent);
        Assert.False(peer.Closed);
    }

    [Fact]
    public void Acknowledging_a_skipped_packet_number_is_detected()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected();
        // Make the server send enough packets to skip at least one packet number in [0, 64).
        for (var i = 0; i < 80; i++)
        {
            var id = peer.Open(bidirectional: false);
            peer.Write(id, [1], finish: true);
            world.RunFor(0.05);
        }
        var last = peer.Core.GetLevelState(EncryptionLevel.OneRtt).Space.NextPacketNumber - 1;
        Assert.InRange(last, 64UL, 1000UL);
        var frames = Forge.Frames((ref FrameWriter w) => w.TryWriteAck([new PacketNumberRange(0, last)], 0));
        Send(world, server, Forge.Packet(client, frames));
        world.RunUntil(() => peer.Closed, 1);
        AssertClosedLocally(peer, 0x0a);
    }

    [Fact]
    public void No_ack_stays_pending_for_a_packet_below_an_acknowledged_ack()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.2);
        world.Filter = d => d.From.Port == 1000;    // the real client must not see acknowledgements of forged packets
        const ulong Number = 10_000;
        server.Receive(new Datagram(clientNode.Address, server.Address, Forge.Packet(client, [0x01], number: Number)));
        world.Settle();
        var acknowledgement = peer.Core.GetLevelState(EncryptionLevel.OneRtt).Space.Sent.EndNumber - 1;
        var frames = Forge.Frames((ref FrameWriter w) =>
        {
            w.TryWriteAck([new PacketNumberRange(acknowledgement, acknowledgement)], 0);
            w.TryWritePing();
        });
        server.Receive(new Datagram(clientNode.Address, server.Address, Forge.Packet(client, frames, number: Number - 1)));
        world.RunFor(1);    // would livelock if an acknowledgement stayed due but could not be sent
        Assert.False(peer.Core.GetLevelState(EncryptionLevel.OneRtt).Space.Acks.IsPending);
        Assert.False(peer.Closed);
    }

    [Fact]
    public void A_peer_that_never_acknowledges_is_disconnected()
    {
        (var world, var clientNode, var server, var client, var peer) = Scenarios.Connected();
        world.RunFor(0.2);
        world.Filter = d => d.From.Port == 1000;
        // Each gap in the packet numbers triggers an immediate acknowledgement.
        var largest = 0;
        for (ulong n = 0; n < 100_000 && !peer.Closed; n++)
        {
            server.Receive(new Datagram(clientNode.Address, server.Address, Forge.Packet(client, [0x01], number: 10_000 + (2 * n))));
            server.Turn();
            largest = Math.Max(largest, peer.Core.GetLevelState(EncryptionLevel.OneRtt).Space.Sent.Capacity);
        }
        AssertClosedLocally(peer, 0x0a);
        Assert.InRange(largest, 0, 65_536);
    }

    [Fact]
    public void Stream_churn_closes_the_connection_with_code_400()
    {
        (var world, _, var server, var client, var peer) = Scenarios.Connected(
            server: s => s with { MaxUnidirectionalStreams = 1000 });
        peer.AutoRead = false;
        world.RunFor(0.1);
        for (ulong n = 0; n < 400 && !peer.Closed; n += 20)
        {
            var frames = Forge.Frames((ref FrameWriter w) =>
            {
                for (var k = n; k < n + 20; k++)
                    w.TryWriteResetStream(4 * k + 2, 1, 0);
            });
            Send(world, server, Forge.Packet(client, frames));
            world.RunFor(0.01);
        }
        Assert.True(peer.Closed);
        Assert.Equal((QuicCloseKind.Application, false, 400UL), (peer.CloseInfo!.Kind, peer.CloseInfo.IsRemote, peer.CloseInfo.Code));
    }

    [Fact]
    public void Transport_parameters_that_do_not_match_the_wire_are_refused()
    {
        // Parameter 0x0f is the last one a client sends: eight bytes of connection id.
        AssertParameterError(bytes =>
        {
            bytes[^1] ^= 1;
            return bytes;
        });
    }

    [Theory]
    [InlineData("0102" + "7530")]                   // max_idle_timeout twice
    [InlineData("030244af")]                        // max_udp_payload_size 1199, and twice
    [InlineData("0a0115")]                          // ack_delay_exponent 21
    [InlineData("0b0480004000")]                    // max_ack_delay 2^14
    [InlineData("0008aaaaaaaaaaaaaaaa")]            // server-only
    [InlineData("0210aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa")]
    [InlineData("0a02")]                            // truncated
    [InlineData("c00000000000003e00" + "c00000000000003e00")]   // an unknown one twice
    public void Bad_transport_parameters_are_refused(string appended) =>
        AssertParameterError(bytes => [.. bytes, .. Convert.FromHexString(appended)]);

    private static void AssertParameterError(Func<byte[], byte[]> change)
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000",
            configureConnections: s => s with { TestOptions = new ConnectionTestOptions { RewriteTransportParameters = change } });
        var server = world.Add("10.0.0.2:2000");
        var peer = client.Connect(server);
        world.RunUntil(() => peer.Closed, 5);
        Assert.Equal((QuicCloseKind.Transport, true, 0x08UL), (peer.CloseInfo!.Kind, peer.CloseInfo.IsRemote, peer.CloseInfo.Code));
    }

    private static void AssertClosedLocally(Peer peer, ulong code, string? what = null)
    {
        var info = peer.CloseInfo!;
        Assert.True(info is { Kind: QuicCloseKind.Transport, IsRemote: false } && info.Code == code, $"{what}: {info}");
    }

    private static void Send(World world, Node server, byte[] packet) =>
        world.Send(new Datagram(world.Nodes[0].Address, server.Address, packet));
}
