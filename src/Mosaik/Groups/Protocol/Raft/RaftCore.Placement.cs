using Mosaik.Groups.Protocol.Raft.Placing;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Moves votes and leadership toward the desired placement (docs/protocol/groups.md#placement). A swap is an ordinary replacement of a voter,
// and a transfer is an ordinary leadership transfer, so a wrong measurement cannot affect safety.
internal sealed partial class RaftCore
{
    // Writes wait during a transfer, so a successor that does not take over must not block them for longer than this.
    private static readonly TimeSpan PlacementTransferTimeout = TimeSpan.FromSeconds(1);

    /// <summary>When the driver must call <see cref="ReviewPlacement"/>. <see cref="NextDeadline"/> does not include this time.</summary>
    public TimeSpan PlacementDeadline =>
        TimeMath.Min(_leadership?.PlacementReview?.DueAt ?? TimeSpan.MaxValue, State == RaftState.Running ? _cutLinks.DueAt : TimeSpan.MaxValue);

    private bool LacksLeader => _settings.IsMajorityMode && CurrentLeader is null;

    /// <summary>Reports whether this member's disk has no room for writes, while a quorum of other voters has.</summary>
    public void SetDiskFull(bool isFull) => _latencySurvey.IsDiskFull = isFull;

    /// <summary>Compares the placement with the desired one. Returns whether a move has started.</summary>
    /// <param name="isServing">False while the member is suspended, or is part of a restore.</param>
    /// <param name="mayMove">False if the node has just moved too many other groups.</param>
    /// <param name="estimateRoundTrip">The transport's estimate of the round-trip time to a peer.</param>
    /// <param name="now">The current time.</param>
    /// <param name="effects">The effects of the current step.</param>
    public bool ReviewPlacement(bool isServing, bool mayMove, Func<PeerId, TimeSpan?> estimateRoundTrip, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        _cutLinks.AskForLeader(mayAsk: isServing && LacksLeader && !IsAwaitingBootstrapTurn, hasLog: !_log.Last.Index.IsZero, isLearner: !CanVote);
        var hasMoved = isServing && mayMove && TryBypassCutLink();
        PlacementStep? next = null;
        if (_leadership is { PlacementReview: { } review } leadership && now >= review.DueAt)
        {
            if (isServing && State == RaftState.Running && leadership.SettledVoters is { } voterSet)
                next = review.Run(voterSet, KnownCommit.Index.Value, leadership.AppendedBytes, estimateRoundTrip, mayMove);
            else
                review.Postpone();
            if (next is not null)
                leadership.Quiescence.End();

            // A swap that has not started by the next review is outdated.
            if (_log.Configs.Current?.Count <= _settings.GetTargetSize(_log.Configs.Current))
                leadership.ProgressTracker.PlannedSwap = next as PlacementStep.Swap;
        }

        if (next is PlacementStep.Transfer { Successor: var successor })
        {
            // Compaction may free the disk briefly, and leadership must not return each time.
            if (_latencySurvey.IsDiskFull)
            {
                _latencySurvey.OnSteppingDown();
            }
            else
            {
                _latencySurvey.OnTransferringWhileSlow();
                _step.RaiseEvent(new RaftEvent.LeaderIsSlow(_latencySurvey.CreateReport().WriteLatency, successor.PeerId));
            }

            BeginTransfer(successor.PeerId, _step.Now + PlacementTransferTimeout);
        }

        EndInput();
        return hasMoved || next is not null;
    }

    // This does not wait for a settled voter set, because the member that the leader lacks may be the one that would complete it.
    private bool TryBypassCutLink()
    {
        if (_leadership is not { IsTransferring: false } leadership || _cutLinks.FindSuccessor(leadership.ProgressTracker) is not { } successor)
            return false;
        _latencySurvey.HoldWith(successor);
        return BeginTransfer(successor.Peer, _step.Now + PlacementTransferTimeout);
    }

    // A member that hears both its leader and a member without a leader tells each about the other. Only a voter can offer to take over,
    // and not for a learner, which may be a distant reader or a tool that must not restart the leader-only services. A learner follows the
    // leader through the witness instead.
    private bool OnLatencyProbe(BondView bond, ReadOnlySpan<byte> message)
    {
        if (!_settings.IsMajorityMode || message is not [_, var flags, ..] || (flags & LatencySurvey.LeaderlessFlag) == 0)
            return _latencySurvey.TryReceiveProbe(bond, message);
        if (!HasLeaderContact || LeaderBond is not { } leader || leader == bond)
            return true;
        var report = _latencySurvey.CreateReport();
        _step.Send(bond, (report with { Witness = (leader.Peer, _bonds.Count) }).Encode());
        if (bond.IsVoterOrStandby && IsCommittedVoter && IsInSync && MayCampaign && !_quorum.QuorumStatus.LacksQuorum)
            _step.Send(leader, (report with { Witness = (bond.Peer, _bonds.Count) }).Encode());
        if ((flags & LatencySurvey.RelayFlag) != 0)
            OfferToRelay(bond);
        return true;
    }

    private bool OnLatencyReport(BondView bond, ReadOnlySpan<byte> message)
    {
        if (!_settings.IsMajorityMode || LatencyReport.Read(message[1..]) is not { } report)
            return false;
        if (report.Witness is not { } witness)
            bond.Latency.OnReport(report, _step.Now);
        else if (_settings.IsMajorityMode && LeaderBond is null)
            _cutLinks.OnReport(bond, report, witness.Peer, Committed.Index.Value);
        return true;
    }

    // A leader that has appended its own removal names its successor as soon as that entry is committed.
    private void TransferAfterOwnRemoval()
    {
        if (_leadership is not { ProgressTracker: { PlannedSwap.Successor: { } successor, IncludesLeader: false } progress } leadership)
            return;
        progress.PlannedSwap = progress.PlannedSwap with { Successor = null };
        if (!leadership.IsTransferring)
            BeginTransfer(successor.PeerId, _step.Now + PlacementTransferTimeout);
    }
}
