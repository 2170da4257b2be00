using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Rust;

/// <summary>
/// Schedules pings of Rust peers for one minute after this node starts or changes its address (docs/protocol/discovery.md#with-rust-nodes).
/// </summary>
/// <remarks>
/// iroh 0.97 uses one address for all connections to a peer, and reselects it only when a connection is added. Until a connection to this
/// node's previous process times out, iroh selects the dead address, and keeps it while any connection to this node lasts. A short
/// connection after that timeout forces a new selection.
/// </remarks>
internal sealed class RustPeerPings
{
    /// <summary>If there are more peers, they are pinged round-robin.</summary>
    public const int MaxPerRound = 16;

    /// <summary>The time between rounds.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>How long the rounds continue: twice the idle timeout.</summary>
    public static readonly TimeSpan Duration = TimeSpan.FromMinutes(1);

    private TimeSpan _next;
    private TimeSpan _end;
    private int _turn;

    /// <summary>Starts or extends the ping period.</summary>
    public void Begin(TimeSpan now)
    {
        if (_next >= _end)
            _next = now + Interval;
        _end = now + Duration;
    }

    /// <summary>Adds the peers to ping now.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="rustPeers">The Rust peers with fresh entries, sorted by id. Enumerated only if a round is due.</param>
    /// <param name="pings">Receives the peers.</param>
    public void TakeDue(TimeSpan now, IEnumerable<PeerId> rustPeers, List<PeerId> pings)
    {
        if (_next >= _end || now < _next)
            return;
        _next = now + Interval;
        PeerId[] peers = [.. rustPeers];
        for (var i = 0; i < Math.Min(MaxPerRound, peers.Length); i++)
        {
            _turn = (_turn + 1) % peers.Length;
            pings.Add(peers[_turn]);
        }
    }
}
