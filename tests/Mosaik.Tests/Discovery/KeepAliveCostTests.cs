using Mosaik.Discovery;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>The cost of a keep-alive is nearly independent of the number of peers.</summary>
public sealed class KeepAliveCostTests
{
    private const long Now = 1_760_000_000_000;

    [Fact]
    public void Allocation_per_keep_alive_barely_grows_with_the_number_of_peers()
    {
        long few = AllocatedPerKeepAlive(peers: 60), many = AllocatedPerKeepAlive(peers: 4_000);
        // Only the path in a balanced tree is longer: 12 nodes instead of 6.
        Assert.InRange(many, 1, few * 3);
    }

    [Fact]
    public void A_keep_alive_touches_no_index_and_starts_no_sync()
    {
        var core = new DiscoveryCore("my-app", TestEntries.Key(0).PeerId, new DiscoveryOptions(), new SeededRandom(1), usesGossip: true);
        var at = new DiscoveryTime(Now, TimeSpan.Zero);
        core.GoOnline(at);
        core.Offer([TestEntries.Make(1, Now, Now, streams: ["s"])], EntrySource.Gossip, at);
        var before = core.State;
        core.Effects.Clear();
        core.Offer([TestEntries.Make(1, Now, Now + 1, streams: ["s"])], EntrySource.Gossip, at);
        Assert.Same(before.ProducersByStream, core.State.ProducersByStream);
        Assert.Same(before.MembersByGroup, core.State.MembersByGroup);
        Assert.False(Assert.Single(core.Effects.Changes).ContentChanged);
        Assert.Empty(core.Effects.CatalogSyncs);
        Assert.Empty(core.Effects.Joins);
        Assert.False(core.Effects.Announce || core.Effects.RenewVersion);
    }

    private static long AllocatedPerKeepAlive(int peers)
    {
        const int rounds = 64;
        var core = new DiscoveryCore("my-app", TestEntries.Key(0).PeerId, new DiscoveryOptions(), new SeededRandom(1), usesGossip: true);
        var template = TestEntries.Make(1, Now, Now);
        var at = new DiscoveryTime(Now, TimeSpan.Zero);
        for (var i = 0; i < peers; i++)
            core.Offer([Unverified(i, Now, template)], EntrySource.Application, at);
        core.Effects.Clear();
        SignedPeerEntry[][] keepAlives = [.. Enumerable.Range(1, rounds).Select(r => new[] { Unverified(7, Now + r, template) })];
        var before = GC.GetAllocatedBytesForCurrentThread();
        foreach (var keepAlive in keepAlives)
        {
            core.Offer(keepAlive, EntrySource.Gossip, at);
            core.HandleTimeout(at);
            core.Effects.Clear();
        }
        return (GC.GetAllocatedBytesForCurrentThread() - before) / rounds;
    }

    /// <summary>
    /// Creates an entry with a copied signature. The core does not verify entries, so this saves thousands of signing operations.
    /// </summary>
    private static SignedPeerEntry Unverified(int peer, long update, SignedPeerEntry template)
    {
        var id = PeerId.FromRawUnchecked(UniqueId.FromInt32(peer + 1).AsSpan());
        var entry = PeerEntry.Create("my-app", id, new PeerVersion(Now, update));
        byte[] bytes = [.. entry.Bytes.Span, .. template.Bytes.Span[^Signature.Length..]];
        return new SignedPeerEntry(bytes, entry.Layout, entry.Digest, template.Signature);
    }
}
