using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Derives from a database's log which node has the turn on the hot rows (docs/protocol/databases.md#turns).
/// </summary>
/// <remarks>
/// Optimistic transactions of different nodes on one hot row cannot both commit, so running them at the same time only wastes work. All nodes
/// apply the same log, and therefore derive the same order without further messages. The order is advice: the replicas still validate every
/// transaction, so a node that has missed entries, or ignores the order, only causes conflicts.
/// </remarks>
/// <param name="ownSession">The session of this node.</param>
internal sealed class TurnOrder(ulong ownSession)
{
    /// <summary>A transaction with more conflicts retries outside the turns, so that it cannot block the other transactions for long.</summary>
    public const uint MaxConflicts = 4;

    private const int MaxSessions = 256;

    private static readonly TimeSpan MinTurnLimit = TimeSpan.FromMilliseconds(100), MaxTurnLimit = TimeSpan.FromSeconds(1);

    private readonly List<ulong> _sessions = []; // the first session has the turn
    private TimeSpan _turnStartedAt, _longestTurn;

    /// <summary>Whether this node has a place in the order.</summary>
    public bool HasPlace => _sessions.Contains(ownSession);

    /// <summary>Whether another node has the turn.</summary>
    public bool MustWait => _sessions is [var first, ..] && first != ownSession;

    /// <summary>Whether this node has the turn, and another node waits for it.</summary>
    public bool IsAwaited => _sessions is [var first, _, ..] && first == ownSession;

    public void OnMarker(ulong session, TurnMarker marker, TimeSpan now)
    {
        if (marker == TurnMarker.None)
            return;
        if (_sessions.Count == 0 || _sessions[0] == session)
            StartTurn(now);
        _sessions.Remove(session);
        if (marker == TurnMarker.Requeue && _sessions.Count < MaxSessions)
            _sessions.Add(session);
    }

    /// <summary>Returns how long a turn may last. The nodes' round trips differ, so the limit also follows the recent turns.</summary>
    public TimeSpan GetTurnLimit(TimeSpan roundTrip) => TimeMath.Min(TimeMath.Max(4 * TimeMath.Max(_longestTurn, roundTrip), MinTurnLimit), MaxTurnLimit);

    /// <summary>Discards the order if another node's turn has lasted too long. Returns the time that the turn has left.</summary>
    /// <remarks>Any number of the nodes may have failed. The others take a place again with their next batch, so a node waits only once.</remarks>
    public TimeSpan ExpireTurn(TimeSpan now, TimeSpan roundTrip)
    {
        if (MustWait && now - _turnStartedAt >= GetTurnLimit(roundTrip))
        {
            StartTurn(now);
            _sessions.Clear();
        }

        return _turnStartedAt + GetTurnLimit(roundTrip) - now;
    }

    private void StartTurn(TimeSpan now)
    {
        if (_sessions.Count > 0)
            _longestTurn = TimeMath.Max(TimeMath.Min(now - _turnStartedAt, MaxTurnLimit), new TimeSpan(_longestTurn.Ticks / 8 * 7));
        _turnStartedAt = now;
    }
}
