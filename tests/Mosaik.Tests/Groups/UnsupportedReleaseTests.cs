using System.Text;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Tests.Discovery;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups;

/// <summary>The refusal of .NET peers before the oldest supported release. The versions and capabilities are those that the builds sent.</summary>
public sealed class UnsupportedReleaseTests : IDisposable
{
    private const int IncompatibleVersionEvent = 2026;
    private const string Remedy = "before 0.3, the oldest supported version. Roll the cluster to 0.3 first, or stop all nodes and start this release on their volumes.";

    private readonly GroupWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData("0.3.18+net", false)]
    [InlineData("0.3.18", true), InlineData("0.4.2", true), InlineData("0.3.18-dual+net", true), InlineData("0.4.2-dual+net", true)]
    public void Only_a_dotnet_peer_that_reads_one_layout_stays_out_of_the_catalog(string protocol, bool isAdmitted) => _world.Run(async () =>
    {
        var node = await _world.StartAsync(log: _log);
        for (var second = 0; second < 50; second++)
        {
            await node.Discovery.FeedAsync(CreateEntry(protocol));
            await _world.DelayAsync(1);
        }

        Assert.Equal(isAdmitted ? 1 : 0, node.Discovery.Catalog.PeersCount);
        AssertRefusal(node, TestEntries.Key(0).PeerId, isRefused: !isAdmitted);
    });

    [Fact]
    public void A_sync_with_an_unsupported_peer_fails_until_the_peer_is_upgraded() => _world.Run(async () =>
    {
        var (node, peer) = (await _world.StartAsync(), new RawPeer(_world.Discovery, TestEntries.Key(0)));
        byte[] snapshot = [1, .. CreateEntry("0.3.18+net").Bytes.Span];
        var answer = peer.AnswerAsync(WireProtocol.Sync.Alpn, snapshot);
        var error = await Assert.ThrowsAsync<DiscoveryException>(() => node.SyncWithAsync(peer.Address).AsTask());
        await answer;
        Assert.Equal(DiscoveryError.IncompatibleVersion, error.Error);
        Assert.Contains(Remedy, error.Message, StringComparison.Ordinal);
        Assert.Equal(CloseCode.ProtocolViolation, (await peer.SendAsync(node, WireProtocol.Sync.Alpn, RawPeer.Frame(snapshot))).RemoteCode);

        await _world.DelayAsync(1);
        Assert.True(await node.Discovery.FeedAsync(CreateEntry("0.3.18-dual+net")));
        await _world.UntilAsync(() => node.Local.Faults.Current.Count == 0, 1, "the fault is resolved");
    });

    [Theory]
    [InlineData(true, 0x1ef3UL, true), InlineData(false, 0xaf1UL, true)] // 0.3
    [InlineData(true, 0xef3UL, false), InlineData(true, 0x2f3UL, false), InlineData(false, 0x2f1UL, false), InlineData(false, 1UL, false)]
    public void A_bond_needs_the_capabilities_of_the_oldest_supported_release(bool hasQuorum, ulong capabilities, bool isAdmitted) => _world.Run(async () =>
    {
        var (node, peer) = (await _world.StartAsync(log: _log), new RawBondPeer(_world));
        var group = GroupWorld.Join(node, options: GetOptions(hasQuorum));
        await peer.IntroduceAsync(node);
        var extension = CreateExtension(node, hasQuorum, capabilities);
        if (isAdmitted)
        {
            var (_, _, response) = await peer.BondAsync(node, group.Id, extension);
            Assert.Equal(capabilities, response.Extension?.Capabilities & capabilities); // 0.3 checks each of these bits
        }
        else
        {
            Assert.Equal(CloseCode.GroupNotAllowed, await peer.RefusedAsync(node, connection => peer.Start(connection, group.Id, extension)));
            await _world.DelayAsync(5);
            var answer = peer.AnswerAsync(group.Id, extension);
            await peer.IntroduceAsync(node, group.Id);
            Assert.Equal(CloseCode.GroupNotAllowed, await answer);
        }

        await _world.DelayAsync(0.1);
        Assert.Equal(isAdmitted ? 1 : 0, group.Bonds.Count);
        AssertRefusal(node, peer.Id, isRefused: !isAdmitted);
    });

    [Fact]
    public void A_bond_of_a_group_with_a_quorum_needs_a_history_claim() => _world.Run(async () =>
    {
        var (node, peer) = (await _world.StartAsync(), new RawBondPeer(_world));
        var group = GroupWorld.Join(node, options: GetOptions(hasQuorum: true));
        await peer.IntroduceAsync(node);
        var extension = CreateExtension(node, hasQuorum: true, BondExtension.QuorumBaseline) with { History = null };
        Assert.Equal(CloseCode.GroupNotAllowed, await peer.RefusedAsync(node, connection => peer.Start(connection, group.Id, extension)));
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void No_group_starts_beside_a_refused_peer_but_a_running_group_keeps_serving(bool hasQuorum) => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(3);
        var running = Array.ConvertAll(nodes, node => GroupWorld.Join(node, options: GetOptions(hasQuorum)));
        await _world.DiscoverAsync(nodes);
        await _world.UntilAsync(() => running.All(static group => group.IsOnline), 30, "the group is online");
        await AnnounceOldPeerAsync(seconds: 1);
        var added = nodes.Select(node => node.Groups.Join(GroupKey.FromSecret("added"), new Counter(), GetOptions(hasQuorum))).ToArray();
        await _world.DiscoverAsync(nodes);
        await AnnounceOldPeerAsync(seconds: 200);
        Assert.DoesNotContain(added, static group => group.IsLeader || group.IsOnline);

        var leader = running.Single(static group => group.IsLeader);
        await leader.DisposeAsync();
        await _world.UntilAsync(() => running.Except([leader]).Any(static group => group.IsLeader), 10, "the running group elects another leader");
        await _world.UntilAsync(() => added.All(static group => group.IsOnline), 120, "the group starts after the old peer has stopped");

        async Task AnnounceOldPeerAsync(int seconds)
        {
            for (var elapsed = 0; elapsed < seconds; elapsed += 10)
            {
                foreach (var node in nodes)
                    await node.Discovery.FeedAsync(CreateEntry("0.3.18+net"));
                await _world.DelayAsync(10);
            }
        }
    });

    private static GroupOptions GetOptions(bool hasQuorum) => hasQuorum ? GroupOptions.Replicas(3) : new GroupOptions { Safety = Safety.Available };

    private static BondExtension CreateExtension(Network node, bool hasQuorum, ulong capabilities) =>
        new(capabilities, hasQuorum ? GroupRole.Voter : null, Incarnation.Random(node.Groups.Context.Random))
        {
            Profile = hasQuorum ? new MemberProfile(DesiredVoters: 3, Zone: null) : default,
            History = hasQuorum ? HistoryClaim.Empty : null,
        };

    private void AssertRefusal(Network node, PeerId peer, bool isRefused)
    {
        Assert.Equal(isRefused ? [(ContactFaultKind.UnsupportedRelease, peer)] : [], node.Local.Faults.Current.Select(static f => (f.Kind, f.Peer.GetValueOrDefault())));
        var lines = _log.Lines.Where(static line => line.Id == IncompatibleVersionEvent).ToList();
        Assert.Equal(isRefused ? 1 : 0, lines.Count);
        Assert.All(lines, static line => Assert.Contains(Remedy, line.Text, StringComparison.Ordinal));
    }

    private SignedPeerEntry CreateEntry(string protocol)
    {
        var (now, layout) = (_world.Discovery.NowMs, protocol.StartsWith("0.4", StringComparison.Ordinal) ? EntryLayout.V04 : EntryLayout.V03);
        var plain = TestEntries.MakeUnsigned(0, now, now, _world.Discovery.Id).WithLayout(layout).Bytes.Span;
        byte[] entry = [(byte)protocol.Length, .. Encoding.ASCII.GetBytes(protocol), .. plain[(1 + plain[0])..]];
        var signature = new byte[Signature.Length];
        TestEntries.Key(0).Sign(UniqueId.Hash(entry).AsSpan()).CopyTo(signature);
        Assert.True(SignedPeerEntry.TryDecode([.. entry, .. signature], out var signed));
        return signed;
    }
}
