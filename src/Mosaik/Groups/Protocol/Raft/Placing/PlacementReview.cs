using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>
/// Decides when the leader of one term measures latencies, and when a step of the <see cref="Placement"/> has been due for long enough
/// (docs/protocol/groups.md#when-the-leader-moves). A group that is near and well placed sends nothing.
/// </summary>
internal sealed class PlacementReview(RaftSettings settings, StepContext step, BondTable bonds, ProgressTracker progress, LatencySurvey survey)
{
    // A follower reports the round trips that it measured after the previous probe, so a survey needs two rounds.
    private const int MinRounds = 2;

    // From this rate on, the leader's probes may be waiting behind its own entries. Four followers then fill an uplink of 20 Mbit/s.
    private const int BacklogBytesPerSecond = 512 * 1024;

    private static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(10), ProbeInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RestPeriod = TimeSpan.FromSeconds(40), MinBondAge = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan SwapDelay = TimeSpan.FromSeconds(3), TransferDelay = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan InheritanceWindow = TimeSpan.FromSeconds(20), InheritanceDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan InheritedSlownessHold = TimeSpan.FromMinutes(30);

    // A backlog hides a distant leader too, so it excuses the round trips only for a while. The gap exceeds the time between two surveys.
    private static readonly TimeSpan MaxBacklogTime = TimeSpan.FromMinutes(5), MaxBacklogGap = TimeSpan.FromMinutes(2);

    private int _remainingRounds; // 0 between surveys
    private (PlacementStep Step, TimeSpan Since)? _pending;
    private (PlacementStep? Wish, TimeSpan Until)? _rest;
    private TimeSpan _holdUntil;
    private ulong _previousCommit;
    private long _bytesBeforeTransfer; // the appended bytes when the pending transfer was first chosen
    private (TimeSpan Since, TimeSpan LastSeenAt)? _backlog;

    // Soon after the election, so that a successor continues the moves of its predecessor.
    public TimeSpan DueAt { get; private set; } = step.Now + ProbeInterval;

    /// <summary>Skips a review, because the group is changing for another reason.</summary>
    public void Postpone() => (DueAt, _pending, _remainingRounds) = (step.Now + IdleInterval, null, 0);

    /// <summary>Runs the review that is due, and returns the step to take now, or null.</summary>
    /// <param name="voterSet">The committed voter set, which has its target size and contains this leader.</param>
    /// <param name="commitIndex">The commit index, which a stable member must reach by the next review.</param>
    /// <param name="appendedBytes">The size of all commands that this leader has appended.</param>
    /// <param name="estimateRoundTrip">The transport's estimate for a peer, which only decides whether to measure.</param>
    /// <param name="mayMove">False if the node has just moved too many other groups.</param>
    public PlacementStep? Run(VoterSet voterSet, ulong commitIndex, long appendedBytes, Func<PeerId, TimeSpan?> estimateRoundTrip, bool mayMove)
    {
        var slowTime = _pending is (PlacementStep.Transfer, var since) ? step.Now - since : TimeSpan.Zero;
        var isBacklogged = false;
        if (slowTime >= IdleInterval && appendedBytes - _bytesBeforeTransfer >= BacklogBytesPerSecond * slowTime.TotalSeconds)
        {
            var startedAt = _backlog is { } backlog && step.Now - backlog.LastSeenAt < MaxBacklogGap ? backlog.Since : step.Now;
            (_backlog, isBacklogged) = ((startedAt, step.Now), step.Now - startedAt < MaxBacklogTime);
        }

        if (slowTime == TimeSpan.Zero)
            _bytesBeforeTransfer = appendedBytes;
        PlacementStep? next = null;
        if (_remainingRounds > 0)
            next = Confirm(Placement.FindNextStep(DescribeMembers(voterSet, isMeasured: true, isBacklogged), settings.Member), mayMove);
        if (_pending is not null || next is not null)
            _remainingRounds = MinRounds;
        else
            ContinueOrStartSurvey(voterSet, estimateRoundTrip);
        var movesLeader = _pending?.Step is PlacementStep.Transfer or PlacementStep.Swap { Successor: not null };
        if (_remainingRounds > 0)
            survey.ProbeMembers((_pending?.Step as PlacementStep.Transfer)?.Successor, movesLeader ? bonds.CountWhere(bond => !IsNew(bond)) : null);
        (DueAt, _previousCommit) = (step.Now + (_remainingRounds > 0 ? ProbeInterval : IdleInterval), commitIndex);
        return next;
    }

    private void ContinueOrStartSurvey(VoterSet voterSet, Func<PeerId, TimeSpan?> estimateRoundTrip)
    {
        // The wish is the swap that the leader would make if all members were equally near and willing.
        var wish = bonds.Count < voterSet.Count ? null : Placement.FindNextStep(DescribeMembers(voterSet, isMeasured: false), settings.Member);
        var roundTrips = voterSet.Members.Select(voter => voter == settings.Member ? TimeSpan.Zero : estimateRoundTrip(voter.PeerId) ?? TimeSpan.Zero);
        var maySpeedUp = voterSet.Count > 1 && Placement.GetQuorumLatency(roundTrips) + survey.Flushes.GetLatency(step.Now) > Placement.Tolerance;
        var isWorthwhile = wish is not null || maySpeedUp || survey.IsDiskFull;
        if (_remainingRounds > 0)
        {
            // A result is not final while a voter is too new to take over, or while this leader may still inherit its predecessor's slowness.
            var isFinal = !bonds.Any(bond => voterSet.Contains(bond.Member) && IsNew(bond)) && !FollowsSlowLeader(step.Now);
            if (--_remainingRounds == 0 && isWorthwhile && isFinal)
                _rest = (wish, step.Now + RestPeriod); // the reason remains, as in a cluster that spans regions
        }
        else if (isWorthwhile && !(_rest is { } rest && step.Now < rest.Until && rest.Wish == wish))
        {
            _remainingRounds = MinRounds;
        }
    }

    // Returns the step once every review of its delay has chosen it. Equally fast successors may alternate meanwhile.
    private PlacementStep? Confirm(PlacementStep? next, bool mayMove)
    {
        var isTransfer = next is PlacementStep.Transfer;
        var isForSlowness = isTransfer && !survey.IsDiskFull;
        var isHeld = isForSlowness && step.Now < _holdUntil;
        if (isHeld)
            _holdUntil = step.Now + InheritedSlownessHold; // steady load would otherwise move the leader whenever the hold expires
        if (next is null || isHeld)
        {
            _pending = null;
            return null;
        }

        var since = _pending is { } pending && (isTransfer ? pending.Step is PlacementStep.Transfer : pending.Step == next) ? pending.Since : step.Now;
        if (isForSlowness && FollowsSlowLeader(since) && step.Now - since >= InheritanceDelay)
        {
            // This member was slow as the leader, fast as a follower, and is slow again, like the leaders in between. The cause is then the
            // leader's load, which every successor would inherit. Two slow leaders in a row are not enough, because two disks can fail together.
            (_pending, _holdUntil) = (null, step.Now + InheritedSlownessHold);
            return null;
        }

        var isDue = mayMove && !(isForSlowness && survey.IsHeld) && step.Now - since >= (isTransfer ? TransferDelay : SwapDelay);
        _pending = isDue ? null : (next, since);
        return isDue ? next : null;
    }

    private bool FollowsSlowLeader(TimeSpan time) => time - survey.ChosenAgainAt < InheritanceWindow;

    private bool IsNew(BondView bond) => step.Now - bond.EstablishedAt < MinBondAge;

    private List<PlacementMember> DescribeMembers(VoterSet voterSet, bool isMeasured, bool isBacklogged = false)
    {
        var self = new PlacementMember(settings.Member, IsVoter: true)
        {
            HasDisk = settings.IsDurable,
            Zone = settings.Zone,
            Host = settings.Host,
            Name = settings.Name,
            IsDiskFull = survey.IsDiskFull,
            IsStable = true,
        };
        List<PlacementMember> members = [isMeasured ? WithReport(self, survey.CreateReport(), survey.Flushes.GetLatency(step.Now)) : self];
        if (isBacklogged) // every successor would inherit the round trips, whereas all voters already flush the same entries
            members[0] = members[0] with { WriteLatency = members[0].AckLatency };
        foreach (var bond in bonds.Where(static bond => bond.IsVoterOrStandby))
        {
            var member = new PlacementMember(bond.Member, voterSet.Contains(bond.Member))
            {
                HasDisk = bond.IsDurable,
                Zone = bond.Profile.Zone,
                Host = bond.Profile.Host,
                Name = bond.Profile.Name,
                IsStable = bond is { IsStayingVoterOrStandby: true } && !IsNew(bond) && progress.IsKeepingUp(bond, _previousCommit),
            };
            members.Add(isMeasured ? WithReport(member, bond.Latency.Report, bond.Latency.GetAckLatency(step.Now)) : member);
        }

        members.AddRange(voterSet.Members.Where(voter => voter != settings.Member && !bonds.HasVoter(voter))
            .Select(static voter => new PlacementMember(voter, IsVoter: true)));
        return members;
    }

    private static PlacementMember WithReport(PlacementMember member, LatencyReport? report, TimeSpan ackLatency) => report is null
        ? member with { IsStable = false }
        : member with { Reluctance = report.Reluctance, HasSteppedDown = report.HasSteppedDown, WriteLatency = report.WriteLatency, AckLatency = ackLatency };
}
