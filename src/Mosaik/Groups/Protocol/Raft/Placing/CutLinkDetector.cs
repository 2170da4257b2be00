using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>This member has no bond with <paramref name="Peer"/>, although <paramref name="Witness"/> hears from both.</summary>
internal sealed record CutLink(PeerId Peer, PeerId Witness);

/// <summary>
/// Detects a cut link between the leader and a member, and finds a voter that reaches more members (docs/protocol/groups.md#cut-links).
/// The evidence starts at the member that lacks its leader, so neither a dead member nor an omitted bond can look like a cut link.
/// </summary>
internal sealed class CutLinkDetector(RaftSettings settings, StepContext step, BondTable bonds, LatencySurvey survey)
{
    private static readonly TimeSpan BootstrapTime = TimeSpan.FromSeconds(10);

    private TimeSpan _askAt = TimeSpan.MaxValue;
    private (TimeSpan Since, TimeSpan At, ulong CommitIndex, bool IsConfirmed) _evidence;

    /// <summary>The link that a witness has recently reported, or null. One link suffices, because a voter that reaches all members sees each.</summary>
    public CutLink? Current { get => field is { } link && IsRecent(_evidence.At) && !bonds.Contains(link.Peer) ? link : null; private set; }

    public TimeSpan DueAt { get; private set; } = TimeSpan.MaxValue;

    // Longer than an ordinary election.
    private TimeSpan AskInterval => TimeSpan.FromSeconds(1.5) + settings.TimeoutExtension;

    /// <summary>Called at the end of each step.</summary>
    public void Update(bool lacksLeader) => DueAt = _askAt = lacksLeader ? TimeMath.Min(_askAt, step.Now + AskInterval) : TimeSpan.MaxValue;

    /// <summary>
    /// Asks the other members for their leader if that is due. Members that are about to bootstrap the group have none yet. A learner with a
    /// confirmed cut also asks them to stand in for that leader.
    /// </summary>
    public void AskForLeader(bool mayAsk, bool hasLog, bool isLearner)
    {
        if (step.Now < _askAt)
            return;
        _askAt = step.Now + AskInterval;
        var needsRelay = isLearner && Current is not null && _evidence.IsConfirmed;
        foreach (var bond in bonds.Where(bond => mayAsk && bond.IsVoterOrStandby && (hasLog || !bond.IsNew || step.Now - bond.EstablishedAt >= BootstrapTime)))
        {
            bond.WasAskedToRelay |= needsRelay;
            survey.SendFlag(bond, (byte)(LatencySurvey.LeaderlessFlag | (needsRelay ? LatencySurvey.RelayFlag : 0)));
        }
    }

    /// <summary>Handles a report about a peer. Only the third confirms the cut, because a starting member bonds with one peer after another.</summary>
    public void OnReport(BondView witness, LatencyReport report, PeerId peer, ulong commitIndex)
    {
        if (peer == settings.LocalId || bonds.Contains(peer))
            return;
        witness.Latency.CutReport = (report, step.Now);
        survey.OnCutLink();
        if (Current is null)
            (Current, _evidence) = (new(peer, witness.Peer), (step.Now, step.Now, commitIndex, IsConfirmed: false));
        if (Current?.Peer != peer)
            return;
        _evidence.At = step.Now;
        if (step.Now - _evidence.Since < 1.7 * AskInterval)
            return;
        if (!_evidence.IsConfirmed)
            step.RaiseEvent(new RaftEvent.LinkIsCut(peer, witness.Peer));
        (_evidence.IsConfirmed, DueAt) = (true, step.Now);
    }

    /// <summary>On the leader, returns the witness that should take over, or null. Each transfer gains a member, so transfers cannot cycle.</summary>
    public BondView? FindSuccessor(ProgressTracker progress)
    {
        if (Current is null || !_evidence.IsConfirmed || survey.IsHeld)
            return null;
        var maxReluctance = Math.Min(survey.CreateReport().Reluctance, LatencyReport.NeverLeads - 1);
        return bonds
            .Where(bond => bond.Latency.CutReport is ({ HasSteppedDown: false } report, var at) && IsRecent(at)
                && report.Reluctance <= maxReluctance && report.Witness?.BondCount > bonds.Count
                && bond.IsStayingVoterOrStandby && progress.CanBeSuccessor(bond) && progress.IsKeepingUp(bond, _evidence.CommitIndex))
            .MaxBy(static bond => (bond.Latency.CutReport?.Report.Witness?.BondCount, -bond.Latency.CutReport?.Report.Reluctance));
    }

    private bool IsRecent(TimeSpan time) => step.Now - time <= 2 * AskInterval;
}
