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
    public TimeSpan PlacementDeadline => _leadership?.PlacementReview?.DueAt ?? TimeSpan.MaxValue;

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
        PlacementStep? next = null;
        if (_leadership is { PlacementReview: { } review } leadership)
        {
            if (isServing && State == RaftState.Running && leadership.SettledVoters is { } voterSet)
                next = review.Run(voterSet, Committed.Index.Value, estimateRoundTrip, mayMove);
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
        return next is not null;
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
