using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The transactions of all nodes that the log has rejected repeatedly. The leader sees each commit first and would always win, so writes with
/// fewer conflicts pause before they change a row that a starving transaction has read.
/// </summary>
internal sealed class StarvingTransactions(bool isDatabase)
{
    private const int MaxCount = 16;

    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(1), MaxPause = TimeSpan.FromSeconds(1);

    private readonly List<Entry> _entries = [];

    // The inserts of all nodes share a sequence's row, so a database gives followers their turn sooner.
    private int Threshold => isDatabase ? 2 : 3;

    // A follower's retry needs two of the leader's round trips, so a pause of only two round trips often expires too early.
    private int ExtraRoundTrips => isDatabase ? 1 : 0;

    /// <summary>Gives a starving transaction priority for one round trip per conflict.</summary>
    public void OnRejected(ulong session, EncodedProposal proposal, EncodedCondition failedRead, TimeSpan roundTrip, TimeSpan now)
    {
        var conflicts = proposal.PriorConflictCount;
        if (conflicts < Threshold)
            return;
        var pause = Math.Min(Math.Clamp(roundTrip.Ticks, MinPause.Ticks, MaxPause.Ticks) * (conflicts + ExtraRoundTrips), MaxPause.Ticks);
        if (_entries.Count == MaxCount)
            _entries.RemoveAt(0);
        _entries.Add(new(session, new ProtectedReads(proposal, failedRead, isDatabase), conflicts, new Pause(now + new TimeSpan(pause))));
    }

    /// <summary>Collects the pauses for a retry that was applied or refused. Transactions have no ids, so a session and a key identify one.</summary>
    public void CollectPauses(ulong session, EncodedProposal retry, List<Pause> pauses)
    {
        foreach (var entry in _entries)
        {
            if (entry.Session == session && entry.Conflicts < retry.PriorConflictCount && HasRead(retry, entry.Reads.FailedRead))
                pauses.Add(entry.Pause);
        }
    }

    /// <summary>Returns the first write that would invalidate a transaction with more conflicts than <paramref name="priority"/>, or null.</summary>
    public (byte[] Key, Pause Pause)? FindPause(TableState state, Proposal proposal, uint priority, TimeSpan now)
    {
        foreach (var write in _entries.Count == 0 ? [] : proposal.Writes)
        {
            for (var i = _entries.Count - 1; i >= 0; i--)
            {
                var entry = _entries[i];
                if (entry.Pause.IsFinished || entry.Pause.Until <= now)
                    _entries.RemoveAt(i);
                else if (entry.Conflicts > priority && entry.Reads.AreInvalidatedBy(write, state))
                    return (write.SortKey, entry.Pause);
            }
        }

        return null;
    }

    private static bool HasRead(EncodedProposal proposal, ReadCondition condition)
    {
        for (var reader = new PostcardReader(proposal.Conditions); !reader.IsAtEnd;)
        {
            if (new EncodedCondition(ref reader).From.SequenceEqual(condition.From))
                return true;
        }

        return false;
    }

    private sealed record Entry(ulong Session, ProtectedReads Reads, uint Conflicts, Pause Pause);
}
