using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Remembering;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// A member with a disk (docs/protocol/groups.md#members-with-a-disk).
internal sealed partial class RaftCore
{
    /// <summary>The last entry that this node answers for.</summary>
    public LogIndex Stored => _log.Stored;

    /// <summary>Majority: the roster entry that the committed state stands on, and where it is; null before the founding.</summary>
    public (LogIndex Index, RosterEntry Entry)? CommittedRosterEntry => _log.Rosters.LastCommitted(Committed.Index.Value);

    /// <inheritdoc cref="Remembered.IsMixed"/>
    public bool IsMixed => _founding.IsMixed;

    /// <inheritdoc cref="Reunion.Company"/>
    public IReadOnlyList<PeerId> Company => _reunion.Company;

    /// <inheritdoc cref="Witness.Marks"/>
    public IReadOnlyList<DiskMark> Marks => _witness.Marks;

    /// <summary>Whether every member of the last committed roster is known to have a disk.</summary>
    private bool IsDurable
    {
        get
        {
            if (_log.Rosters.Committed is not { } roster)
                return false;
            foreach (var member in roster.Members)
            {
                if (!_witness.HasDisk(member))
                    return false;
            }

            return true;
        }
    }

    /// <summary>
    /// Starts the group on this node with what it remembers: the log store is filled, and the machine has the state that the log begins
    /// behind. What is known to be committed is applied.
    /// </summary>
    public void Start(Remembered memory, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        (_term, _vote) = (memory.Term, memory.Vote);
        _founding.Restore(memory.Lineage, memory.IsMixed);
        _witness.Restore(memory.Marks);
        _reunion.Restore(memory.Company);
        _log.Restore(memory.Committed, memory.Roster);
        _timer.Start(knowsRoster: _log.Rosters.Current is not null);
        if (!_term.IsZero)
            _headStart.NoteHistory();
        if (!_term.IsZero && (_settings.IsMajority || memory.IsMixed || memory.Company.Count > 0))
            _headStart.End();   // it remembers others
        Leave();
    }

    /// <summary>The log as it is now is on the disk up to an index.</summary>
    public void OnStored(LogIndex upTo, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (_log.TryRaiseStored(upTo) && _following is { IsVerified: true } leader)
            leader.TellOwed();
        Leave();
    }

    /// <summary>What an answer may say: a leader counts on what is granted, so only what is on the disk.</summary>
    private LogIndex Vouch(AcceptedLeader leader, AcceptedLeader.Answer answer)
    {
        var isEarly = answer.Vote == Vote.Granted && answer.Index > _log.Stored.Value;
        leader.Owed = isEarly ? answer : null;
        return isEarly ? _log.Stored : new LogIndex(answer.Index);
    }
}
