using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

/// <summary>
/// Pings of plain peers in the minute after this node has started or changed its address (docs/protocol/discovery.md#with-rust-nodes).
/// </summary>
/// <remarks>
/// iroh 0.97 keeps one chosen address per peer for all its connections, and chooses anew only when a connection is added. While one with
/// the node's predecessor still waits for its idle timeout, the choice is the dead address, and stays so for as long as any connection
/// with this node lasts. A short connection after that timeout makes it choose again.
/// </remarks>
internal sealed class PlainPeerPings
{
    /// <summary>Peers of one round; if there are more they take turns.</summary>
    public const int MaxPerRound = 16;

    /// <summary>Between two rounds.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>For so long there are rounds: twice the idle timeout.</summary>
    public static readonly TimeSpan Duration = TimeSpan.FromMinutes(1);

    private TimeSpan _next;
    private TimeSpan _end;
    private int _turn;

    /// <summary>This node is at an address where others may not know it.</summary>
    public void Begin(TimeSpan now)
    {
        if (_next >= _end)
            _next = now + Interval;
        _end = now + Duration;
    }

    /// <summary>Adds the peers to ping now.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="plainPeers">The fresh plain peers, ascending; walked only if a round is due.</param>
    /// <param name="pings">Receives the peers.</param>
    public void TakeDue(TimeSpan now, IEnumerable<PeerId> plainPeers, List<PeerId> pings)
    {
        if (_next >= _end || now < _next)
            return;
        _next = now + Interval;
        PeerId[] peers = [.. plainPeers];
        for (var i = 0; i < Math.Min(MaxPerRound, peers.Length); i++)
        {
            _turn = (_turn + 1) % peers.Length;
            pings.Add(peers[_turn]);
        }
    }
}
