using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// Executes the operator's commands that compare and repair the members' states. In the reason for a refusal, "it" is the group.
internal sealed partial class GroupDriver
{
    /// <summary>The answer of a member that has saved its own state, but still has older files. The CLI compares it, so the text must not change.</summary>
    public const string OldFilesRemainReason = "its old files could not be deleted; see the log of this node";

    private const string StoppedReason = "it has stopped or restarted on this node";

    private static readonly TimeSpan OperatorPollInterval = TimeSpan.FromMilliseconds(20), RepairStallTimeout = TimeSpan.FromMinutes(1);

    private int _repairCount; // the running repairs, during which this member wants all bonds

    /// <summary>The parts of the member whose states the simulation compares. They may be used only on the loop or between its steps.</summary>
    public (RaftCore Core, IRaftMachine Machine, ISnapshotStore? Snapshots) Member => (_core, _components.Machine, _components.Sync?.SnapshotStore);

    /// <summary>Whether a member can copy another member's state, instead of replaying the log.</summary>
    public bool HasSnapshots => _components.Sync is { RetainsFullLog: false };

    /// <summary>Compares the members' states now. Returns null if this node is not the leader until the end.</summary>
    public async Task<StateVerdict?> VerifyAsync()
    {
        StateVerdict? previous = null, verdict = null;
        await _loop.RunAsync(() =>
        {
            previous = _core.Status.Verdict;
            _core.RequestVerification();
        }).ConfigureAwait(false);
        await PollAsync(() =>
        {
            verdict = _core.Role == RaftRole.Leader && _core.IsInSync ? _core.Status.Verdict : null;
            return !_core.IsVerificationPending || !_core.IsInSync;
        }).ConfigureAwait(false);
        return ReferenceEquals(verdict, previous) ? null : verdict;
    }

    /// <summary>Replaces this member's state with a member's state, also on disk. Returns null on success, or the reason for a failure.</summary>
    /// <remarks>A member that is its own source only saves its state, so that a restart does not apply the commands again.</remarks>
    public async Task<string?> RepairAsync(PeerId source)
    {
        Interlocked.Increment(ref _repairCount);
        try
        {
            return await ReplaceStateAsync(source).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _repairCount);
            _loop.Wake();
        }
    }

    private async Task<string?> ReplaceStateAsync(PeerId source)
    {
        if (source == _context.LocalId && !HasSnapshots)
            return "it has no snapshots, so it needs its whole log; correct a state machine by restarting the node, which replays the log";
        if (source == _context.LocalId)
            return Status.Current is { IsOnline: true, Committed.IsZero: false } ? await SaveStateAsync().ConfigureAwait(false) : "this node has not caught up; try again";
        if (Status.Current.Core.IsLeader && !await StepDownAsync().ConfigureAwait(false))
            return "this node is its leader, and no other member has taken over";

        // A member without a vote may have to dial the source. A former leader needs a moment to follow the new one.
        await PollAsync(() => !Bonds.HasMember(source) || Bonds.Contains(source)).ConfigureAwait(false);
        var giveUpAt = _context.Now + StepDownTimeout;
        await PollAsync(() => _core.IsInSync || _context.Now >= giveUpAt).ConfigureAwait(false);
        var (failure, repairedCore) = ((string?)StoppedReason, _core);
        await _loop.RunAsync(() =>
        {
            (failure, repairedCore) = (_core.StartRepair(source, _context.Now, _effects.Current), _core);
            if (failure is null)
                _components.Machine.BuiltIn?.OnRepairStarting();
        }).ConfigureAwait(false);
        failure ??= await AwaitSnapshotAsync(repairedCore).ConfigureAwait(false);
        if (failure is not null)
            return failure;
        GroupsLog.StateRepaired(_context.Logger, GroupId, source);
        return await SaveStateAsync().ConfigureAwait(false) is { } reason and not OldFilesRemainReason ? reason : null;
    }

    // The disk still has an old state, or commands that may lead to another state when they are applied again.
    private async Task<string?> SaveStateAsync()
    {
        await _loop.RunAsync(() => Journal?.RequestSnapshot()).ConfigureAwait(false);
        var outcome = SnapshotOutcome.Pending;
        await PollAsync(() =>
        {
            outcome = Journal?.RequestedSnapshot ?? SnapshotOutcome.Saved;
            return outcome != SnapshotOutcome.Pending || Journal?.Outage is not null;
        }).ConfigureAwait(false);
        return outcome switch
        {
            SnapshotOutcome.Saved => null,
            SnapshotOutcome.SavedBesideOldFiles => OldFilesRemainReason,
            _ => "the state could not be saved, so a restart would undo a repair; see the log of this node",
        };
    }

    private async Task<string?> AwaitSnapshotAsync(RaftCore core)
    {
        var (receivedBytes, progressAt, failure) = (default(ulong?), _context.Now, (string?)StoppedReason);
        var stallTimeout = RepairStallTimeout + ((_components.Sync?.SnapshotStore as TransferStore)?.FetchTimeout ?? TimeSpan.Zero);
        await PollAsync(() =>
        {
            if (core.CatchUp?.SnapshotBytes is { } bytes && bytes > receivedBytes.GetValueOrDefault())
                (receivedBytes, progressAt) = (bytes, _context.Now);
            if (core != _core)
                return true;
            failure = core.RepairSource is not { } source ? null
                : core.Role == RaftRole.Leader ? "this node has become its leader; try again"
                : !_bonds.TryGet(source, out _) ? "the source has disconnected"
                : _context.Now - progressAt > stallTimeout ? "the transfer has stalled"
                : null;
            if (failure is not null)
                core.CancelRepair();
            return core.RepairSource is null;
        }).ConfigureAwait(false);
        return core.RepairSource is null ? failure : StoppedReason;
    }

    /// <summary>Evaluates a condition on the loop until it is true or the loop has stopped.</summary>
    private async Task PollAsync(Func<bool> isDone)
    {
        var timer = new Signal(_context.Scheduler, _context.TimeProvider);
        while (!await _loop.InvokeAsync(isDone).ConfigureAwait(false) && !_loop.IsStopped)
            await timer.WaitAsync(OperatorPollInterval).ConfigureAwait(false);
    }
}
