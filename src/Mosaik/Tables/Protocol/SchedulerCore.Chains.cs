using Mosaik.Collections.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Tables.Protocol;

// The head of a queue runs the transactions behind it on its pending writes, and commits them together as a TransactionChain. A transaction that
// cannot join keeps its place in the queue. A chain of the turn queue, which serves unrelated rows, continues behind it.
internal sealed partial class SchedulerCore
{
    private const int MaxCandidates = 8 * TransactionChain.MaxTransactions;
    private const int MaxExcessRefusals = 16;

    private static readonly TimeSpan MinChainTime = TimeSpan.FromMilliseconds(25);

    /// <summary>Blocks the head's queue until <see cref="EndRound"/>. Returns null if the head commits alone.</summary>
    public Round? BeginRound(ScheduledTransaction head, TableState state, Proposal proposal, int maxBytes, TimeSpan roundTrip, TimeSpan now)
    {
        if (head.Queue is not { Count: > 1 } queue)
            return null;
        Invariant.Holds(queue.First == head.Node && !queue.HasChain, "only the head starts a chain, and a queue has one chain at a time");
        if (TransactionChain.Start(state, queue.Key, proposal, maxBytes) is not { } chain)
        {
            // The next transaction uses the turn. Only a deferred head keeps the turn, because later calls must not overtake that head.
            head.IsUnchainable = !head.IsDeferred;
            if (head.IsUnchainable && queue == _turnQueue)
                Leave(head);
            return null;
        }

        // Other nodes wait during a turn, so slow functions must not add up.
        queue.HasChain = true;
        return new Round(head, queue, chain) { Until = queue == _turnQueue ? now + TimeMath.Max(MinChainTime, roundTrip) : TimeSpan.MaxValue };
    }

    /// <summary>Returns the next transaction that the head must run on the chain's pending writes and then offer, or null.</summary>
    public static ScheduledTransaction? TakeCandidate(Round round, TimeSpan now)
    {
        while (!round.Chain.IsFull && now < round.Until && round.Candidates.TryDequeue(out var candidate))
        {
            if (candidate.Queue != round.Queue || candidate.Phase == TransactionPhase.Settled)
                continue;
            if (candidate.Phase == TransactionPhase.Probing)
                return null; // later calls must not overtake a deferred transaction
            if (candidate is { Obstacle: { } obstacle, IsDeferred: false } && round.Obstacles.TryGetValue(obstacle, out var currentObstacle))
            {
                candidate.Obstacle = currentObstacle;
                continue; // running every waiting transaction in every round would take quadratic time
            }

            if (candidate is { Obstacle: not null, IsDeferred: false } && round.Obstacles.Count > MaxExcessRefusals + round.Members.Count)
                continue; // each transaction may have its own obstacle, such as a range that starts at its own time

            Invariant.Holds(candidate.Phase == TransactionPhase.Waiting, "a transaction never runs both alone and in a chain");
            candidate.Phase = TransactionPhase.Chained;
            round.Members.Add(candidate);
            return candidate;
        }

        return null;
    }

    /// <summary>Adds the last candidate's attempt to the chain, or passes over the candidate. Null stands for an attempt that cannot be submitted.</summary>
    public void Offer(Round round, Proposal? proposal, TimeSpan now)
    {
        var (chain, candidate) = (round.Chain, round.Members[^1]);
        Invariant.Holds(candidate.Phase == TransactionPhase.Chained && round.Members.Count <= TransactionChain.MaxTransactions);
        var mustYield = proposal is not null && round.Queue == _turnQueue
            && _starving.FindPause(chain.Pending.CommittedState, proposal, GetPriority(round.Members[0]), now) is not null;
        var hasJoined = chain.TryAdd(mustYield ? null : proposal);
        for (var i = 0; round.Queue == _turnQueue && i < chain.PendingReads.Count; i++)
            _hotRows.Add(chain.PendingReads[i]);
        if (proposal is { Writes.Length: > 0 })
            OnReadsKnown(candidate, proposal);
        if (hasJoined)
            return;
        round.Members.RemoveAt(round.Members.Count - 1);
        candidate.Phase = TransactionPhase.Waiting;
        if (round.Queue == _turnQueue && proposal is { Writes.Length: 0 } && candidate.Obstacle is null) // only once, because it loses its place if it writes after all
            round.Readers.Add(candidate);
        round.Obstacles[candidate.Obstacle ?? chain.Obstacle] = chain.Obstacle;
        candidate.Obstacle = chain.Obstacle;
        if (round.Queue != _turnQueue || (candidate.IsDeferred && proposal is not { Writes.Length: 0 }))
            round.Candidates.Clear(); // later calls must overtake neither a transaction on their own key nor a deferred transaction
    }

    /// <summary>Unblocks the queue. The first members have their outcomes, and the other members run again.</summary>
    public void EndRound(Round round, int settledCount)
    {
        Invariant.Holds(round.Queue.HasChain && settledCount <= round.Members.Count, "a round ends once, and settles only its members");
        for (var i = 1; i < round.Members.Count; i++)
        {
            round.Members[i].Phase = i < settledCount ? TransactionPhase.Settled : TransactionPhase.Waiting;
            if (i < settledCount)
                Woken.Add(round.Members[i]);
        }

        foreach (var reader in round.Readers.Where(static reader => reader.Phase == TransactionPhase.Waiting))
        {
            Leave(reader);
            reader.LostAttempt = null;
            Woken.Add(reader);
        }

        round.Queue.HasChain = false;
        Advance(round.Queue);
    }

    /// <summary>A chain that is being built or committed.</summary>
    internal sealed class Round(ScheduledTransaction head, TransactionQueue queue, TransactionChain chain)
    {
        public TransactionQueue Queue { get; } = queue;

        public TransactionChain Chain => chain;

        public TimeSpan Until { get; init; }

        /// <summary>The transactions of the chain, head first.</summary>
        public List<ScheduledTransaction> Members { get; } = [head];

        /// <summary>The candidates that wrote nothing. They run again after the round, without waiting for the writers ahead of them.</summary>
        public List<ScheduledTransaction> Readers { get; } = [];

        public Queue<ScheduledTransaction> Candidates { get; } = new(queue.Skip(1).Take(MaxCandidates));

        /// <summary>Maps the former obstacle of each refused candidate to its new one. They differ if a range has moved.</summary>
        public Dictionary<byte[], byte[]> Obstacles => field ??= new(EncodedKeyComparer.Instance);
    }
}
