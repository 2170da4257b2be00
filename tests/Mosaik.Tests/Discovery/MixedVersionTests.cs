using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Peers that read only one layout of peer entries, and entries of future releases. See also the simulation discovery/layouts.</summary>
public sealed class MixedVersionTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    private readonly DiscoveryWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void An_older_peer_displaces_a_newer_member_until_it_leaves() => _world.Run(async () =>
    {
        var (node, newer, older) = (await _world.StartAsync(), await StartRustAsync(EntryLayout.V04), await StartRustAsync(EntryLayout.V03));
        var group = node.Collections.Map<int, int>("map").SharedInstance.Group;
        await using var map = newer.Collections.Map<int, int>("map");
        await node.SyncWithAsync(newer.Local.Address);
        await _world.UntilAsync(() => group.Bonds.Count == 1, Limit, "the members are bonded");

        await older.SyncWithAsync(node.Local.Address);
        await _world.DelayAsync(Limit);
        Assert.Empty(group.Bonds);
        Assert.False(node.Discovery.Driver.CanSend(newer.Discovery.Me, older.Local.Id));
        var error = await AssertIncompatibleAsync(node.SyncWithAsync(newer.Local.Address).AsTask());
        Assert.Contains($"it has version 0.4.2, but {older.Local.Id:S} runs Rust mosaik 0.3", error, StringComparison.Ordinal);

        await older.DisposeAsync();
        await _world.UntilAsync(() => group.Bonds.Count == 1, Limit, "the member is back before its next keep-alive");
        Assert.Empty(node.Local.Faults.Current);
    });

    [Theory]
    [InlineData(EntryLayout.V03, EntryLayout.V04)]
    [InlineData(EntryLayout.V04, EntryLayout.V03)]
    public void A_fixed_layout_excludes_only_the_peers_that_cannot_read_it(EntryLayout layout, EntryLayout other) => _world.Run(async () =>
    {
        var node = await _world.StartAsync(DiscoveryWorld.Quiet with { EntryLayout = layout });
        var rust = await StartRustAsync(other);
        Assert.Contains($"EntryLayout is {layout}", await AssertIncompatibleAsync(node.SyncWithAsync(rust.Local.Address).AsTask()), StringComparison.Ordinal);
        await Assert.ThrowsAsync<DiscoveryException>(() => rust.SyncWithAsync(node.Local.Address).AsTask());

        var peer = await _world.StartAsync(DiscoveryWorld.Quiet with { EntryLayout = other });
        await node.SyncWithAsync(peer.Local.Address);
        Assert.Equal(peer.Local.Id, Assert.Single(node.Discovery.Catalog.Peers).Id);
        Assert.Equal(layout, peer.Discovery.Catalog.GetSigned(node.Local.Id)?.Entry.Layout.Kind);
    });

    [Fact]
    public void An_observer_reads_a_newer_network_and_an_older_observer_does_not_change_it() => _world.Run(async () =>
    {
        var (node, rust) = (await _world.StartAsync(), await StartRustAsync(EntryLayout.V04));
        await rust.SyncWithAsync(node.Local.Address);
        var observer = await _world.StartAsync(DiscoveryWorld.Quiet with { IsObserver = true });
        await observer.SyncWithAsync(rust.Local.Address);
        Assert.Equal(2, observer.Discovery.Catalog.PeersCount);

        var older = await _world.StartAsync(Rust(EntryLayout.V03) with { IsObserver = true });
        await Assert.ThrowsAsync<DiscoveryException>(() => older.SyncWithAsync(node.Local.Address).AsTask());
        Assert.Equal(EntryLayout.V04, node.Discovery.Driver.Layout);
    });

    [Fact]
    public void A_newer_peer_of_another_network_is_called_that() => _world.Run(async () =>
    {
        var (node, peer) = (await _world.StartAsync(), new RawPeer(_world, TestEntries.Key(0)));
        peer.Transport.SetAcceptedAlpn([WireProtocol.Sync.Alpn, WireProtocol.Ping.Alpn]);
        var sync = node.SyncWithAsync(peer.Address).AsTask();
        var connection = await peer.Transport.AcceptAsync();
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        await connection.CloseAsync(CloseCode.ProtocolViolation, CloseCode.ProtocolViolation.Name);
        var entry = TestEntries.MakeUnsigned(0, _world.NowMs, _world.NowMs).WithLayout(EntryLayout.V04).Sign(peer.Key);
        await peer.AnswerAsync(WireProtocol.Ping.Alpn, entry.Bytes.ToArray());
        Assert.Equal(DiscoveryError.DifferentNetwork, (await Assert.ThrowsAsync<DiscoveryException>(() => sync)).Error);
        Assert.Equal(EntryLayout.V03, node.Discovery.Driver.Layout);
    });

    [Theory]
    [InlineData("00")] // the entry can be parsed, but ends too early
    [InlineData("ffffffff0f0102")]
    public void A_future_entry_is_reported_and_harms_no_other_entry(string newField) => _world.Run(async () =>
    {
        var (node, peer) = (await _world.StartAsync(), new RawPeer(_world, TestEntries.Key(0)));
        byte[] snapshot = [6, .. Future(1, newField), .. Current(0), .. Future(2, newField), .. Future(3, newField), .. Current(4), .. Future(5, newField)];
        await peer.ExchangeAsync(node, WireProtocol.Sync.Alpn, snapshot);
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.Equal(2, node.Discovery.Catalog.PeersCount);
        AssertReportsFutureVersion(node);
    });

    [Fact]
    public void A_future_release_that_keeps_the_layout_is_admitted() => _world.Run(async () =>
    {
        var (node, peer) = (await _world.StartAsync(), new RawPeer(_world, TestEntries.Key(0)));
        await peer.ExchangeAsync(node, WireProtocol.Sync.Alpn, [2, .. Future(0, ""), .. Future(1, "")]);
        Assert.Equal(2, node.Discovery.Catalog.PeersCount);
        Assert.Equal(EntryLayout.V04, node.Discovery.Driver.Layout);
        Assert.Empty(node.Local.Faults.Current);
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void An_exchange_with_a_future_release_fails_with_its_version(bool isPing) => _world.Run(async () =>
    {
        var (node, peer) = (await _world.StartAsync(), new RawPeer(_world, TestEntries.Key(0)));
        var answer = isPing ? peer.AnswerAsync(WireProtocol.Ping.Alpn, Future(0, "00")) : peer.AnswerAsync(WireProtocol.Sync.Alpn, [1, .. Future(0, "00")]);
        var exchange = isPing ? node.Discovery.PingAsync(peer.Address).AsTask() : node.SyncWithAsync(peer.Address).AsTask();
        Assert.Contains("version 0.9.1", await AssertIncompatibleAsync(exchange), StringComparison.Ordinal);
        await answer;
    });

    [Theory]
    [InlineData("00"), InlineData("ffffffff0f0102")]
    public void A_future_announcement_is_reported(string newField) => _world.Run(async () =>
    {
        var (node, neighbor) = (await _world.StartAsync(), await _world.StartAsync());
        await neighbor.SyncWithAsync(node.Local.Address);
        await _world.DelayAsync(Limit);
        using var topic = await neighbor.Discovery.Driver.Gossip!.SubscribeAsync(TopicId.FromNetworkId(_world.Id), []); // the node gossips
        await topic.BroadcastAsync((byte[])[0, .. Future(1, newField)], GossipScope.Swarm);
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        AssertReportsFutureVersion(node);
    });

    private static void AssertReportsFutureVersion(Network node)
    {
        var fault = Assert.Single(node.Local.Faults.Current);
        Assert.Equal((ContactFaultKind.UnreadableVersion, "0.9.1"), (fault.Kind, fault.Detail));
    }

    private static async Task<string> AssertIncompatibleAsync(Task exchange)
    {
        var error = await Assert.ThrowsAsync<DiscoveryException>(() => exchange);
        Assert.Equal(DiscoveryError.IncompatibleVersion, error.Error);
        return error.Message;
    }

    private static DiscoveryOptions Rust(EntryLayout layout) => DiscoveryWorld.Quiet with { EntryLayout = layout, Gossip = new() { EmulatesRust = true } };

    private Task<Network> StartRustAsync(EntryLayout layout) => _world.StartAsync(Rust(layout));

    private byte[] Current(int peer) => TestEntries.Make(peer, _world.NowMs, _world.NowMs, _world.Id).Bytes.ToArray();

    /// <summary>Returns a signed entry of version 0.9.1, which inserts a field before the tickets.</summary>
    private byte[] Future(int peer, string newField)
    {
        var known = TestEntries.MakeUnsigned(peer, _world.NowMs, _world.NowMs, _world.Id).WithLayout(EntryLayout.V04).Bytes.Span;
        byte[] entry = [5, .. "0.9.1"u8, .. known[6..^1], .. Convert.FromHexString(newField), 0];
        var signature = new byte[Signature.Length];
        TestEntries.Key(peer).Sign(UniqueId.Hash(entry).AsSpan()).CopyTo(signature);
        return [.. entry, .. signature];
    }
}
