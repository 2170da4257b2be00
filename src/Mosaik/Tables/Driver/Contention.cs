using Mosaik.Collections.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>Keeps optimistic transactions on a hot key from wasting work and from starving. It affects only their timing, never their outcome.</summary>
/// <remarks>
/// On one node, transactions that have conflicted on a key take turns. Across nodes, the leader would always win, because it sees each
/// commit first. Every node therefore watches the rejections in the log, and pauses its own transactions in favor of a transaction with
/// more conflicts.
/// </remarks>
internal sealed class Contention(GroupsContext context)
{
    private const int StarvingConflicts = 3, MaxStarving = 16;

    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(1), MaxPause = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<byte[], LinkedList<Completion>> _turns = new(KeyBytes.Comparer);
    private readonly List<(ReadCondition Keys, uint Conflicts, TimeSpan Until)> _starving = [];

    public void OnRejected(Proposal proposal, ReadCondition condition, TimeSpan roundTrip)
    {
        if (proposal.Conflicts < StarvingConflicts)
            return;
        var pause = Math.Min(Math.Clamp(roundTrip.Ticks, MinPause.Ticks, MaxPause.Ticks) * proposal.Conflicts, MaxPause.Ticks);
        lock (_lock)
        {
            if (_starving.Count == MaxStarving)
                _starving.RemoveAt(0);
            _starving.Add((condition, proposal.Conflicts, context.Now + new TimeSpan(pause)));
        }
    }

    /// <summary>The key on which a transaction should let others go first, and for how long; null if it can be submitted now.</summary>
    public (byte[] Key, TimeSpan Pause)? FindContendedKey(Proposal proposal, bool hasTurn)
    {
        lock (_lock)
        {
            if (_turns.Count + _starving.Count == 0 || proposal.Conditions.Length == 0)
                return null;
            var now = context.Now;
            _starving.RemoveAll(other => other.Until <= now);
            foreach (var write in proposal.Writes)
            {
                if (!hasTurn && _turns.ContainsKey(write.SortKey))
                    return (write.SortKey, TimeSpan.Zero);
                if (_starving.FindLastIndex(other => other.Conflicts > proposal.Conflicts && other.Keys.Covers(write.SortKey)) is >= 0 and var at)
                    return (write.SortKey, _starving[at].Until - now);
            }

            return null;
        }
    }

    /// <summary>Joins the queue of a key. The caller must <see cref="Leave"/> it, and joins at most one queue, so queues cannot deadlock.</summary>
    public Turn Join(byte[] key)
    {
        lock (_lock)
        {
            if (!_turns.TryGetValue(key, out var queue))
                _turns[key] = queue = [];
            var place = queue.AddLast(new Completion(context.Scheduler));
            if (queue.Count == 1)
                place.Value.TrySetResult();
            return new Turn(key, place);
        }
    }

    public void Leave(Turn turn)
    {
        lock (_lock)
        {
            var queue = _turns[turn.Key];
            queue.Remove(turn.Place);
            if (queue.First is { } next)
                next.Value.TrySetResult();
            else
                _turns.Remove(turn.Key);
        }
    }

    /// <summary>A position in the queue of a key. It completes when it reaches the front.</summary>
    internal sealed record Turn(byte[] Key, LinkedListNode<Completion> Place);
}
