using System.Diagnostics;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// One iteration of the group's event loop. Each stage has a method, which asserts that it runs directly after the previous stage.
internal sealed partial class GroupDriver
{
    private Stage _nextStage;

    /// <summary>The stages of a step, in the order in which they must run.</summary>
    private enum Stage
    {
        Inputs,

        /// <summary>Follows the inputs, so that their commands share one batch.</summary>
        Append,

        /// <summary>Precedes the disk writes, so that a history's id reaches the disk before its entries.</summary>
        History,

        /// <summary>Follows the stages that change the log, the term or the vote. Only this stage can delay the effects.</summary>
        Persist,

        /// <summary>Precedes the effects, because a suspended or retired member must not send the step's messages.</summary>
        Suspend,

        Effects,
    }

    /// <summary>Runs one step and returns its effects, or null if they must wait until the term and the vote have been persisted.</summary>
    private RaftEffects? Step()
    {
        using var step = _loop.Enter();
        _context.StepBudget.BeginStep();
        PassInputsToCore();
        AppendCommands();
        UpdateHistory();
        StartDiskWrites();
        SuspendOrRetireIfNeeded();
        return TakeEffects();
    }

    [Conditional("CHECKED")]
    private void CheckStage(Stage stage)
    {
        Invariant.Holds(stage == _nextStage, "the stages of a step run in the order of GroupDriver.Stage");
        _nextStage = stage == Stage.Effects ? Stage.Inputs : stage + 1;
    }

    private void PassInputsToCore()
    {
        CheckStage(Stage.Inputs);

        // The core's timeouts are extended while many groups overload the node, or while votes are slow to persist.
        _core.SetTimeoutExtension(_context.TimeoutExtension + (Journal?.VoteBackoff.Extension ?? TimeSpan.Zero));
        PollSharedHeartbeats();
        if (Journal?.Advance() is { } durableState)
            _core.OnDurable(durableState, _context.Now, _effects.Current);
        _localMember.UpdateSuspension(_bonds);
        _loop.RunItems(); // the work that other threads have posted
        ProcessCatalogChanges();
        if (IsWaitingForDisk)
            _bonds.Advance(); // only maintain the connections; messages and calls stay queued until the disk has caught up
        else
            ProcessInputs();
        _lagMonitor.Advance(_core, _bonds, _effects.Current, IsWaitingForDisk);
        _context.Loading.FollowTransfer((long)(_core.CatchUp?.SnapshotBytes ?? 0), _core.IsOnline);
    }

    /// <summary>Lets the core append and replicate the new commands as one batch.</summary>
    private void AppendCommands()
    {
        CheckStage(Stage.Append);
        var previousLastIndex = _core.LogPosition.Index;
        _core.Mesh.WantsAllBonds = !IsBuiltInMachine || Volatile.Read(ref _repairCount) > 0; // applications use Group.Bonds as a member list
        _core.Flush(_context.Now, _effects.Current, hasMoreCommands: CallQueue.HasPendingCommand);
        _hasBacklog = _core.HasBacklog;
        _bonds.ApplyMesh(_core.Mesh);
        if (_core.Role == RaftRole.Leader && _core.LogPosition.Index > previousLastIndex)
            _calls.OnBatchAppended(_core.LogPosition.Index);
    }

    private void StartDiskWrites()
    {
        CheckStage(Stage.Persist);
        _retainedLogBudget.Enforce(_core);
        Journal?.RecordVoters(_core.VoterRecords);
        Journal?.HasBackup = BackupPort is { HasHistory: true };
        Journal?.Persist(_effects.Current.Write, AllowsEarlySnapshots);
        if (Journal?.TakeBackupCheck() is { } check)
            BackupPort?.StartCheck(check);
        UpdateFinalSnapshot();
        UpdateQuota();
    }

    /// <summary>
    /// Disconnects (suspends) the member after a configuration conflict or a disk problem. If the member must restart, fails the pending calls
    /// of its Raft core (retires it).
    /// </summary>
    private void SuspendOrRetireIfNeeded()
    {
        CheckStage(Stage.Suspend);
        _localMember.HandleHistoryChanges();
        _localMember.UpdateSuspension(_bonds);
        if (_localMember.MustRestart)
            _core.Retire(_context.Now, _effects.Current);
    }

    private RaftEffects? TakeEffects()
    {
        CheckStage(Stage.Effects);
        _isAwaitingFsync = Journal is { MustSync: true };
        Journal?.VoteBackoff.Update(_isAwaitingFsync, hasCommittedInTerm: _core.Committed.Term == _core.Term, _context.Now);
        if (_isAwaitingFsync)
            return null;

        // Attach the status to publish. It shows the node as suspended if the group needs a later release (feature level).
        var status = _localMember.AnnounceAndGetStatus(_core);
        return _effects.Complete(_bonds.WithFeatureLevelSuspension(status));
    }
}
