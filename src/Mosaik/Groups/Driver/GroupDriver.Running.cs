using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Lifecycle;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// The lifecycle of the group's event loop (RunAsync):
// 1. Start the local member: a Raft core together with its journal (the write-ahead log on disk).
// 2. Run steps (loop iterations) until the group stops or the member must restart.
// 3. Drain the journal, which persists the pending writes. For a restart, continue with 1.
//
// A member restarts, for example, when it must discard its log because the group was restored from a backup.
internal sealed partial class GroupDriver
{
    public GroupStatistics Statistics => _context.Statistics;

    /// <summary>The number of loop iterations so far, which the simulation compares with its recorded counts.</summary>
    public long StepCount { get; private set; }

    /// <summary>The size of the log in bytes, or 0 if the log is not in memory.</summary>
    public long LogBytes => (_components.Log as InMemoryLogStore)?.Size ?? 0;

    /// <summary>The member's disk statistics, or null if it has no directory.</summary>
    public DiskTotals? DiskTotals => Journal?.Totals;

    public IGroupQuota QuotaPort { get; }

    /// <summary>Counts the migrations on this node that keep the group sealed (read-only) while they copy its data.</summary>
    public SealHolders SealHolders { get; } = new();

    public RaftCoreComponents Components => _components;

    /// <summary>The group's continuous backup and restore, or null if the node has neither or the group is excluded.</summary>
    public IGroupBackup? BackupPort { get; }

    /// <summary>Whether the state machine is one of the library's data types, such as a map, rather than application code.</summary>
    public bool IsBuiltInMachine => _components.Machine.BuiltIn is not null;

    private IJournal? Journal => _localMember.Journal;

    /// <summary>Whether input processing is paused until pending disk writes complete. A failed disk (an outage) is not waited for.</summary>
    private bool IsWaitingForDisk => Journal is { Outage: null } journal && (_isAwaitingFsync || journal.IsBacklogged);

    /// <summary>Compacts the journal to free disk space. Skips a state machine whose size is unknown.</summary>
    public void ReclaimDisk() => _ = _loop.PostAsync(() =>
    {
        if (_components.Machine.StateBytes is not null)
            Journal?.RequestCompaction();
    }).AsTask(); // a stopped loop returns false

    private async Task RunAsync()
    {
        Exception? cause = null;
        try
        {
            if (_context.Migrator is not null)
                await _context.Migrator.StartAsync().ConfigureAwait(false);
            do
            {
                await _localMember.CloseAsync(cause: null).ConfigureAwait(false); // the previous member, if there is one
                _context.Loading.OnOpening();
                _needsFinalSnapshot = false;
                var (settings, openedJournal) = await _localMember.StartAsync(_components).ConfigureAwait(false);
                StartMember(settings, openedJournal);
                await RunStepsAsync().ConfigureAwait(false);
                while (Journal is { } journal && !TryDrain(journal))
                    await _localMember.WaitForDiskAsync(GetTimeUntil(journal.NextDeadline)).ConfigureAwait(false);
            }
            while (!_shutdown.ShouldStopLoop);
        }
        catch (DiskTimeoutException) when (_shutdown.IsLeaving)
        {
            // CloseAsync below logs that the disk is unresponsive.
        }
        catch (Exception error)
        {
            // After any exception, the group's state can no longer be trusted. This group stops, and the node's other groups continue.
            cause = error;
            GroupsLog.GroupFailed(_context.Logger, error, GroupId);
        }

        _context.Loading.End(isComplete: false);
        _retainedLogBudget.Release();
        Terminate(cause);
        await _localMember.CloseAsync(cause).ConfigureAwait(false);
        if (BackupPort is { } backup)
            await backup.DisposeAsync().ConfigureAwait(false);
        if (_context.Migrator is { } migrator)
            await migrator.DisposeAsync().ConfigureAwait(false);
    }

    private async Task RunStepsAsync()
    {
        while (!_shutdown.ShouldStopLoop)
        {
            // The previous step may have completed a call. To save a thread switch, the caller's continuation (the successor) waits to run
            // on this thread when the loop awaits. The loop is continuing instead, so send that continuation to the thread pool.
            ContinuationChain.QueueSuccessor();

            // This may be a network receive thread, which limits how long other work occupies it. Library code gets a longer limit.
            ContinuationChain.HasRunBuiltInStep = IsBuiltInMachine;

            // Effects are the core's output, such as messages to send. They are withheld (null) until the term and vote are on disk.
            var effects = Step();
            StepCount++;
            var hasWork = effects is null ? _loop.HasItems : FinishStep(effects);
            if (effects is not null && _localMember.MustRestart)
                return;

            // A backlog continues behind the scheduler's other work, which may have to send this step's heartbeats.
            if (_core.HasBacklog && !IsWaitingForDisk)
                await _context.Scheduler.Start(static () => Task.CompletedTask).ConfigureAwait(false);
            else if (!hasWork)
                await _loop.WaitAsync(GetTimeToNextDeadline()).ConfigureAwait(false);
        }
    }

    private void StartMember(RaftSettings settings, IOpenedJournal? openedJournal)
    {
        using var step = _loop.Enter();
        try
        {
            // Create the Raft core, and restore its state from the journal.
            _context.PrepareStateMachine?.Invoke();
            _context.PrepareStateMachine = null;
            var isOnMachine = _localMember.Takeover is not null;
            var history = isOnMachine && openedJournal is not null ? TakeoverCore.GetHistory(openedJournal, WallTime) : openedJournal?.History;
            var applied = isOnMachine && Gate?.PendingDiscard is null && !_core.IsUnloaded ? _core.Committed : LogCursor.Zero;
            var start = TakeoverCore.ChooseStart(applied, Gate?.Claim.History, openedJournal?.Log, history);
            if (Gate?.PendingDiscard is { } discard)
                DiscardState(discard);
            else if (start == TakeoverStart.Discard && Gate?.Claim is { } claim)
                DiscardState(new HistoryDiscard(_context.LocalId, claim.Id, claim.HasWrites, AwaitsData: false));
            _core = new RaftCore(settings, _components.Log, _components.Machine, _context.Random, _components.Sync);
            _core.Mesh.MayBeMember = _bonds.MayBeMember;
            _calls.Attach(_core, _effects.Current, keepsHistory: start == TakeoverStart.Continue);
            BackupPort?.Attach(_core);
            _retainedLogBudget.Enforce(_core);
            if (openedJournal is null)
                _core.Start(_context.Now, _effects.Current);
            else if (start == TakeoverStart.Continue)
                _core.Start(openedJournal.HardState, openedJournal.Log, openedJournal.VoterSet, _context.Now, _effects.Current, applied);
            else
                StartFromDisk(openedJournal);
            _context.Loading.End(isComplete: openedJournal is { IsNew: false });

            // Each bootstrap or restore starts an independent Raft log, called a history. Raft must not mix histories, so the gate hides
            // members with another history from the core.
            _localMember.Gate = settings.IsMajorityMode
                ? new HistoryGate(_core, settings.Member, _components.Log, _components.Machine, history) { IsInMachineDirectory = isOnMachine }
                : null;
            Gate?.SkipDiscardedNumbers(_context.Now, _effects.Current); // after a restore, avoids reusing log indexes and revisions
            Gate?.RefreshClaim(_context.Now, _effects.Current); // tells the other members which history this member has

            // A node does not participate until its own tickets (credentials) have been validated.
            if (_context.Options.Tickets.Count > 0)
                _core.SetAuthorized(isAuthorized: false, _context.Now, _effects.Current);
            UpdateQuota();
            if (isOnMachine)
                _bonds.ReconnectWithRole(settings.IsVoter ? GroupRole.Voter : GroupRole.Learner);
            _bonds.Start(); // the connections to the other members
            _localMember.UpdateSuspension(_bonds);
        }
        catch (IOException error) when (error is not EndOfStreamException && Journal is { } journal)
        {
            // Report I/O errors during log replay as storage errors. EndOfStreamException is excluded, because it comes from the state
            // machine's snapshot parser rather than from the disk.
            throw journal.ToStorageException(error);
        }
    }

    private void StartFromDisk(IOpenedJournal journal)
    {
        _context.Loading.OnOpened(journal.BytesToLoad);
        _components.Machine.BuiltIn?.SetReplaying(isReplaying: true);
        journal.RestoreStateMachine(_components.Sync?.SnapshotStore, _context.Loading.OnChunkRead);
        _core.Start(journal.HardState, journal.Log, journal.VoterSet, _context.Now, _effects.Current);
        _components.Machine.BuiltIn?.SetReplaying(isReplaying: false);
    }

    private void UpdateQuota() => QuotaPort.Update(
        _core, LogBytes, isCompactionEnabled: HasSnapshots,
        diskBytes: Journal?.StoredBytes ?? 0, isSavingSnapshot: Journal is { IsSavingSnapshot: true });

    private bool TryDrain(IJournal journal)
    {
        using var step = _loop.Enter();
        return journal.TryDrain();
    }
}
