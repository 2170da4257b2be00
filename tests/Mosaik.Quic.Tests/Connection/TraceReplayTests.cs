using System.Net;
using System.Security.Cryptography;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tests.Crypto;
using Mosaik.Quic.Tests.Tls;
using Mosaik.Quic.Tests.Traces;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>Replays recorded connections with noq (tests/vectors/quic-traces/README.md, assertions 13 to 16).</summary>
public sealed class TraceReplayTests
{
    private static readonly PathAddress Path = new(IPEndPoint.Parse("10.0.0.2:2000"));

    public static TheoryData<string> Clients => TraceFile.Names(t => t.Deterministic?.Role == "client");

    public static TheoryData<string> Servers => TraceFile.Names(t => t.Deterministic?.Role == "server");

    public static TheoryData<string> All => TraceFile.Names(static _ => true);

    [Theory]
    [MemberData(nameof(Clients))]
    public void Client_core_talks_to_the_recorded_server(string name)
    {
        SystemCiphers.Need(CipherSuite.ChaCha20Poly1305Sha256); // the recorded client offered this suite
        var trace = TraceFile.Get(name);
        var owner = new ReplayOwner(trace);
        var core = QuicConnectionCore.Connect(Settings(trace), owner, 1, TimeSpan.Zero, Path,
            trace.Server.PublicKey, trace.Negotiated.Sni, [trace.Negotiated.Alpn]);
        var buffer = new byte[Transmit.MaxBytes];
        Assert.True(core.PollTransmit(TimeSpan.Zero, buffer, out _));
        var now = TimeSpan.FromMilliseconds(1);
        core.HandleDatagram(now, Path, Ecn.NotEct, [.. trace.Datagrams[1].Bytes]);
        Assert.Equal(ConnectionState.Open, core.State);
        Assert.True(core.TryOpenStream(bidirectional: true, out var id));
        Assert.Equal(0UL, id.Value);
        var sent = StreamBytes(trace, "client");
        Assert.Equal(35, sent.Length);
        Assert.Equal(35, core.Write(id, sent).Count);
        core.Finish(id);
        Assert.True(core.PollTransmit(now, buffer, out _));
        Assert.False(core.IsHandshakeConfirmed);
        core.HandleDatagram(now, Path, Ecn.NotEct, [.. trace.Datagrams[3].Bytes]);
        Assert.True(core.IsHandshakeConfirmed);
        Assert.Equal(trace.Server.PublicKey, core.PeerPublicKey.ToArray());
        Assert.Equal(5, core.RemoteIds.Count);
        var read = new byte[100];
        var (status, n, _) = core.Read(id, read);
        Assert.True(status == StreamStatus.Finished || core.Read(id, read.AsSpan(n)) == new StreamResult(StreamStatus.Finished));
        Assert.Equal(sent, read[..n]);
        AssertExports(trace, core);
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public void Server_core_talks_to_the_recorded_client(string name)
    {
        var trace = TraceFile.Get(name);
        var owner = new ReplayOwner(trace);
        var id = new ConnectionId(trace.ConnectionIds.OriginalDestination);
        var core = QuicConnectionCore.Accept(
            Settings(trace), owner, 1, TimeSpan.Zero, Path, [trace.Negotiated.Alpn], id,
            InitialKeys.Derive(trace.ConnectionIds.OriginalDestination));
        var buffer = new byte[Transmit.MaxBytes];
        core.HandleDatagram(TimeSpan.Zero, Path, Ecn.NotEct, [.. trace.Datagrams[0].Bytes]);
        Assert.True(core.PollTransmit(TimeSpan.Zero, buffer, out var flight));
        Assert.Equal(1, flight.DatagramCount);
        Assert.Equal(1200, flight.Length);
        var now = TimeSpan.FromMilliseconds(1);
        core.HandleDatagram(now, Path, Ecn.NotEct, [.. trace.Datagrams[2].Bytes]);
        Assert.True(core.IsHandshakeConfirmed);
        Assert.Equal(trace.Client.PublicKey, core.PeerPublicKey.ToArray());
        List<ConnectionEvent> events = [];
        while (core.TryPollEvent(out var e))
            events.Add(e);
        Assert.Contains(events, e => e.Kind == ConnectionEventKind.Connected);
        Assert.Contains(events, e => e.Stream is { Kind: StreamEventKind.Readable, Id.Value: 0 });
        AssertExports(trace, core);
    }

    [Fact]
    public void Key_update_is_recognised_in_order_and_out_of_order()
    {
        var trace = TraceFile.Get("noq11-server-keyupdate");
        TracePacket[] packets = [.. trace.Datagrams.Where(d => d.From == "server").SelectMany(d => d.Packets).Where(p => p.Type == "1-RTT")];
        var flip = Array.FindIndex(packets, p => p.KeyPhase == 1);
        Assert.True(flip > 0 && flip < packets.Length);
        Assert.Equal(47UL, packets[flip].Pn);
        AssertDecrypts(trace, packets);
        // The first packet of the new key phase overtakes its predecessor, which needs the old keys.
        (packets[flip - 1], packets[flip]) = (packets[flip], packets[flip - 1]);
        AssertDecrypts(trace, packets);
    }

    [Fact]
    public void Skipped_packet_number_is_never_acknowledged()
    {
        var trace = TraceFile.Get("noq11-server-keyupdate");
        var received = new AckRanges();
        foreach (var packet in trace.Datagrams.Where(d => d.From == "server").SelectMany(d => d.Packets).Where(p => p.Type == "1-RTT"))
        {
            Assert.True(received.TryAdd(packet.Pn));
            foreach (var range in received.NewestFirst)
                Assert.False(range.Smallest <= 38 && range.Largest >= 38, $"38 is covered after {packet.Pn}");
        }
        Assert.True(received.Largest > 38);
    }

    [Theory]
    [MemberData(nameof(All))]
    public void Streams_and_close_match_the_trace(string name)
    {
        var trace = TraceFile.Get(name);
        foreach (var stream in trace.Streams)
        {
            var bytes = StreamBytes(trace, stream.From);
            Assert.Equal(stream.Length, bytes.Length);
            Assert.Equal(stream.Sha256, SHA256.HashData(bytes));
        }
        (var code, var reason) = Close(trace);
        Assert.Equal(((ulong)trace.Close.Code, trace.Close.Reason), (code, reason));
    }

    private static void AssertDecrypts(TraceFile trace, TracePacket[] packets)
    {
        using var keys = new OneRttKeys(0);
        keys.InstallReadKeys(PacketKeys.FromSecret(trace.Suite, trace.KeyLogSecret("SERVER_TRAFFIC_SECRET_0")));
        keys.InstallWriteKeys(PacketKeys.FromSecret(trace.Suite, trace.KeyLogSecret("CLIENT_TRAFFIC_SECRET_0")));
        var protection = keys.ReadHeaderProtection;
        ulong? largest = null;
        foreach (var recorded in packets)
        {
            var packet = Bytes(trace, recorded);
            Assert.True(PacketProtection.TryRemoveHeaderProtection(protection, packet, 9, out var length, out var truncated));
            var number = PacketNumber.Decode(truncated, length, largest);
            Assert.Equal(recorded.Pn, number);
            var result = keys.TryOpen(TimeSpan.Zero, TimeSpan.FromSeconds(1), PacketHeader.GetKeyPhase(packet[0]), number, 1,
                packet.AsSpan(0, 9 + length), packet.AsSpan(9 + length), out var generation);
            Assert.NotEqual(OpenResult.Failed, result);
            Assert.NotEqual(OpenResult.UpdateViolation, result);
            Assert.Equal((ulong?)recorded.KeyGeneration, generation);
            Assert.Equal(recorded.Payload, packet[(9 + length)..^16]);
            Assert.Same(protection, keys.ReadHeaderProtection);
            largest = largest is { } l && l > number ? l : number;
        }
        Assert.Equal(1UL, keys.ReadGeneration);
        Assert.Equal(1UL, keys.WriteGeneration);
    }

    private static byte[] Bytes(TraceFile trace, TracePacket packet)
    {
        var datagram = trace.Datagrams.Single(d => d.Packets.Contains(packet));
        return datagram.Bytes[packet.At..(packet.At + packet.Size)];
    }

    private static byte[] StreamBytes(TraceFile trace, string from)
    {
        using var streams = new StreamSet(isServer: from == "client", new TransportParameters
        {
            InitialMaxData = 1 << 24,
            InitialMaxStreamDataBidiLocal = 1 << 24,
            InitialMaxStreamDataBidiRemote = 1 << 24,
            InitialMaxStreamsBidi = 10,
        });
        streams.ApplyPeerParameters(new TransportParameters { InitialMaxStreamsBidi = 10 });
        if (from == "server")
            Assert.True(streams.TryOpen(bidirectional: true, out _));
        foreach (var packet in trace.Datagrams.Where(d => d.From == from).SelectMany(d => d.Packets).Where(p => p.Type == "1-RTT"))
        {
            var reader = new FrameReader(packet.Payload, PacketType.OneRtt, receiverIsServer: from == "client");
            while (reader.TryRead(out var frame))
            {
                if (frame.Type == FrameType.Stream)
                    Assert.Null(streams.OnStream(frame.StreamId, frame.Offset, frame.Data, frame.Fin));
            }
            Assert.Null(reader.Error);
        }
        var bytes = new byte[200_000];
        var (status, length, _) = streams.Read(0, bytes);
        Assert.Equal(StreamStatus.Finished, status);
        return bytes[..length];
    }

    private static (ulong Code, string Reason) Close(TraceFile trace)
    {
        foreach (var datagram in trace.Datagrams.Where(d => d.From == trace.Close.From))
        {
            foreach (var packet in datagram.Packets.Where(p => p.Type == "1-RTT"))
            {
                var reader = new FrameReader(packet.Payload, PacketType.OneRtt, receiverIsServer: datagram.From == "client");
                while (reader.TryRead(out var frame))
                {
                    if (frame.Type == FrameType.ApplicationClose)
                        return (frame.ErrorCode, System.Text.Encoding.UTF8.GetString(frame.Data));
                }
            }
        }
        throw new InvalidDataException("no close in the trace");
    }

    private static void AssertExports(TraceFile trace, QuicConnectionCore core)
    {
        foreach (var export in trace.Exporter.Outputs)
        {
            var output = new byte[trace.Exporter.Length];
            Assert.True(core.ExportKeyingMaterial(export.Label, trace.Exporter.Context, output));
            Assert.Equal(export.Value, output);
        }
    }

    private static ConnectionSettings Settings(TraceFile trace)
    {
        var own = trace.Deterministic!;
        var side = own.Role == "client" ? trace.Client : trace.Server;
        return new ConnectionSettings
        {
            Identity = Ed25519SigningKey.FromSeed(side.IdentitySeed),
            Random = new FixedRandom(own.Random),
            SkipPacketNumbers = false,
            TestOptions = new ConnectionTestOptions
            {
                FixedX25519PrivateKey = own.X25519PrivateKey,
                OriginalDestination = trace.ConnectionIds.OriginalDestination,
            },
        };
    }

    /// <summary>Gives out the recorded connection id first, and the recorded reset token for it.</summary>
    private sealed class ReplayOwner(TraceFile trace) : IConnectionOwner
    {
        private ulong _next;

        private ulong First => new ConnectionId(trace.Deterministic!.SourceConnectionId).AsUInt64;

        public ulong IssueConnectionId(QuicConnectionCore connection) => First + _next++;

        public StatelessResetToken GetResetToken(ulong connectionId) => new(
            connectionId == First && trace.Deterministic!.StatelessResetToken is { } token ? token : new byte[16]);

        public void OnWorkAvailable(QuicConnectionCore connection)
        {
        }

        public byte[] CreateAddressToken(TimeSpan now, in PathAddress client) => [1];

        public void StoreAddressToken(QuicConnectionCore connection, ReadOnlySpan<byte> token)
        {
        }

        public void RetireConnectionId(ulong connectionId)
        {
        }

        public void AddPeerResetToken(QuicConnectionCore connection, in StatelessResetToken token)
        {
        }

        public void RemovePeerResetToken(QuicConnectionCore connection, in StatelessResetToken token)
        {
        }
    }
}
