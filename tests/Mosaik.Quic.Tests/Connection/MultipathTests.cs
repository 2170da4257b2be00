using System.Net;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Connection.Multipath;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>docs/protocol/paths.md</summary>
public sealed class MultipathTests
{
    [Fact]
    public void Peers_behind_nat_go_direct_within_five_round_trips_and_keep_the_relay_as_backup()
    {
        var pair = new RelayedPair();
        pair.World.RunUntil(() => pair.IsDirect, (5 * RelayedPair.RoundTrip).TotalSeconds);
        pair.World.RunFor(1);
        var before = pair.RelayedBytes;
        pair.Transfer(pair.Client, 300_000);
        pair.Transfer(pair.Server, 300_000);
        Assert.Equal(before, pair.RelayedBytes);
        pair.World.RunFor(120);
        Assert.Equal([0u, 1u], RelayedPair.OpenPaths(pair.Client));
        Assert.Equal([0u, 1u], RelayedPair.OpenPaths(pair.Server));
        Assert.InRange(pair.RelayedBytes - before, 1, 120 / 5 * 4 * 50);     // a PING each way and its answer
        Assert.True(pair.IsDirect);
    }

    [Fact]
    public void A_connection_that_starts_direct_does_not_offer_multipath()
    {
        static ConnectionSettings WithRelays(ConnectionSettings settings) => settings with { IsRelayed = RelayedPair.IsRelayed };
        var (_, _, _, client, server) = Scenarios.Connected(client: WithRelays, server: WithRelays);
        Assert.True(client.Core.PathSlots.IsEmpty && server.Core.PathSlots.IsEmpty);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void Without_multipath_on_one_side_the_client_uses_ordinary_migration(bool isClientOld)
    {
        static ConnectionSettings Old(ConnectionSettings settings) => settings with { IsRelayed = null };
        var pair = new RelayedPair(isClientOld ? Old : null, isClientOld ? null : Old);
        pair.Transfer(pair.Client, 10_000);
        pair.World.RunFor(10);
        Assert.Empty(pair.SentDirectly);
        pair.World.Send(new Datagram(pair.ServerNode.Address, pair.ClientNode.Address, [0]));   // opens the server's NAT
        pair.Client.Core.BeginMigration(pair.World.Now, new PathAddress(pair.ServerNode.Address));
        pair.RunUntilDirect().Transfer(pair.Server, 10_000);
        Assert.True(pair.Client.Core.PathSlots.IsEmpty && pair.Server.Core.PathSlots.IsEmpty);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void An_address_that_is_learnt_late_is_tried_at_once(bool isClientLast)
    {
        var pair = new RelayedPair(knowAddresses: false);
        foreach (var node in isClientLast ? new[] { pair.ServerNode, pair.ClientNode } : [pair.ClientNode, pair.ServerNode])
        {
            pair.World.RunFor(100);
            Assert.False(pair.IsDirect);
            node.Core.SetLocalAddresses(pair.World.Now, [node.Address]);
        }
        pair.World.RunUntil(() => pair.IsDirect, seconds: 0.5);
    }

    [Fact]
    public void A_server_whose_nat_changes_its_port_is_found_at_the_source_of_its_probe()
    {
        var pair = new RelayedPair(knowAddresses: false) { ServerSeenAt = IPEndPoint.Parse("10.0.0.2:51234"), IsClientBehindNat = false };
        pair.ClientNode.Core.SetLocalAddresses(pair.World.Now, [pair.ClientNode.Address]);
        pair.RunUntilDirect().Transfer(pair.Client, 10_000);
        Assert.Equal(pair.ServerSeenAt, pair.Client.Core.Path.Remote);
    }

    [Fact]
    public void Probing_backs_off_without_a_direct_path_and_finds_one_that_appears()
    {
        var pair = new RelayedPair { IsDirectPathDown = true };
        pair.World.RunFor(300);
        pair.SentDirectly.Clear();
        pair.World.RunFor(600);
        Assert.Equal(10 * 2 * PathProber.MaxAttemptsPerAddress, pair.SentDirectly.Count);
        Assert.All(pair.SentDirectly, static sent => Assert.Equal(PathAddressManager.MinUsefulDatagramSize, sent.Length));
        pair.IsDirectPathDown = false;
        pair.World.RunUntil(() => pair.IsDirect, PathProbeScheduler.MaxInterval.TotalSeconds + 1);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void Data_uses_the_relay_until_a_failed_direct_path_recovers(bool clientSends)
    {
        var pair = new RelayedPair().RunUntilDirect();
        pair.IsDirectPathDown = true;
        var begin = pair.World.Now;
        pair.Transfer(clientSends ? pair.Client : pair.Server, 5000);
        Assert.InRange(pair.World.Now - begin, RelayedPair.RoundTrip, 15 * RelayedPair.RoundTrip);
        pair.IsDirectPathDown = false;
        pair.World.RunUntil(() => pair.IsDirect, seconds: 2);
        Assert.Equal([0u, 1u], RelayedPair.OpenPaths(pair.Client));
    }

    [Theory, InlineData(true, true), InlineData(true, false), InlineData(false, true), InlineData(false, false)]
    public void An_address_change_pauses_a_transfer_for_at_most_one_and_a_half_round_trips(bool clientMoves, bool clientSends)
    {
        var pair = new RelayedPair(profile: new NetworkProfile { Latency = RelayedPair.RoundTrip / 2, BytesPerSecond = 200_000 }).RunUntilDirect();
        var (from, to) = clientSends ? (pair.Client, pair.Server) : (pair.Server, pair.Client);
        var (id, data) = (from.Open(bidirectional: false), Scenarios.Bytes(1_000_000));
        var (read, readAt, longest) = (0L, pair.World.Now, TimeSpan.Zero);
        // Send steadily below the link's capacity, to measure the address change and not queuing delay.
        for (var at = 0; at < data.Length; at += 1000)
        {
            if (at == data.Length / 2)
            {
                var node = clientMoves ? pair.ClientNode : pair.ServerNode;
                node.Address = IPEndPoint.Parse("10.7.0.1:7000");
                node.Core.SetLocalAddresses(pair.World.Now, [node.Address]);
                longest = TimeSpan.Zero;
            }
            from.Write(id, data.AsSpan(at, 1000));
            var next = pair.World.Now + TimeSpan.FromMilliseconds(10);
            while (pair.World.Now < next)
            {
                pair.World.RunFor(0.002);
                longest = pair.World.Now - readAt > longest ? pair.World.Now - readAt : longest;
                (read, readAt) = (to.BytesRead, to.BytesRead > read ? pair.World.Now : readAt);
            }
        }
        pair.World.RunUntil(() => to.BytesRead == data.Length);
        Scenarios.AssertSameBytes(data, to.Received[id]);
        Assert.InRange(longest, TimeSpan.Zero, 1.5 * RelayedPair.RoundTrip);
        Assert.True(pair.IsDirect);
    }

    [Fact]
    public void A_server_abandons_a_one_way_direct_path_that_the_client_keeps_using()
    {
        var pair = new RelayedPair().RunUntilDirect();
        var routers = pair.World.Filter!;   // set by RelayedPair
        pair.World.Filter = datagram => !datagram.To.Equals(pair.ServerNode.Address) && routers(datagram);
        for (var second = 0; second < PathManager.SilenceTimeout.TotalSeconds + 2; second++)
        {
            pair.World.RunFor(1);
            pair.Client.Core.FindPathById(1)?.OnAcknowledged(ulong.MaxValue, pair.Client.Core.OneRttKeys);  // keeps trusting the path, like iroh
        }
        Assert.Equal([0u], RelayedPair.OpenPaths(pair.Client));
        pair.Transfer(pair.Client, 10_000);
    }

    [Fact]
    public void A_failed_relay_path_is_abandoned_and_the_direct_path_continues()
    {
        var pair = new RelayedPair().RunUntilDirect();
        pair.IsRelayDown = true;
        pair.World.RunFor(40);
        Assert.Equal([1u], RelayedPair.OpenPaths(pair.Client));
        Assert.Equal([1u], RelayedPair.OpenPaths(pair.Server));
        pair.Transfer(pair.Server, 10_000);

        // An explicit migration returns to the relay.
        (pair.IsRelayDown, pair.IsDirectPathDown) = (false, true);
        pair.Client.Core.BeginMigration(pair.World.Now, new PathAddress(RelayedPair.ServerAtRelay));
        pair.World.RunUntil(() => pair.Client.MigrationsEnded == 1, seconds: 1);
        Assert.Equal(RelayedPair.ServerAtRelay, pair.Client.Core.Path.Remote);
        pair.Transfer(pair.Server, 10_000);
    }

    [Fact]
    public void Path_ids_are_replenished_so_that_migrations_are_unlimited()
    {
        var pair = new RelayedPair().RunUntilDirect();
        for (var i = 1; i <= 3 * PathTable.MaxPaths; i++)
        {
            pair.Client.Core.BeginMigration(pair.World.Now, new PathAddress(RelayedPair.ServerAtRelay));
            pair.World.RunUntil(() => pair.Client.MigrationsEnded == i, seconds: 1);
            Assert.Equal(RelayedPair.ServerAtRelay, pair.Client.Core.Path.Remote);
            pair.RunUntilDirect().Transfer(i % 2 == 0 ? pair.Client : pair.Server, 5000);
        }
        Assert.Equal([0u, (3 * PathTable.MaxPaths) + 1], RelayedPair.OpenPaths(pair.Server));
        Assert.Equal((int)PathTable.MaxPaths, pair.Server.Core.PathSlots.Length);
    }

    [Fact]
    public void An_unvalidated_new_path_is_subject_to_the_amplification_limit()
    {
        var pair = new RelayedPair();
        var (routers, opened, answered) = (pair.World.Filter!, 0, 0);   // RelayedPair sets the filter
        pair.World.Filter = datagram =>
        {
            if (datagram.To.Equals(pair.ClientNode.Address) && opened > 0)
            {
                answered += datagram.Bytes.Length == PathAddressManager.MinUsefulDatagramSize ? 0 : datagram.Bytes.Length;    // excludes probes
                return false;
            }
            var isDirect = datagram.To.Equals(pair.ServerNode.Address);
            if (isDirect && opened > 0)
                return false;
            opened += isDirect && datagram.Bytes.Length == PathState.MinDatagramSize ? datagram.Bytes.Length : 0;
            return routers(datagram);
        };
        pair.World.RunFor(60);
        Assert.InRange(answered, 2 * opened, PathState.AmplificationFactor * opened);
        pair.Transfer(pair.Server, 10_000);
    }

    [Fact]
    public void Migration_to_an_unreachable_address_fails_and_changes_nothing()
    {
        var pair = new RelayedPair().RunUntilDirect();
        pair.Client.Core.BeginMigration(pair.World.Now, new PathAddress(IPEndPoint.Parse("10.99.0.1:9")));
        pair.World.RunUntil(() => pair.Client.MigrationsEnded == 1, seconds: 9);
        Assert.Equal(pair.ServerNode.Address, pair.Client.Core.Path.Remote);
        Assert.Equal([0u, 1u], RelayedPair.OpenPaths(pair.Client));
    }

    [Fact]
    public void Equal_packet_numbers_of_two_paths_have_different_nonces()
    {
        using var keys = PacketKeys.FromSecret(CipherSuite.Aes128GcmSha256, new byte[32]);
        var packet = new byte[32];
        keys.Seal(5, [], packet, pathId: 1);
        Assert.False(keys.TryOpen(5, [], [.. packet]));
        Assert.False(keys.TryOpen(5, [], [.. packet], pathId: 2));
        Assert.True(keys.TryOpen(5, [], packet, pathId: 1));
    }

    [Fact]
    public void Keys_are_updated_across_paths()
    {
        static ConnectionSettings Often(ConnectionSettings settings) => settings with { TestOptions = new ConnectionTestOptions { KeyUpdateAfterPackets = 20 } };
        var pair = new RelayedPair(Often, Often).RunUntilDirect();
        for (var i = 0; i < 10; i++)
        {
            pair.IsDirectPathDown = i % 2 == 0;
            pair.Transfer(pair.Client, 100_000);
            pair.World.RunFor(2);
        }
        Assert.InRange(pair.Client.Core.OneRttKeys.WriteGeneration, 8ul, 100ul);
        Assert.Equal(0ul, pair.Server.Core.Statistics.DecryptionFailures);
    }

    [Fact]
    public void Connection_ids_of_all_paths_are_unregistered_after_close()
    {
        var pair = new RelayedPair().RunUntilDirect();
        var ids = pair.Server.Core.PathSlots.ToArray().Select(static slot => slot.Ids.Local[0]).ToArray();
        pair.Client.Close();
        pair.World.RunUntil(() => pair.Server.Drained);
        foreach (var id in ids)
        {
            pair.ServerNode.Core.HandleDatagram(
                pair.World.Now, new PathAddress(pair.ClientNode.Address), Ecn.NotEct, (byte[])[0x40, .. id.ToArray(), .. new byte[40]], out var found);
            Assert.Null(found);
        }
    }

    [Theory]
    [InlineData("0.0.0.0:53"), InlineData("127.0.0.1:53"), InlineData("[::1]:53"), InlineData("[::ffff:127.0.0.1]:53"), InlineData("224.0.0.251:5353")]
    [InlineData("255.255.255.255:67"), InlineData("[ff02::1]:9"), InlineData("[fe80::1]:9"), InlineData("[::]:9"), InlineData("10.0.0.7:0")]
    public void Invalid_peer_addresses_are_not_probed(string address)
    {
        var pair = new RelayedPair(knowAddresses: false);
        SendFromClient(pair, (ref writer) => writer.TryWriteAddress(ExtensionFrames.ReachOut, 100, IPEndPoint.Parse(address)));
        pair.World.RunFor(10);
        Assert.Empty(pair.SentDirectly);
        Assert.False(pair.Server.Closed);
    }

    [Fact]
    public void Probes_are_rate_limited_when_a_client_floods_addresses()
    {
        var pair = new RelayedPair(knowAddresses: false);
        for (var round = 100ul; round < 200; round++)
        {
            SendFromClient(pair, (ref writer) =>
            {
                for (var port = 1; port <= 80; port++)
                    writer.TryWriteAddress(ExtensionFrames.ReachOut, round, new IPEndPoint(IPAddress.Parse("10.0.0.7"), port));
            });
            pair.World.RunFor(0.01);
        }
        Assert.InRange(pair.SentDirectly.Count, 1, 2 * PathProber.MaxChallengesPerSecond);
        Assert.Equal(AddressExchange.MaxPeerAddresses, pair.SentDirectly.DistinctBy(static sent => sent.To).Count());
    }

    [Fact]
    public void Abandoning_the_only_path_does_not_close_the_connection()
    {
        var pair = new RelayedPair(knowAddresses: false);
        SendFromClient(pair, static (ref writer) => writer.TryWriteExtension(ExtensionFrames.PathAbandon, 0, 0));
        pair.World.RunFor(1);
        Assert.Equal([0u], RelayedPair.OpenPaths(pair.Server));
        Assert.False(pair.Server.Closed);
    }

    [Theory]
    [InlineData("3e0300000000")]        // PATH_ACK for a path that was never opened
    [InlineData("3e0800000000")]        // the same beyond the limit
    [InlineData("7e750800")]            // PATH_ABANDON beyond the limit
    [InlineData("7e760801")]            // PATH_STATUS_BACKUP likewise
    [InlineData("7e790800")]            // PATH_RETIRE_CONNECTION_ID likewise
    [InlineData("7e790309")]            // the same for a connection id that was never issued
    [InlineData("803d7f9001cb0071140fa2")]  // ADD_ADDRESS from a client
    public void Invalid_multipath_frames_close_the_connection(string frames)
    {
        var pair = new RelayedPair(knowAddresses: false);
        pair.World.Send(new Datagram(RelayedPair.ClientAtRelay, RelayedPair.ServerAtRelay, Forge.Packet(pair.Client, Convert.FromHexString(frames))));
        pair.World.RunUntil(() => pair.Server.Closed);
        Assert.Equal((false, (ulong)QuicError.ProtocolViolation), (pair.Server.CloseInfo!.IsRemote, pair.Server.CloseInfo.Code));
    }

    /// <summary>
    /// Sends forged frames with a packet number that the client records as sent, so that the server's acknowledgement is valid.
    /// </summary>
    private static void SendFromClient(RelayedPair pair, FrameSource source)
    {
        var frames = default(SentFrameList);
        var number = pair.Client.Core.Recovery.OnPacketSent(pair.World.Now, PacketSpaceId.Application, 100, true, false, ref frames);
        pair.World.Send(new Datagram(RelayedPair.ClientAtRelay, RelayedPair.ServerAtRelay, Forge.Packet(pair.Client, Forge.Frames(source), number: number)));
    }
}
