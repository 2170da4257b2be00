using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Driver;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Clocks;

/// <summary>
/// Protects a group's command timestamps from a wrong clock. Asks each voter for its wall time over its bond (connection), and passes the
/// samples to <see cref="GroupTime"/>, which derives the quorum's time from them. Two problems are handled:
/// <para><i>Skew</i>: this node's clock differs from the quorum's time. The group ignores such a clock, so skew is only reported.</para>
/// <para><i>Time ahead</i>: the timestamps in the log are in the future, so the leader must rewind (set back) the group's clock.</para>
/// Clocks are compared as offsets: the wall time minus this node's monotonic time, in milliseconds.
/// </summary>
/// <param name="context">The group's context.</param>
/// <param name="onRewindRequired">Notifies a state machine that stores absolute times and therefore needs rewinds; otherwise null.</param>
internal sealed partial class ClockSampler(GroupContext context, Action? onRewindRequired)
{
    private const long SkewWarningThresholdMs = 5000;

    private static readonly TimeSpan MinCheckInterval = TimeSpan.FromMilliseconds(250), IdleInterval = TimeSpan.FromSeconds(5);

    // Skew is reported only after this delay. If all clocks jump together, the local clock appears skewed until the peers are sampled again.
    private static readonly TimeSpan SkewReportDelay = TimeSpan.FromSeconds(3);

    private readonly Lock _lock = new(); // guards each bond's ClockProbe, which the read loop and the group's event loop both use
    private volatile bool _hasNewSampleOrBond = true;
    private TimeSpan _checkedAt;
    private TimeSpan? _skewedSince;
    private object? _lastVoters; // only compared by reference, to detect a new voter set
    private bool _isSkewReported, _isTimeAheadReported;

    public GroupTime Time { get; } = new(context.NodeContext, onRewindRequired is not null);

    /// <summary>The next multiple of the idle interval, so that all idle groups of a node share one timer wake-up.</summary>
    public TimeSpan NextDeadline => TimeMath.RoundDown(_checkedAt + MinCheckInterval + IdleInterval, IdleInterval);

    private long LocalOffset => QuorumClock.ToOffset(Time.LocalTimeMs, context.Now);

    /// <summary>
    /// Requests the time from a newly connected member. The request precedes all Raft messages, so a new leader already has clock samples
    /// from the members that elected it.
    /// </summary>
    public void OnBondUp(BondConnection bond)
    {
        PollPeerClock(bond, LocalOffset);
        _hasNewSampleOrBond = true;
    }

    /// <summary>
    /// Handles a clock request or response. Both are sent as the payload of a Pong message, so a Pong need not answer a Ping. Runs on the
    /// connection's read loop.
    /// </summary>
    public void OnPong(BondConnection bond, ReadOnlySpan<byte> message)
    {
        if (message.StartsWith(ClockProbe.Request))
            Send(bond, ClockProbe.EncodeResponse(Time.LocalTimeMs));
        lock (_lock)
        {
            if (bond.ClockProbe is null || !bond.ClockProbe.TryAcceptResponse(message, context.Now))
                return;
        }

        _hasNewSampleOrBond = true;
        context.Loop.Wake();

        // While the peer's clock agrees with the local clock, all groups on the connection share one sample (PeerClock). Once the clocks
        // disagree, each group must take its own samples, so wake the groups.
        if (bond.SharedHeartbeat is not { } heartbeat)
            return;
        var haveClocksStoppedAgreeing = heartbeat.PeerClock.Update(bond.ClockProbe.Sample, LocalOffset);
        if (haveClocksStoppedAgreeing)
            heartbeat.WakeGroups();
    }

    /// <summary>
    /// Refreshes the samples, reports skew, and starts setting the group's clock back if it is too far ahead. Called in each iteration of
    /// the group's event loop, before commands are timestamped.
    /// </summary>
    public void Advance(RaftCore core, in RaftStatus status, ReadOnlySpan<BondConnection> bonds, RaftEffects effects)
    {
        if (!_hasNewSampleOrBond && context.Now < _checkedAt + MinCheckInterval && ReferenceEquals(_lastVoters, status.Voters))
            return;
        _hasNewSampleOrBond = false;
        _checkedAt = context.Now;
        _lastVoters = status.Voters;
        if (context.NodeContext.Policy.ApplicationTime is not null)
            return; // a test's clock differs from the voters' wall clocks on purpose
        var (hasQuorum, isFarAhead, needsRewind) = SampleVoterClocks(status, bonds);
        ReportSkew(hasQuorum);
        if (hasQuorum && !isFarAhead)
            ReportCorrection(ref _isTimeAheadReported, (UniqueId)context.GroupId);

        // Rows already expire early while the leader waits, so the status must not be healthy.
        if (isFarAhead && status.IsLeader && !_isTimeAheadReported)
            ReportTimeAhead("the leader first waits 30 s, in case the clocks change again", returnsByItself: true);
        if (!needsRewind || !status.IsLeader)
            return;

        // The group must first have activated the feature level (state machine version) that adds rewinds.
        if (status.ActiveLevel >= AgreedClock.RewindLevel)
            onRewindRequired?.Invoke();
        else
            RequestRewindSupport(core, effects);
    }

    /// <summary>Warns of lasting skew, and withdraws the warning when the skew is gone. Both need samples from a quorum.</summary>
    private void ReportSkew(bool hasQuorum)
    {
        var skew = Time.LocalTimeMs - Time.QuorumTimeMs;
        _skewedSince = hasQuorum && Math.Abs(skew) > SkewWarningThresholdMs ? _skewedSince ?? context.Now : null;
        var isSkewLasting = _skewedSince is { } since && context.Now - since >= SkewReportDelay;
        if (isSkewLasting && context.NodeContext.ClockWarningLimiter.ShouldLog(nameof(ClockIsSkewed), out _))
        {
            var text = ClockSkewDetector.FormatSkew(TimeSpan.FromMilliseconds(skew));
            ClockIsSkewed(context.Logger, text, context.GroupId);
            context.NodeContext.RecordEvent(new NodeEvent(NodeEventKind.ClockIgnored, context.LocalId) { Text = text });
            _isSkewReported = true;
        }

        if (hasQuorum && _skewedSince is null)
            ReportCorrection(ref _isSkewReported, subject: default); // skew concerns the whole node, not one group
    }

    /// <summary>Asks the group to activate the feature level that allows rewinds, and warns if something blocks the activation.</summary>
    private void RequestRewindSupport(RaftCore core, RaftEffects effects)
    {
        var activationBlocker = core.RequestFeatureLevel(AgreedClock.RewindLevel, context.Now, effects);
        if (activationBlocker is not { } blocker || !context.NodeContext.ClockWarningLimiter.ShouldLog(nameof(TimeIsAhead), out _))
            return;
        TimeIsAhead(context.Logger, context.GroupId, Time.Current, blocker.Reason);
        ReportTimeAhead(blocker.Reason, returnsByItself: false);
    }

    private void ReportTimeAhead(string reason, bool returnsByItself)
    {
        context.NodeContext.RecordEvent(
            new NodeEvent(NodeEventKind.TimeAhead, context.LocalId) { Subject = (UniqueId)context.GroupId, Text = reason, Number = returnsByItself ? 1 : 0 });
        _isTimeAheadReported = true;
    }

    /// <summary>Clears a reported clock problem from the node's status, where it would otherwise remain until its event expires.</summary>
    private void ReportCorrection(ref bool isReported, UniqueId? subject)
    {
        if (isReported)
            context.NodeContext.RecordEvent(new NodeEvent(NodeEventKind.ClockCorrected, context.LocalId) { Subject = subject });
        isReported = false;
    }

    private static void Send(BondConnection bond, byte[] message)
    {
        var frame = BondMessage.CreateFrame(BondMessage.Pong, message);
        bond.Send(frame, FrameKind.Message);
        frame.Release();
    }

    [LoggerMessage(4440, LogLevel.Warning,
        "The clock of this node is {Skew} the time of the voters of group {Group:N}, so the group ignores it. Synchronize the clocks with NTP.")]
    private static partial void ClockIsSkewed(ILogger logger, string skew, GroupId group);

    [LoggerMessage(4441, LogLevel.Warning,
        "Group {Group:N}: the agreed time {Time:O} is in the future, so rows with an absolute lifetime expire early. It cannot be set back, "
        + "because {Reason}. Start and upgrade all members.")]
    private static partial void TimeIsAhead(ILogger logger, GroupId group, DateTimeOffset time, string reason);

    private (bool HasQuorum, bool IsFarAhead, bool NeedsRewind) SampleVoterClocks(in RaftStatus status, ReadOnlySpan<BondConnection> bonds)
    {
        // If the group has no voter set, treat every member that is not a learner as a voter.
        var voters = status.Voters is { Count: > 0 } knownVoters ? knownVoters : null;
        var isVoter = voters is null ? context.Options.Role != GroupRole.Learner : status.IsVoter;
        var localOffset = LocalOffset;
        var connectedVoterCount = isVoter ? 1 : 0;
        var unsampledVoterCount = 0;
        var hasEligiblePeer = false;
        List<ClockSample> samples = [];
        foreach (var bond in bonds)
        {
            var isEligible = bond.Extension is not { Role: GroupRole.Learner };
            hasEligiblePeer |= isEligible;
            var isPeerVoter = voters is null ? isEligible : voters.Contains(bond.Member);
            if (!isPeerVoter)
                continue;
            connectedVoterCount++;
            if (bond.ClockProbe is null)
                unsampledVoterCount++;
            if (PollPeerClock(bond, localOffset) is { } sample)
                samples.Add(sample);
        }

        // A restored group starts with one voter, whose clock alone must not set the time. Only a survivor that serves alone is its own quorum.
        var voterCount = voters?.Count ?? Math.Max(connectedVoterCount, context.Safety.VoterCount);
        if (voters is { Count: 1 } && (status.Leader is null || hasEligiblePeer))
            voterCount = Math.Max(voterCount, status.TargetVoterCount);

        // Exclude members that do not report their time, as during the rollout of a backup. Otherwise there might never be a quorum of
        // samples, and the group would ignore clock corrections.
        var clockCount = voterCount - unsampledVoterCount;
        var countsLocalClock = isVoter || clockCount == 0; // a learner uses its own clock only if no voter reports a time
        return Time.Update(localOffset, countsLocalClock, [.. samples], clockCount, status.ActiveLevel);
    }

    /// <summary>Asks a peer for its time if a request is due, and returns the latest sample.</summary>
    private ClockSample? PollPeerClock(BondConnection bond, long localOffset)
    {
        if (bond.ClockProbe is not { } probe)
            return null;
        bool isDue;
        ClockSample? sample;
        lock (_lock)
        {
            (isDue, sample) = bond.SharedHeartbeat is { } heartbeat
                ? heartbeat.PeerClock.StartRequestIfDue(probe, localOffset, context.Now)
                : (probe.TryStartRequest(localOffset, context.Now), probe.Sample);
        }

        if (isDue)
            Send(bond, ClockProbe.Request.ToArray());
        return sample;
    }
}
