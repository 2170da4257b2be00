using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Sends entries to the members without a vote when the entries commit, which saves the separate commit notice
/// (docs/protocol/groups.md#replication-to-non-voters). No quorum waits for these <i>fed</i> members, so the leader's broadcasts skip them.
/// </summary>
/// <remarks>
/// A fed member's <see cref="BondView.FedIndex"/> is never below the commit index, so compaction cannot remove an entry before it is sent.
/// The messages are ordinary AppendEntries.
/// </remarks>
internal sealed class CommitFeed
{
    private readonly RaftSettings _settings;
    private readonly StepContext _step;
    private readonly BondTable _bonds;
    private readonly RaftLog _log;
    private readonly Replicator _replicator;
    private readonly Term _term;
    private readonly List<BondView> _members = [];
    private readonly List<BondView> _recipients = []; // the fed members that the current message is due to
    private readonly List<BondView> _batchRecipients = []; // the recipients that can share its frames
    private readonly List<LogEntry> _batch = [];
    private TimeSpan _nextHeartbeatAt;

    public CommitFeed(RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, Replicator replicator, Term term)
    {
        (_settings, _step, _bonds, _log, _replicator, _term) = (settings, step, bonds, log, replicator, term);
        foreach (var bond in bonds)
            (bond.FedIndex, bond.IsResting) = (null, false);
    }

    public bool HasMembers => _members.Count > 0;

    /// <summary>The fed members have their own heartbeat, because broadcasts do not reach them.</summary>
    public TimeSpan NextHeartbeatAt => HasMembers ? _nextHeartbeatAt : TimeSpan.MaxValue;

    /// <summary>Starts to feed the members outside <paramref name="voters"/>. They must have been sent the whole log and the commit index.</summary>
    public void AddNonVoters(VoterSet voters)
    {
        if (_bonds.Count - _members.Count < voters.Count)
            return; // the other bonds are those of the voters, which are all present
        foreach (var bond in _bonds)
        {
            if (bond.FedIndex is not null || !bond.SupportsExtensions || voters.Contains(bond.Member))
                continue;
            if (!HasMembers)
                _nextHeartbeatAt = _replicator.NextHeartbeatAt;
            (bond.FedIndex, bond.IsInFastestQuorum) = (_log.Last.Index, false);
            _members.Add(bond);
        }
    }

    /// <summary>Sends the rest of the log to all fed members, which then receive the broadcasts again.</summary>
    public void Stop()
    {
        foreach (var bond in _members)
        {
            if (bond.IsResting || bond.FedIndex < _log.Last.Index)
                _recipients.Add(bond);
            bond.IsResting = false;
        }

        Send(_log.Last.Index, _log.KnownCommit.Index);
        foreach (var bond in _members)
            bond.FedIndex = null;
        _members.Clear();
    }

    public void OnBondDown(BondView bond)
    {
        _members.Remove(bond);
        bond.FedIndex = null; // its queued calls are still appended
    }

    /// <summary>Sends the entries up to a new commit index. Call this method before the log commits them.</summary>
    public void OnCommitting(LogIndex commit)
    {
        if (HasMembers && commit > _log.KnownCommit.Index)
            SendToAll(commit, isResponseOptional: true);
    }

    /// <summary>Sends a member the entries of its own call immediately, so that their transfer overlaps with the voters' acknowledgements.</summary>
    public void OnCallAppended(BondView caller)
    {
        if (caller.FedIndex is not { } fedIndex || fedIndex == _log.Last.Index)
            return;
        _recipients.Add(caller);
        Send(_log.Last.Index, _log.KnownCommit.Index, isResponseOptional: true);
    }

    public void SendHeartbeatIfDue()
    {
        if (_step.Now >= NextHeartbeatAt)
            SendToAll(_log.KnownCommit.Index, isResponseOptional: false);
    }

    /// <summary>Lets the fed members rest. They continue to rest after the leader has woken, until they send Wake themselves.</summary>
    public void BeginQuiescence()
    {
        foreach (var bond in _members)
        {
            if (!bond.IsResting)
                _recipients.Add(bond);
            bond.IsResting = true;
        }

        Send(_log.KnownCommit.Index, _log.KnownCommit.Index);
    }

    public void EndQuiescence() => _nextHeartbeatAt = _replicator.NextHeartbeatAt;

    /// <summary>Resumes the heartbeats of a resting member.</summary>
    public void Wake(BondView bond)
    {
        if (!bond.IsResting)
            return;
        (bond.IsResting, bond.ReportedIndex) = (false, null);
        _recipients.Add(bond);
        Send(_log.KnownCommit.Index, _log.KnownCommit.Index);
    }

    /// <summary>Wakes the resting members, which would otherwise treat the pulses of a former leader as heartbeats.</summary>
    public void OnSteppingDown()
    {
        foreach (var bond in _members)
            Wake(bond);
    }

    private void SendToAll(LogIndex commit, bool isResponseOptional)
    {
        _recipients.AddRange(_members);
        Send(commit, commit, isResponseOptional);
        _nextHeartbeatAt = _step.Now + _replicator.HeartbeatInterval;
    }

    // Sends each recipient the entries up to an index, or a heartbeat if it lacks none. Recipients in the same state share the frames.
    private void Send(LogIndex end, LogIndex commit, bool isResponseOptional = false)
    {
        while (_recipients.Count > 0)
        {
            var (start, isResting) = (_recipients[0].FedIndex.GetValueOrDefault(), _recipients[0].IsResting);
            var remainingCount = 0;
            for (var i = 0; i < _recipients.Count; i++)
            {
                if (_recipients[i].FedIndex == start && _recipients[i].IsResting == isResting)
                    _batchRecipients.Add(_recipients[i]);
                else
                    _recipients[remainingCount++] = _recipients[i];
            }

            _recipients.RemoveRange(remainingCount, _recipients.Count - remainingCount);
            var tail = new MessageTail(_log.LineageToSend, _replicator.Round) { BeginsQuiescence = isResting, IsResponseOptional = isResponseOptional };
            do
                start = SendBatch(start, end, commit, tail);
            while (start < end);
            _batchRecipients.Clear();
        }
    }

    // Returns the index at which the message ends.
    private LogIndex SendBatch(LogIndex previous, LogIndex end, LogIndex commit, in MessageTail tail)
    {
        Invariant.Always(previous >= _log.KnownCommit.Index, "a fed member has been sent all committed entries");
        var maxBytes = Math.Min(_settings.MaxBatchBytes, _settings.MaxEntryBytesPerMessage);
        var last = previous;
        long bytes = 0;
        while (last < end && _batch.Count < _settings.MaxBatchCommands)
        {
            Invariant.Always(_log.Store.TryGet(last.Next, out var entry), "the log has all uncommitted entries");
            if (_batch.Count > 0 && bytes + entry.Bytes.Length + ((_batch.Count + 1L) * Replicator.EntryOverhead) > maxBytes)
                break;
            _batch.Add(entry);
            (last, bytes) = (last.Next, bytes + entry.Bytes.Length);
        }

        // Only the last message has the new commit index. Otherwise the member could publish a part of a call, or consider itself lagging.
        var cursor = new LogCursor(_log.Store.TermAt(previous) ?? Term.Zero, previous);
        var frame = RaftFrames.EncodeAppendEntries(
            _term, _settings.LocalId, cursor, CollectionsMarshal.AsSpan(_batch), bytes, last < end ? _log.KnownCommit.Index : commit, tail);
        foreach (var bond in _batchRecipients)
        {
            bond.FedIndex = last;
            _step.SendShared(bond, frame, _batch.Count > 0 ? FrameKind.Entries : FrameKind.Heartbeat);
        }

        frame.Release();
        _batch.Clear();
        return last;
    }
}
