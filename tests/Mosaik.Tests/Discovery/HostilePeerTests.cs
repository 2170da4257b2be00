using System.Buffers;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Signatures;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests malformed and malicious input from unknown peers.</summary>
public sealed class HostilePeerTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private static readonly string SyncAlpn = WireProtocol.Sync.Alpn;

    private static SecretKey UnknownPeerKey => SecretKey.FromText("stranger");

    /// <summary>Creates a signed entry dated at the current virtual time.</summary>
    private static SignedPeerEntry Fresh(DiscoveryWorld world, SecretKey key, NetworkId? network = null) =>
        PeerEntry.Create(network ?? world.Id, key.PeerId, PeerVersion.CreateInitial(world.NowMs)).Sign(key);

    private static byte[] Snapshot(params byte[][] entries)
    {
        var writer = new PostcardWriter(new byte[16]);
        writer.WriteCount(entries.Length);
        return [.. writer.Written, .. entries.SelectMany(e => e)];
    }

    private static SignedPeerEntry[] Decode(byte[] snapshot)
    {
        var reader = new PostcardReader(snapshot);
        Assert.True(reader.TryReadCount(1, out var count));
        var entries = new List<SignedPeerEntry>();
        var at = reader.Position;
        for (var i = 0; i < count; i++)
        {
            Assert.True(SignedPeerEntry.TryDecode(snapshot.AsSpan(at), out var entry));
            at += entry.Bytes.Length;
            entries.Add(entry);
        }
        return [.. entries];
    }

    [Fact]
    public void One_bad_entry_does_not_void_a_snapshot()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            var peer = new RawPeer(world, UnknownPeerKey);
            var bad = Fresh(world, TestEntries.Key(2)).Bytes.ToArray();
            bad[^1] ^= 1;
            var stale = TestEntries.Make(4, 5, 5, world.Id).Bytes.ToArray();
            var foreign = Fresh(world, TestEntries.Key(5), "other").Bytes.ToArray();
            var answer = await peer.ExchangeAsync(node, SyncAlpn, Snapshot(
                Fresh(world, UnknownPeerKey).Bytes.ToArray(), bad, stale, foreign,
                Fresh(world, TestEntries.Key(1)).Bytes.ToArray()));
            Assert.Equal(
                [.. new[] { UnknownPeerKey.PeerId, TestEntries.Key(1).PeerId }.Order()],
                node.Discovery.Catalog.SignedPeers.Select(e => e.Id));
            // The response is built before the merge, so it lists only the responder.
            Assert.Equal(node.Local.Id, Assert.Single(Decode(answer)).Id);
        });
    }

    [Fact]
    public void Non_canonical_entries_are_dropped_although_their_signature_is_valid()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            var peer = new RawPeer(world, UnknownPeerKey);
            var key = TestEntries.Key(1);
            var canonical = Fresh(world, key).Entry.Bytes.ToArray();
            // The last four bytes are the counts of tags, streams, groups and tickets; the last one is written too long.
            byte[] overlong = [.. canonical.AsSpan(..^1), 0x80, 0x00];
            byte[] signed = [.. overlong, .. key.Sign(UniqueId.Hash(overlong).AsSpan()).ToByteArray()];
            Assert.Equal(EntryFault.NotCanonical, SignedPeerEntry.TryDecode(signed, SignatureVerifier.Shared, out _));
            await peer.ExchangeAsync(node, SyncAlpn, Snapshot(Fresh(world, UnknownPeerKey).Bytes.ToArray(), signed));
            Assert.Equal(UnknownPeerKey.PeerId, Assert.Single(node.Discovery.Catalog.SignedPeers).Id);
        });
    }

    [Fact]
    public void An_initiator_without_own_entry_gets_only_ours()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            await node.Discovery.FeedAsync(Fresh(world, TestEntries.Key(1)));
            var peer = new RawPeer(world, UnknownPeerKey);
            var answer = await peer.ExchangeAsync(
                node, SyncAlpn, Snapshot(Fresh(world, TestEntries.Key(2)).Bytes.ToArray()));
            Assert.Equal(node.Local.Id, Assert.Single(Decode(answer)).Id);
            Assert.Equal(2, node.Discovery.Catalog.SignedPeersCount); // merged as usual
            answer = await peer.ExchangeAsync(node, SyncAlpn, Snapshot(Fresh(world, UnknownPeerKey).Bytes.ToArray()));
            Assert.Equal(3, Decode(answer).Length);
        });
    }

    [Fact]
    public void A_sync_is_accepted_under_the_alias_ALPN()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            var peer = new RawPeer(world, UnknownPeerKey);
            Assert.Single(Decode(await peer.ExchangeAsync(node, "/mosaik/catalog-sync", Snapshot())));
        });
    }

    [Fact]
    public void Another_network_is_closed_with_101_and_nothing_is_merged()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            var peer = new RawPeer(world, UnknownPeerKey);
            var frame = RawPeer.Frame(Snapshot(
                Fresh(world, TestEntries.Key(1)).Bytes.ToArray(), Fresh(world, UnknownPeerKey, "other").Bytes.ToArray()));
            var close = await peer.SendAsync(node, SyncAlpn, frame);
            Assert.Equal(CloseCode.DifferentNetwork, close.Code);
            Assert.Equal(1, node.Discovery.Catalog.Count);
        });
    }

    [Fact]
    public void A_responder_in_another_network_is_reported_to_the_caller()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            var peer = new RawPeer(world, UnknownPeerKey);
            var serving = peer.AnswerAsync(SyncAlpn, Snapshot(
                Fresh(world, UnknownPeerKey, "other").Bytes.ToArray(), Fresh(world, TestEntries.Key(1)).Bytes.ToArray()));
            var e =
                await Assert.ThrowsAsync<DiscoveryException>(async () => await node.SyncWithAsync(peer.Address));
            Assert.Equal(DiscoveryError.DifferentNetwork, e.Error);
            Assert.Equal((NetworkId)"other", e.RemoteNetwork);
            Assert.Equal(CloseCode.Success, (await serving).Code);
            Assert.Equal(1, node.Discovery.Catalog.Count);
        });
    }

    [Theory]
    [InlineData("ff")] // cut off inside the count
    [InlineData("05")] // five entries claimed, none there
    [InlineData("ffffffff0f")] // four billion entries
    [InlineData("010505")] // an entry cut off
    public void A_malformed_list_closes_with_400(string payload)
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            var peer = new RawPeer(world, UnknownPeerKey);
            var bytes = Convert.FromHexString(payload);
            Assert.Equal(CloseCode.ProtocolViolation, (await peer.SendAsync(node, SyncAlpn, RawPeer.Frame(bytes))).Code);
            // And in the other direction.
            var serving = peer.AnswerAsync(SyncAlpn, bytes);
            var e =
                await Assert.ThrowsAsync<DiscoveryException>(async () => await node.SyncWithAsync(peer.Address));
            Assert.Equal(LinkErrorKind.Decode, Assert.IsType<LinkException>(e.InnerException).Kind);
            Assert.Equal(CloseCode.ProtocolViolation, (await serving).Code);
        });
    }

    [Fact]
    public void A_claim_of_64_MiB_with_ten_bytes_takes_no_memory_and_ends_after_ten_seconds()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            var peer = new RawPeer(world, UnknownPeerKey);
            var start = world.Scheduler.Now;
            var before = GC.GetAllocatedBytesForCurrentThread();
            var close =
                await peer.SendAsync(node, SyncAlpn, [0x04, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
            Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 4 << 20);
            Assert.Equal(CloseCode.Cancelled, close.Code);
            Assert.InRange((world.Scheduler.Now - start).TotalSeconds, 10, 10.1);
            Assert.Equal(CloseCode.ProtocolViolation, (await peer.SendAsync(node, SyncAlpn, [0x04, 0, 0, 1, 0])).Code);
        });
    }

    [Fact]
    public void A_hundred_silent_peers_do_not_slow_discovery_down()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network a = await world.StartAsync(), b = await world.StartAsync();
            for (var i = 0; i < 100; i++)
            {
                var silent = new RawPeer(world, SecretKey.FromText($"silent {i}"));
                var connection = await silent.ConnectAsync(a, WireProtocol.Ping.Alpn);
                var stream = await connection.OpenStreamAsync(TransportStreamDirection.Bidirectional);
                await stream.WriteAsync(new byte[] { 0 }); // the beginning of a frame
            }
            var start = world.Scheduler.Now;
            await b.SyncWithAsync(a.Local.Address);
            Assert.True(await a.Discovery.InsertAsync(TestEntries.MakeUnsigned(1, 1, 1, world.Id)));
            Assert.InRange((world.Scheduler.Now - start).TotalMilliseconds, 0, 100);
            // At most 64 pings are served concurrently, so wait until the silent peers have timed out.
            await world.DelayAsync(6 * Second);
            Assert.NotNull((await b.Discovery.PingAsync(a.Local.Address)).Entry);
        });
    }

    [Fact]
    public void Silent_peers_of_sync_leave_after_their_deadline_and_no_slot_is_lost()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network a = await world.StartAsync(gossip: _ => null), b = await world.StartAsync(gossip: _ => null);
            for (var i = 0; i < 40; i++)
            {
                var silent = new RawPeer(world, SecretKey.FromText($"silent {i}"));
                await silent.ConnectAsync(a, SyncAlpn);
            }
            await world.DelayAsync(15 * Second);
            var start = world.Scheduler.Now;
            await b.SyncWithAsync(a.Local.Address);
            Assert.InRange((world.Scheduler.Now - start).TotalMilliseconds, 0, 100);
            await world.UntilAsync(() => world.OpenConnections == 0, 60 * Second, "the end of all connections");
        });
    }

    [Fact]
    public void An_oversized_snapshot_is_reduced_to_a_random_subset_with_the_local_entry()
    {
        SignedPeerEntry[] entries = [.. Enumerable.Range(1, 50).Select(i => TestEntries.Make(i, 5, 5)).OrderBy(e => e.Id)];
        var own = entries[17];
        var size = entries[0].Bytes.Length;
        SignedPeerEntry[] Cut(ulong seed)
        {
            var buffer = new ArrayBufferWriter<byte>();
            CatalogSnapshot.Codec.Instance.Encode(
                CatalogSnapshot.CreateWithinLimit(entries, own, (size * 20) + 15, new SeededRandom(seed)), buffer);
            Assert.InRange(buffer.WrittenCount, size * 20, (size * 20) + 15);
            return Decode(buffer.WrittenSpan.ToArray());
        }
        var first = Cut(1);
        Assert.Equal(20, first.Length);
        Assert.Contains(own, first);
        Assert.Equal(first.OrderBy(e => e.Id), first);
        Assert.NotEqual(first, Cut(2));
        Assert.Equal(50, CatalogSnapshot.CreateWithinLimit(entries, own, 1 << 20, new SeededRandom(1)).Count);
    }

    [Fact]
    public void At_most_ten_thousand_entries_of_a_snapshot_are_looked_at()
    {
        var one = TestEntries.Make(1, 5, 5).Bytes.ToArray();
        var snapshot = Snapshot([.. Enumerable.Repeat(one, SnapshotScan.MaxEntries + 5)]);
        var state = new CatalogState
        {
            Network = TestEntries.Network,
            LocalId = TestEntries.Key(0).PeerId,
            Options = new DiscoveryOptions(),
        };
        Assert.True(SnapshotScan.TryScan(snapshot, state, static _ => true, UnknownPeerKey.PeerId, 5, out var scan, out _));
        Assert.Equal(SnapshotScan.MaxEntries, scan.Candidates.Count + scan.Rejections.Count);
    }

    [Fact]
    public void An_entry_above_256_KiB_is_dropped_alone()
    {
        var large = TestEntries.MakeUnsigned(1, 5, 5)
            .AddTicket(default, new Ticket("c", new byte[ParsedPeerEntry.MaxLength]));
        var snapshot = Snapshot(large.Sign(TestEntries.Key(1)).Bytes.ToArray(), TestEntries.Make(2, 5, 5).Bytes.ToArray());
        var state = new CatalogState
        {
            Network = TestEntries.Network,
            LocalId = TestEntries.Key(0).PeerId,
            Options = new DiscoveryOptions(),
        };
        Assert.True(SnapshotScan.TryScan(snapshot, state, static _ => true, UnknownPeerKey.PeerId, 5, out var scan, out _));
        Assert.Equal(TestEntries.Key(2).PeerId, Assert.Single(scan.Candidates).Id);
        Assert.Equal([(TestEntries.Key(1).PeerId, UpsertResult.Invalid)], scan.Rejections);
    }

    [Fact, Slow]
    public void Mutated_snapshots_never_throw()
    {
        var snapshot = Snapshot(
            TestEntries.SignedOfVector("EB").Bytes.ToArray(), TestEntries.SignedOfVector("E1").Bytes.ToArray());
        CatalogStore store = new(TestEntries.Network, TestEntries.Key(0).PeerId, new DiscoveryOptions());
        store.Upsert(TestEntries.SignedOfVector("EB"), 1_760_000_001_000);
        store.Publish();
        int walked = 0, known = 0;
        foreach (var mutated in Mutator.Mutate(snapshot, 120_000, seed: 21))
        {
            if (!SnapshotScan.TryScan(
                mutated, store.State, static _ => true, UnknownPeerKey.PeerId, 1_760_000_001_000, out var scan, out var error))
            {
                Assert.NotNull(error.Reason);
                Assert.InRange(error.Offset, 0, mutated.Length);
                continue;
            }
            walked++;
            known += scan.UnchangedCount;
            Assert.All(scan.Candidates, c => Assert.True(c.Layout.Length + Signature.Length == c.Bytes.Length));
        }
        Assert.InRange(walked, 5000, 119_999);
        Assert.InRange(known, 5000, 120_000);
    }
}
