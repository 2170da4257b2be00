using Mosaik.Discovery.Protocol.Rust;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests the pings to Rust peers after an address change (docs/protocol/discovery.md#with-rust-nodes).</summary>
public sealed class RustPeerPingsTests
{
    private readonly RustPeerPings _pings = new();

    [Fact]
    public void A_Rust_peer_is_pinged_for_a_minute_after_each_address_change()
    {
        Assert.Empty(Run(0, 100, peers: 1));
        _pings.Start(TimeSpan.FromSeconds(100));
        Assert.Equal(11, Run(100, 300, peers: 1).Count);
        _pings.Start(TimeSpan.FromSeconds(300));
        Assert.Equal(11, Run(300, 1000, peers: 1).Count);
    }

    [Fact]
    public void Many_peers_are_pinged_round_robin()
    {
        _pings.Start(TimeSpan.Zero);
        var pinged = Run(0, 16, peers: 3 * RustPeerPings.MaxPerRound);
        Assert.Equal((3 * RustPeerPings.MaxPerRound, pinged.Count), (pinged.Count, pinged.Distinct().Count()));
    }

    private List<PeerId> Run(int fromSecond, int toSecond, int peers)
    {
        var pinged = new List<PeerId>();
        var ids = Enumerable.Range(1, peers).Select(static peer => PeerId.FromRawUnchecked(UniqueId.FromInt32(peer).AsSpan()));
        for (var second = fromSecond; second < toSecond; second++)
            _pings.CollectDue(TimeSpan.FromSeconds(second), ids, pinged);
        return pinged;
    }
}
