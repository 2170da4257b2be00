using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Rust;

/// <summary>
/// Schedules pings of Rust peers for one minute after this node starts or changes its address (docs/protocol/discovery.md#with-rust-nodes).
/// </summary>
/// <remarks>
/// This works around a behavior of iroh 0.97, the transport of Rust nodes. iroh uses one address for all connections to a peer, and selects
/// that address only when a new connection is opened. After this node restarts, iroh keeps selecting the old address until the old
/// connection times out. Even then, iroh keeps using the old address as long as any connection to this node stays open. A ping after the
/// timeout opens a new connection, which makes iroh select the current address.
/// </remarks>
internal sealed class RustPeerPings
{
    /// <summary>The maximum number of pings per round. If there are more peers, they are pinged in round-robin order.</summary>
    public const int MaxPerRound = 16;

    public static readonly TimeSpan RoundInterval = TimeSpan.FromSeconds(5);

    /// <summary>How long pinging continues. This is twice the connection idle timeout.</summary>
    public static readonly TimeSpan Duration = TimeSpan.FromMinutes(1);

    private TimeSpan _nextRoundAt;
    private TimeSpan _endsAt;
    private int _roundRobinIndex;

    private bool HasRoundsLeft => _nextRoundAt < _endsAt;

    /// <summary>Starts or extends the ping period.</summary>
    public void Start(TimeSpan now)
    {
        if (!HasRoundsLeft)
            _nextRoundAt = now + RoundInterval;
        _endsAt = now + Duration;
    }

    /// <summary>Adds the peers to ping now.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="rustPeers">The Rust peers with fresh entries, sorted by id. Enumerated only if a round is due.</param>
    /// <param name="pings">Receives the peers.</param>
    public void CollectDue(TimeSpan now, IEnumerable<PeerId> rustPeers, List<PeerId> pings)
    {
        if (!HasRoundsLeft || now < _nextRoundAt)
            return;
        _nextRoundAt = now + RoundInterval;
        PeerId[] peers = [.. rustPeers];
        for (var i = 0; i < Math.Min(MaxPerRound, peers.Length); i++)
        {
            _roundRobinIndex = (_roundRobinIndex + 1) % peers.Length;
            pings.Add(peers[_roundRobinIndex]);
        }
    }
}
