using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// What a member does with the leader's entries (docs/protocol/groups.md#following).
internal sealed partial class RaftCore
{
    private bool OnAppendEntries(BondView bond, in AppendEntries message)
    {
        if (message.Leader != bond.Peer || !RaftWire.IsSane(message.EndIndex) || !_log.IsWellFormed(message.Entries))
            return false;
        bond.HasLog |= !message.EndIndex.IsZero;
        if (message.Entries.Count == 0)
            bond.Part = message.Tail.Part;
        if (message.Tail.Successor is not null)
            _carried.OnLateHeartbeat(message.Term, bond, message.EndIndex);
        if (message.Term < _term)
        {
            _step.Send(bond, RaftFrames.AppendEntriesResponse(_term, _log.Last.Index, Vote.Denied, default));
            return true;
        }

        var isAccepted = message.Term == _term && _following?.Member == bond.Member;
        if ((isAccepted ? _following : TryAccept(bond, message)) is not { } leader)
            return true;
        leader.HeardAt = _step.Now;
        _timer.Restart();
        if (message.Entries.Count > 0)
            _pending.PutOffCommands(bond, 0, _step.Now + _settings.ForwardTimeout); // acknowledgements wait behind entries
        if (message.Tail.Round is { } round && round > leader.HighestRound)
            leader.HighestRound = round;
        if (State != RaftState.Running)
            return true;
        if (!Follow(leader, bond, message))
            return false;
        if (message.Tail.Successor is not null)
            _carried.Announce(_term, bond, message.EndIndex);
        if (message.Tail.Successor == _settings.Self)
            TakeOver();
        return true;
    }

    /// <summary>The sender, if it is the leader of this term from now on.</summary>
    private AcceptedLeader? TryAccept(BondView bond, in AppendEntries message)
    {
        if (Refuses(bond, message))
        {
            _step.Raise(new RaftEvent.RefusedLeader(bond.Peer, message.Term, EndOf(message), _log.Committed));
            BecomeFollower(message.Term);
            NoteShorterLog();
            CampaignNow();
            return null;
        }

        if (message.Term > _term)
            BecomeFollower(message.Term);
        if (Leader is not null)
        {
            _step.Raise(new RaftEvent.RivalLeader(bond.Peer, message.Term));
            if (_leading is not null || (MayCampaign && _timer.IsOpen))
                CampaignNow();

            // Whoever cannot end the rivalry stays with the leader it has, as long as it has it.
            return null;
        }

        if (_election is not null)
            BecomeFollower(_term);
        if (_log.Configs.Current?.Contains(bond.Member) == true)
            _timer.OnMemberLeads();
        _quorum.NoteLeader();
        _earlyElection.End();
        _step.Raise(new RaftEvent.LeaderElected(bond.Peer, _term));

        // The same leader may be missed and come back within its term.
        var isBehind = _lastFollowed is { } last && last.Term == _term && last.Member == bond.Member
            ? last.IsBehind
            : !_settings.IsMajority && message.EndIndex < _log.Committed.Index;
        return _following = _lastFollowed = new AcceptedLeader(bond.Member, _term) { IsBehind = isBehind };
    }

    // A leader that lacks committed entries of this node and is not ahead of it would take them back. So would that of a smaller part.
    private bool Refuses(BondView bond, in AppendEntries message)
    {
        if (_tieBreak.Compare(bond.Part, message.Tail.Lineage) is var part and not PartOrder.None)
            return part == PartOrder.Smaller && MayLead && !_quorum.NeverLeads;
        if (_settings.IsMajority || !MayLead || message.EndIndex >= _log.Committed.Index)
            return false;
        return !_quorum.NeverLeads && EndOf(message) < _log.Last;
    }

    private static LogCursor EndOf(in AppendEntries message)
    {
        var end = message.Previous;
        foreach (var entry in message.Entries)
            end = new LogCursor(entry.Term, end.Index.Next);
        return end;
    }

    private bool Follow(AcceptedLeader leader, BondView bond, in AppendEntries message)
    {
        if (IsSameUpTo(message, leader, bond))
        {
            leader.CatchUp = null;
            return Extend(leader, bond, message);
        }

        leader.IsVerified = false;
        if (_settings.IsMajority)
            leader.Tell(bond, _log.Committed.Index.Value, Vote.Denied);
        if (leader.CatchUp is { } running)
        {
            // The leader keeps entries for this member as long as it hears of the progress.
            if (!_settings.IsMajority && bond.IsExtended && message.Entries.Count > 0 && running.SnapshotBytes > 0)
                leader.Tell(bond, _log.Committed.Index.Value, Vote.Abstained);
            running.Buffer(message);
            return true;
        }

        if (!_sync.KeepsHistory && _log.Store.TermAt(message.Previous.Index) is not null && message.Previous.Index > _log.Committed.Index)
            TryTruncate(message.Previous.Index.Value, bond.Peer);
        if (!leader.IsLagging)
            _step.Raise(new RaftEvent.CatchUpStarted(bond.Peer, message.Previous, _log.Last));

        // Two logs that were founded apart can end alike: this member has granted its vote then, and is counted for what it lacks. The
        // request for a snapshot has to be committed without it.
        if (!_settings.IsMajority && !_sync.KeepsHistory)
            leader.Tell(bond, _log.Committed.Index.Value, Vote.Abstained);
        leader.CatchUp = _sync.CreateCatchUp(this, bond, message);
        leader.CatchUp.Advance(_step.Now);
        return true;
    }

    /// <summary>Whether everything before the message's entries is here.</summary>
    private bool IsSameUpTo(in AppendEntries message, AcceptedLeader leader, BondView bond)
    {
        // What is not kept cannot be taken back. The leader's state can be fetched instead, once it has an entry.
        if (leader.IsBehind && !_sync.KeepsHistory && !message.EndIndex.IsZero)
            return false;

        // Sent before the state was fetched that has it: every leader of a majority has what was committed, and this one's log has
        // been found equal in this term.
        var previous = message.Previous.Index.Value;
        var isBeforeState = (_settings.IsMajority || leader.IsVerified) && previous < _log.Store.Available.Start.Value;
        return previous == 0 || isBeforeState || _log.IsSame(message.Previous, bond, message.Tail.Lineage);
    }

    /// <summary>Takes in entries that follow what is verified; false when one of them may not be there.</summary>
    private bool Extend(AcceptedLeader leader, BondView bond, in AppendEntries message)
    {
        var previous = message.Previous.Index.Value;
        var wasEmpty = _log.Last.Index.IsZero;
        var settlesFounding = !_settings.IsMajority && previous == 0 && message.Entries.Count > 0;
        var index = previous;
        foreach (var entry in message.Entries)
        {
            index++;
            if (index <= _log.Store.Available.Start.Value || _log.Holds(index, entry, bond, message.Tail.Lineage))
                continue;
            if (index <= _log.Last.Index.Value && !TryTruncate(index, bond.Peer))
            {
                leader.IsVerified = false;
                return true;
            }

            if (!_log.TryAppend(entry))
                return false;
        }

        if (settlesFounding && !SettleFounding(bond, message.Tail.Lineage, message.Term, index, wasEmpty))
        {
            leader.IsVerified = false;
            return true;
        }

        // At once: the next entry may be long in coming. Only heartbeats say where the leader's log ends.
        if (leader.IsBehind && _sync.KeepsHistory && message.Entries.Count == 0 && message.LeaderCommit.Value <= index)
        {
            if (!TryTruncate(index + 1, bond.Peer))
                return true;
            leader.IsBehind = false;
        }

        var wasLagging = leader.IsLagging;
        Verified(leader, bond, index, message.LeaderCommit);
        if (wasLagging && !leader.IsLagging)
            _step.Raise(new RaftEvent.CatchUpCompleted(bond.Peer, _log.Last));
        return true;
    }

    /// <summary>The log up to an index is the leader's.</summary>
    private void Verified(AcceptedLeader leader, BondView bond, ulong index, LogIndex leaderCommit)
    {
        // The leader has committed more than it has sent so far. The catch-up continues with its next message.
        leader.IsLagging = bond.IsExtended && !_sync.KeepsHistory && Math.Max(index, _log.Committed.Index.Value) < leaderCommit.Value;
        if (leader.IsLagging)
        {
            leader.IsVerified = false;
            _log.CommitUpTo(index);
            return;
        }

        leader.IsVerified = true;
        _timer.OnCaughtUp();
        _timer.OnFound();
        _plainPace.Completed();
        _restartBarrier.OnVerified();
        leader.Tell(bond, index, _quorum.IsCounted ? Vote.Granted : Vote.Abstained);
        _log.CommitUpTo(Math.Min(leaderCommit.Value, index));
    }

    /// <summary>
    /// Whose founding the own entries of term 1 belong to, after entries from the first index on were taken over or found equal.
    /// </summary>
    private bool SettleFounding(BondView leader, UniqueId? lineage, Term term, ulong verified, bool wasEmpty)
    {
        if ((_log.Store.TermAt(LogIndex.One) != Term.One && !_history.IsMixed) || _history.AgreesWith(leader, lineage))
            return true;

        // What is left of another founding would pass for the leader's under its lineage.
        if (!wasEmpty && _log.Last.Index.Value > verified && !TryTruncate(verified + 1, leader.Peer))
            return false;
        _history.Adopt(leader, lineage, term);
        return true;
    }

    /// <summary>Removes own entries. False: the group cannot go on as before.</summary>
    private bool TryTruncate(ulong index, PeerId leader)
    {
        if (_log.TryTruncate(index, leader))
            return true;
        if (State != RaftState.Running)
            _following?.End();
        return false;
    }

    // What was promised to the leader at the end of the turn, or of its lead.
    private void FlushAnswer()
    {
        if (_following is not { Pending: { } answer } leader)
            return;
        leader.OnTold();
        var tail = new MessageTail(null, _settings.IsMajority ? leader.HighestRound : null)
        {
            SnapshotBytes = answer.To.IsExtended ? leader.CatchUp?.SnapshotBytes : null,
        };
        _step.Send(answer.To, RaftFrames.AppendEntriesResponse(_term, Vouch(leader, answer), answer.Vote, tail));
    }

    /// <summary>The bond with the leader is gone. It is followed until it is missed, or has another bond.</summary>
    private void LoseLeader(AcceptedLeader leader, BondView bond)
    {
        leader.HeardAt = TimeSpan.MinValue;
        leader.QuiescentAsVoter = null;
        leader.IsVerified = false;    // nothing reaches it: who waits to be online would call in vain until the next election
        if (leader.CatchUp is null)
            return;
        leader.CatchUp = null;
        if (bond.IsExtended)
            return;
        _timer.OnVainCatchUp();
        _timer.Restart();
    }

    // One that has stepped down without a word serves and pings on. A leader's heartbeats come between its answers, so
    // none of them is later than an answer may take.
    private void NoteSignOfLife(PeerId peer)
    {
        if (_following is { CatchUp: not null } leader && leader.Member.PeerId == peer
            && _step.Now < leader.HeardAt + _settings.ReplayFetchTimeout)
            _timer.Restart();
    }
}
