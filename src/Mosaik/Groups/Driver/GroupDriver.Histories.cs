using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Lifecycle;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// Handles split brain in a quorum-based group (docs/protocol/histories.md). Each bootstrap, restore or recovery from a lost quorum starts a
// new Raft log with its own id, called a history. Histories are never merged. The HistoryGate announces the local history to the peers
// (gate.Claim), and isolates this member from members with another history.
//
// This file drives the gate, and executes the operator's commands. Each command returns null on success, or the reason for a refusal.
// In such a reason, "it" is the group.
internal sealed partial class GroupDriver
{
    private HistoryGate? Gate => _localMember.Gate;

    private DateTimeOffset WallTime => _context.TimeProvider.GetUtcNow();

    /// <summary>Recovers from a lost quorum by making this member the only voter of a new history.</summary>
    public Task<string?> RecoverAsync() => RunOperatorCommandAsync(gate =>
    {
        var lastEntry = _core.LogPosition;
        var refusalReason = gate.Recover(_context.Random, WallTime, _context.Now, _effects.Current);
        if (refusalReason is null)
            HistoriesLog.Recovered(_context.Logger, GroupId, lastEntry);
        return refusalReason;
    });

    /// <summary>Resolves a conflict between histories in favor of the local history.</summary>
    public Task<string?> KeepHistoryAsync(IReadOnlyCollection<UniqueId> historiesToDiscard) =>
        RunOperatorCommandAsync(gate => gate.KeepLocalHistory(historiesToDiscard, _context.Random, WallTime, _context.Now, _effects.Current));

    /// <summary>Restores the group to a point in its backup. This node is the leader, or in a recovery the survivor.</summary>
    /// <remarks><paramref name="start"/> runs on the loop if the group can be restored now, and returns the pending result.</remarks>
    public async Task<string?> RollBackAsync(
        Func<HistoryGate, RaftCore, RaftEffects, Completion<string?>> start, UniqueId expectedHistory, ulong restoreId, bool isRecovery,
        CancellationToken cancellationToken)
    {
        Completion<string?>? result = null;
        var refusalReason = await RunOperatorCommandAsync(gate =>
        {
            if (gate.Claim.Id != expectedHistory || (isRecovery ? _core.CanReachQuorum || !_core.CanVote : _core.Role != RaftRole.Leader))
                return "its leader or its history has changed in the meantime; try again";
            if (!isRecovery && gate.Claim.History?.ActiveHold?.RestoreId != (restoreId == 0 ? null : restoreId))
                return "another restore has held or released it in the meantime; see 'mosaik status'";
            if (gate.Conflict is not null)
                return "its history conflicts with another one, which must be resolved first";

            // The rollback first discards this member's copy of the data, which the group tolerates only if no other voter has failed.
            if (!isRecovery && !_core.Voters.All(gate.IsConnected))
                return "not all of its voters are connected";
            result = start(gate, _core, _effects.Current);
            return null;
        }).ConfigureAwait(false);
        return result is null ? refusalReason : await result.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Stops serving calls until the restore releases the group.</summary>
    public Task<string?> HoldAsync(ulong restoreId, long targetTime) => RunOperatorCommandAsync(gate =>
    {
        if (gate.Claim.History is { } history && _core.Role == RaftRole.Leader)
            gate.UpdateHold(history.WithHold(new HistoryHold(HoldState.Original, restoreId, targetTime)), _context.Now, _effects.Current);
        return gate.Claim.History?.ActiveHold?.RestoreId == restoreId ? null : "its leader has changed, or another restore holds it; try again";
    });

    public Task<string?> ReleaseAsync(ulong restoreId) => RunOperatorCommandAsync(gate =>
    {
        if (gate.Claim.History is { } history)
            gate.UpdateHold(history.WithoutHold(restoreId), _context.Now, _effects.Current);
        return null;
    });

    private async Task<string?> RunOperatorCommandAsync(Func<HistoryGate, string?> command)
    {
        var refusalReason = "it has no quorum setting, or is stopping or suspended on this node"; // returned if the command does not run
        await _loop.RunAsync(() =>
        {
            // A suspended member is not connected to the other members, so it cannot determine whether a quorum exists.
            if (Gate is not { } gate || _localMember.Phase is not (MemberPhase.Joining or MemberPhase.Serving))
                return;
            if (_core.Status.IsAuthorized) // authorized: this node's own credentials are valid
                refusalReason = command(gate);
        }).ConfigureAwait(false);
        return refusalReason;
    }

    /// <summary>Updates the history's id and timestamps in each event loop iteration (step).</summary>
    private void UpdateHistory()
    {
        CheckStage(Stage.History);
        if (Gate is not { } gate)
            return;
        gate.EndStep(_context.Now, _effects.Current);
        if (gate.NeedsId) // this node leads a history that has no id yet
            gate.AssignId(_localMember.Converted, _context.Random, WallTime, _context.Now, _effects.Current);
        if (gate.Claim is { HasWrites: true, History.AwaitsFirstWrite: true } && Journal is not null)
            _context.DirectoryLock?.OnFirstWrite();
        if (gate.NeedsWallTime) // the group has just had its first write, or gained a quorum
            gate.RecordWallTime(WallTime, _context.Now, _effects.Current);
        UpdateReplacement(gate);
        Journal?.History = gate.Claim.History;
        BackupPort?.EndStep(_core, gate);
    }

    // A leader without a backup lifts the hold, because removing the setting is one way to keep a replaced cluster.
    private void UpdateReplacement(HistoryGate gate)
    {
        if (_core.Role != RaftRole.Leader || gate.Claim.History is not { } history || (BackupPort is null ? false : BackupPort.CheckReplaced(_core, history)) is not { } isReplaced)
            return;
        var updated = isReplaced ? history.WithHold(new HistoryHold(HoldState.Replaced, RestoreId: 0, TargetTime: 0)) : history.WithoutHold(restoreId: 0);
        if (!ReferenceEquals(updated, history))
            gate.UpdateHold(updated, _context.Now, _effects.Current);
    }

    /// <summary>
    /// Resets the state machine after the local history has been replaced by another history. The reset is deferred until the member
    /// restarts, because closing the previous journal may require a snapshot of the old state.
    /// </summary>
    /// <exception cref="GroupDivergedException">The state machine cannot be reset, so the process has to restart.</exception>
    private void DiscardState(HistoryDiscard discard)
    {
        if (!_components.Machine.TryReset())
            throw new GroupDivergedException(GroupId, LogCursor.Zero);
        if (discard.HasWrites) // report that all committed entries were rolled back
            _effects.Current.Divergences.Add(new RaftDivergence(_core.Committed, LogCursor.Zero, discard.Peer, [], IsRebuilt: true));
    }
}
