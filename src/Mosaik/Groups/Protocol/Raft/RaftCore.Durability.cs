using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

// Connects the Raft core to its storage (docs/protocol/groups.md#members-with-a-disk). The core performs no I/O: it issues a write request
// after each event loop iteration, the storage calls OnDurable, and only then does a member in Majority mode acknowledge the entries.
// In Available mode, nothing waits for the disk. This file also starts a member from its disk or from a backup.
internal sealed partial class RaftCore
{
    /// <summary>The last durable index, which is the highest index that this node may acknowledge.</summary>
    public LogIndex DurableIndex => _log.DurableIndex;

    /// <summary>In Majority mode, the last committed configuration entry and its index; null until the bootstrap entry is committed.</summary>
    public (LogIndex Index, ConfigEntry Entry)? CommittedConfigEntry => _log.Configs.FindLastCommitted(Committed.Index.Value);

    /// <summary>Whether every member of the last committed voter set is known to have a disk.</summary>
    private bool AreAllVotersDurable
    {
        get
        {
            if (_log.Configs.Committed is not { } voterSet)
                return false;
            foreach (var member in voterSet.Members)
            {
                if (!_staleCopyDetector.HasDisk(member))
                    return false;
            }

            return true;
        }
    }

    /// <summary>
    /// Starts a member that has a disk, and applies the committed entries. From now on, each <see cref="Flush"/> issues a write request.
    /// The state machine has already loaded the snapshot. <paramref name="log"/> holds the entries after the snapshot, and
    /// <paramref name="voterSet"/> is the configuration entry that was in effect at the snapshot (Majority mode only).
    /// After a takeover, the state machine may instead have applied the entries up to <paramref name="applied"/>.
    /// </summary>
    public void Start(
        in HardState state, ILogStore log, (LogIndex Index, ConfigEntry Entry)? voterSet, TimeSpan now, RaftEffects effects, LogCursor? applied = null)
    {
        BeginInput(now, effects);

        // Deconstruction makes the compiler reject a new field that is not restored here.
        var (term, vote, commitIndex, lineage, hasHadRustPeer, knownPeers, watermarks) = state;
        (_term, _votedFor) = (term, vote);

        // The lineage is the id that the log received when it was created.
        _bootstrapHistory.Restore(lineage, hasHadRustPeer);

        // Watermarks are the durable positions that peers have reported. They expose a peer that restarts from an old copy of its disk.
        _staleCopyDetector.Restore(watermarks);

        // In Available mode, a restarted member waits for the peers that it knew before it takes part in elections.
        _restartBarrier.Restore(knownPeers);
        _log.Restore(log, commitIndex, voterSet, applied);
        _partitionTieBreak.Restore(knownPeers);
        _verifier.Start();
        _electionTimer.Start(knowsVoterSet: _log.Configs.Current is not null);

        // A nonzero term means that this member has run before. It may then start an early election only if it is known to
        // have been alone, because no other member can have state in that case.
        if (!_term.IsZero)
            _earlyElection.OnStateRestored();
        if (!_term.IsZero && (_settings.IsMajorityMode || hasHadRustPeer || knownPeers.Count > 0))
            _earlyElection.Disable();
        EndInput();
    }

    /// <inheritdoc cref="RaftLog.CommitObserver"/>
    public void ObserveCommits(Action<ulong, ulong> observer) => _log.CommitObserver = observer;

    /// <summary>
    /// Fills an empty log from a backup, and commits <paramref name="soleVoterEntry"/> in <paramref name="term"/>, which makes this member the
    /// only voter. The entries follow <paramref name="appliedPosition"/>: the last entry that the state machine has loaded, or zero.
    /// </summary>
    public void StartRestored(
        LogCursor appliedPosition, IEnumerable<LogEntry> entries, ConfigEntry soleVoterEntry, Term term, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        Invariant.Always(_log.Last.Index.IsZero, "only an empty log is restored");
        BecomeFollower(term > _term ? term : _term);
        if (!appliedPosition.Index.IsZero)
            _log.InstallSnapshot(_settings.LocalId, appliedPosition, lineage: null, (appliedPosition.Index, soleVoterEntry), lastCommonEntry: null);
        AppendCommitted(entries.Append(new LogEntry(term, soleVoterEntry.Encode())));
        EndInput();
    }

    /// <summary>
    /// Keeps a restored group offline until a majority has copied the data, and starts an election. A group rejects writes while a removal
    /// has left it with less than a majority of its target size (docs/protocol/groups.md#reduced-rosters). A restored group has one voter
    /// but has seen no removal, so this method adds a placeholder voter and removes it again.
    /// </summary>
    public void RequireMajority(ConfigEntry soleVoterEntry, bool servesAlone, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        var placeholder = _settings.Member with { Incarnation = Incarnation.Random(_random) }; // an instance of this node that never existed
        var addEntry = soleVoterEntry with { Change = ConfigChangeKind.Add, Subject = placeholder, VoterSet = soleVoterEntry.VoterSet.With(placeholder) };
        var removeEntry = soleVoterEntry with { Change = ConfigChangeKind.Remove, Subject = placeholder };
        if (soleVoterEntry.VoterSet.TargetSize > 1 && !servesAlone) // a forced recovery has no majority to wait for
            AppendCommitted([new LogEntry(_term, addEntry.Encode()), new LogEntry(_term, removeEntry.Encode())]);
        _isIsolatedByConnectionLimit = false; // this flag would forbid the election
        BecomeCandidate();
        EndInput();
    }

    /// <summary>Called by the storage when the log, as of the last write request, is durable up to <paramref name="upTo"/>.</summary>
    public void OnDurable(LogIndex upTo, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);

        // A follower whose log is known to match the leader's can now send the response that LimitToDurable has deferred.
        if (_log.TryAdvanceDurableIndex(upTo) && _acceptedLeader is { IsLogVerified: true } leader)
            leader.RequeueDeferredResponse();
        EndInput();
    }

    // A changed watermark is written to the disk, so this runs only when a bond changes or the leadership ends, and not for each commit.
    private void RecordAcknowledgements()
    {
        if (_leadership is { } leadership)
            _staleCopyDetector.RecordAcknowledgements(leadership.ProgressTracker, _term);
    }

    private void AppendCommitted(IEnumerable<LogEntry> entries)
    {
        foreach (var entry in entries)
            Invariant.Always(_log.TryAppend(entry), "a restored voter set follows the previous one");
        _log.ApplyRestoredEntries();
    }

    private void IssueWriteRequest()
    {
        if (_log.PendingWrite is not { } writes)
            return;
        var state = new HardState(
            _term, _votedFor, KnownCommit.Index, _bootstrapHistory.Lineage, _bootstrapHistory.HasHadRustPeer,
            _restartBarrier.KnownPeers, _staleCopyDetector.Watermarks);

        // Tells the storage whether it may take a snapshot now, and at which position.
        var snapshotPoint = new SnapshotPoint(Committed, CommittedConfigEntry, IsConsistent: State == RaftState.Running, IsUnloaded);
        writes.Incoming = CatchUp?.Incoming;
        _step.Effects.Write = writes.Issue(state, _log.Last.Index, snapshotPoint);
    }

    /// <summary>
    /// Caps the index in a successful AppendEntries response (Vote.Granted) at the durable index, because the leader counts that index
    /// toward the quorum. The uncapped response is kept, and <see cref="OnDurable"/> queues it again.
    /// </summary>
    private LogIndex LimitToDurable(AcceptedLeader leader, AcceptedLeader.Response response)
    {
        var exceedsDurableIndex = response.Vote == Vote.Granted && response.Index > _log.DurableIndex.Value;
        leader.DeferredResponse = exceedsDurableIndex ? response : null;
        return exceedsDurableIndex ? _log.DurableIndex : new LogIndex(response.Index);
    }
}
