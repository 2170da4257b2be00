using System.Net;
using CsCheck;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>
/// Runs random operations under random network conditions and checks that data and FINs arrive intact and in order, no packet number is
/// reused with a key, the anti-amplification limit holds, buffers stay within their windows, and the run terminates.
/// </summary>
public sealed class RandomInteractionTests
{
    private static readonly Gen<(ulong Seed, double Loss, int JitterMs, double Duplication, int LatencyMs, int Steps, bool Moves, int Update)>
        Runs = Gen.Select(Gen.ULong, Gen.Double[0, 0.25], Gen.Int[0, 60], Gen.Double[0, 0.2], Gen.Int[0, 120], Gen.Int[5, 40],
            Gen.Bool, Gen.Int[0, 60]);

    [Fact]
    [Slow]
    public void Data_arrives_intact_whatever_the_network_does() =>
        Runs.ForAll(
            run => Run(
                run.Seed, run.Loss, run.JitterMs, run.Duplication, run.LatencyMs, run.Steps, run.Moves, run.Update));

    private static void Run(
        ulong seed, double loss, int jitterMs, double duplication, int latencyMs, int steps, bool moves, int update)
    {
        var numbers = new PacketNumberCheck();
        Func<ConnectionSettings, ConnectionSettings> configure = s => s with
        {
            HandshakeTimeout = TimeSpan.FromHours(1),
            IdleTimeout = TimeSpan.FromHours(1),
            StreamReceiveWindow = 60_000,
            ConnectionReceiveWindow = 150_000,
            MaxBidirectionalStreams = 8,
            MaxUnidirectionalStreams = 8,
            TraceFactory = _ => new NumberTrace(numbers),
            TestOptions = new ConnectionTestOptions { KeyUpdateAfterPackets = update < 10 ? 0 : (ulong)update },
        };
        var world = new World(seed)
        {
            Profile = new NetworkProfile
            {
                Loss = loss,
                Duplication = duplication,
                Latency = TimeSpan.FromMilliseconds(latencyMs),
                Jitter = TimeSpan.FromMilliseconds(jitterMs),
            },
        };
        var clientNode = world.Add("10.0.0.1:1000", configureConnections: configure);
        var serverNode = world.Add("10.0.0.2:2000", configureConnections: configure);
        var amplification = new AmplificationCheck(serverNode);
        world.Filter = amplification.OnSent;
        var client = clientNode.Connect(serverNode);
        world.RunUntil(() => client.Confirmed || client.Closed, 3000, "handshake");
        Assert.Null(client.CloseInfo);
        world.RunUntil(() => serverNode.Peers.Count == 1 && serverNode.Peers[0].Connected, 100);
        amplification.Stop();
        var server = serverNode.Peers[0];
        var flows = new List<Flow>();
        for (var step = 0; step < steps; step++)
        {
            var from = world.Random.NextBelow(2UL) == 0 ? client : server;
            Act(world, from, from == client ? server : client, flows);
            if (moves && world.Random.NextBelow(10UL) == 0)
                clientNode.Address = new IPEndPoint(new IPAddress([10, 0, (byte)world.Random.NextBelow(3UL), 1]), 1000 + step);
            world.RunFor(world.Random.NextDouble() * 0.2);
            Assert.InRange(server.Core.BufferedReceiveBytes, 0UL, 150_000UL);
            Assert.InRange(client.Core.BufferedReceiveBytes, 0UL, 150_000UL);
        }
        foreach (var flow in flows.Where(f => !f.Reset))
            flow.From.Core.Finish(flow.Id);
        world.RunUntil(() => client.Closed || server.Closed || flows.TrueForAll(f => f.Reset || f.IsComplete), 6000, "all data");
        Assert.Null(client.CloseInfo);
        Assert.Null(server.CloseInfo);
        foreach (var flow in flows)
            flow.AssertPrefix();
        client.Close(7, "end");
        world.RunUntil(() => clientNode.Core.ConnectionCount == 0, 100);
    }

    private static void Act(World world, Peer from, Peer to, List<Flow> flows)
    {
        var choice = world.Random.NextBelow(10UL);
        if (choice < 4)
        {
            if (from.Core.TryOpenStream(world.Random.NextBelow(2UL) == 0, out var id))
                flows.Add(new Flow(from, to, id));
            return;
        }
        Flow[] open = [.. flows.Where(f => f.From == from && !f.Reset)];
        if (open.Length == 0)
            return;
        var flow = open[(int)world.Random.NextBelow((ulong)open.Length)];
        if (choice == 9 && world.Random.NextBelow(4UL) == 0)
        {
            from.Core.Reset(flow.Id, 5);
            flow.Reset = true;
            return;
        }
        flow.Write((int)world.Random.NextBelow(40_000UL));
    }

    private sealed class Flow(Peer from, Peer to, StreamId id)
    {
        private readonly List<byte> _written = [];

        public Peer From => from;

        public StreamId Id => id;

        public bool Reset { get; set; }

        public bool IsComplete => to.Ended.Contains(id);

        public void Write(int length)
        {
            var data = Scenarios.Bytes(length, (int)id.Value + _written.Count);
            var accepted = from.Core.Write(id, data).Count;
            if (accepted > 0)
                _written.AddRange(data[..accepted]);
        }

        public void AssertPrefix()
        {
            var received = to.Received.GetValueOrDefault(id) ?? [];
            Assert.Equal(_written[..received.Count], received);
            if (!Reset)
                Assert.Equal(_written.Count, received.Count);
        }
    }

    /// <summary>Checks that a connection never reuses a packet number at an encryption level.</summary>
    private sealed class PacketNumberCheck
    {
        private readonly HashSet<(NumberTrace, EncryptionLevel, ulong)> _used = [];

        public void OnSent(NumberTrace connection, EncryptionLevel level, ulong number) =>
            Assert.True(_used.Add((connection, level, number)), $"packet number {number} was used twice");
    }

    private sealed class NumberTrace(PacketNumberCheck check) : ConnectionTrace
    {
        public override void OnPacketSent(TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, bool ackEliciting) =>
            check.OnSent(this, level, packetNumber);
    }

    /// <summary>
    /// Checks that the server sends at most three times the bytes it received until a Handshake packet arrives from the client.
    /// </summary>
    private sealed class AmplificationCheck(Node server)
    {
        private long _received;
        private long _sent;
        private bool _validated;
        private bool _stopped;

        public void Stop() => _stopped = true;

        public bool OnSent(Datagram datagram)
        {
            if (_stopped || _validated)
                return true;
            if (!datagram.From.Equals(server.Address))
            {
                // Counted when sent, an upper bound of what arrives (duplicates count again on arrival).
                _received += 2 * datagram.Bytes.Length;
                _validated |= HandshakeTests.PacketTypes(datagram.Bytes).Contains("Handshake", StringComparison.Ordinal);
                return true;
            }
            _sent += datagram.Bytes.Length;
            Assert.True(_sent <= 3 * _received, $"{_sent} bytes sent, {_received} received");
            return true;
        }
    }
}
