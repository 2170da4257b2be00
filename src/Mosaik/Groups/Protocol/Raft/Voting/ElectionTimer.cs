using Mosaik.Quic;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>The randomized election timeout, with the bootstrap delay and backoff (docs/protocol/groups.md#elections).</summary>
/// <remarks>
/// <para>The <i>bootstrap delay</i> postpones a node's first candidacy, so that the node can connect to the other members first
/// (<c>bonds</c> holds those connections). Less suitable leaders also wait longer: a node with a low leadership preference, a node that is
/// leaving or failed to catch up, and an outsider.</para>
/// <para>An <i>outsider</i> is not in the current voter set. It still campaigns, because it may be the only node with the longest log. If
/// it wins, it replicates that log and steps down.</para>
/// </remarks>
internal sealed class ElectionTimer(
    RaftSettings settings, StepContext step, BondTable bonds, IRaftMachine machine, QuorumPolicy quorumPolicy, RandomSource random)
{
    private const int OutsiderTimeoutFactor = 3;
    private const int MaxOutsiderBackoffSteps = 4;
    private const int MaxCatchUpBackoffSteps = 4;
    private const int CrashTimeoutDivisor = 50;
    private const int ShortTimeoutJitterDivisor = 4;
    private static readonly TimeSpan MinShortenedJitter = TimeSpan.FromMilliseconds(100);

    private TimeSpan _joinedAt;
    private TimeSpan _firstCandidacyDelay = settings.BootstrapDelay;
    private bool _hasCampaigned;

    // How many times this node was elected as an outsider since a member of the voter set was last the leader.
    private int _outsiderElections;

    // How many times in a row this node lost the connection while catching up with a leader that runs the Rust implementation.
    private int _abortedCatchUps;

    /// <summary>When the timer fires; <see cref="TimeSpan.MaxValue"/> if it is stopped.</summary>
    public TimeSpan Deadline { get; private set; }

    /// <summary>Whether this node is leaving the group. Its timeout is then longer, so that other voters campaign first.</summary>
    public bool IsLeaving { get; set; }

    /// <summary>Whether this node joined less than the bootstrap delay ago, and may not have connected to all members yet.</summary>
    public bool IsRecentlyJoined => step.Now < _joinedAt + settings.BootstrapDelay;

    /// <summary>Whether this node may start an election yet. Its first election must wait for the bootstrap delay.</summary>
    public bool AllowsCandidacy => step.Now >= EarliestCandidacyAt;

    private TimeSpan EarliestCandidacyAt => _hasCampaigned ? TimeSpan.MinValue : _joinedAt + (_firstCandidacyDelay * TimeoutFactor);

    private bool IsOutsider => quorumPolicy.IsOutsider(settings.Member);

    // With pre-vote, a spurious timeout is harmless and split votes are rare, so ElectionTimeout and its jitter can be short. Otherwise the
    // longer FallbackElectionTimeout applies.
    private bool UsesShortTimeout => settings.ElectionTimeout < settings.FallbackElectionTimeout
        && CanRelyOnPreVote
        && quorumPolicy is { IsVoter: true, IsWillingToCampaign: true };

    // Without connections, AllSupportPreVote is trivially true. It is then trusted only in an established group that requires a majority.
    private bool CanRelyOnPreVote => bonds.AllSupportPreVote && (bonds.Count > 0 || (settings.IsMajorityMode && IsBootstrapDelaySkipped));

    private bool IsBootstrapDelaySkipped => _firstCandidacyDelay == TimeSpan.Zero;

    private double TimeoutFactor => (double)machine.Preference.Factor * (IsOutsider ? OutsiderTimeoutFactor : 1);

    /// <summary>Starts the timer when the node joins the group. A node that already knows the voter set skips the bootstrap delay.</summary>
    public void Start(bool knowsVoterSet = false)
    {
        _joinedAt = step.Now;
        _firstCandidacyDelay = settings.BootstrapDelay + GetRandomTimeout();
        if (knowsVoterSet)
            _firstCandidacyDelay = TimeSpan.Zero;
        Restart();
    }

    public void Restart()
    {
        // An outsider that wins an election has to step down again. It therefore backs off exponentially, until even a voter with a low
        // leadership preference times out first. Other nodes back off only after aborted catch-ups.
        // The factor is 1, 2, 4 ... for an outsider, and 1, 4, 8 ... for other nodes.
        var backoff = IsOutsider ? 1 << _outsiderElections
            : _abortedCatchUps == 0 ? 1
            : 2 << _abortedCatchUps;
        Deadline = step.Now + (GetRandomTimeout() * TimeoutFactor * backoff);
        if (IsLeaving)
            Deadline += settings.ElectionTimeoutJitter;
        Postpone(EarliestCandidacyAt);
    }

    /// <summary>Restarts the timer as if it had been restarted at the time <paramref name="startTime"/>.</summary>
    public void RestartFrom(TimeSpan startTime)
    {
        Restart();
        Deadline -= step.Now - startTime;
        Postpone(EarliestCandidacyAt);
    }

    /// <summary>
    /// Shortens the timeout to just its jitter. Called when a candidate's log is outdated, so that a more up-to-date member is elected sooner.
    /// </summary>
    public void Shorten()
    {
        var max = Max(settings.ElectionTimeoutJitter, MinShortenedJitter);
        var shortDeadline = step.Now + (GetRandomDelay(max) * TimeoutFactor);
        shortDeadline = Max(shortDeadline, EarliestCandidacyAt);
        if (shortDeadline < Deadline)
            Deadline = shortDeadline;
    }

    /// <summary>
    /// Shortens the timeout after the leader has crashed. The timeout is scaled down instead of set to zero, so that preferred leaders
    /// still campaign first.
    /// </summary>
    public void OnLeaderCrashed()
    {
        Restart();
        Deadline = step.Now + ((Deadline - step.Now) / CrashTimeoutDivisor);
        Postpone(EarliestCandidacyAt);
    }

    public void Postpone(TimeSpan until) => Deadline = Max(Deadline, until);

    /// <summary>Brings the deadline forward to the earliest time at which this node may start its first election.</summary>
    public void AdvanceToEarliestCandidacy()
    {
        // Only ever move the deadline earlier, because this method can be called repeatedly during the bootstrap delay.
        var earliest = EarliestCandidacyAt;
        if (earliest > step.Now && earliest < Deadline)
            Deadline = earliest;
    }

    /// <summary>Rearms a timer that fired too early, which can happen if the leadership preference changed after it was started.</summary>
    public void RearmAtEarliestCandidacy() => Deadline = EarliestCandidacyAt;

    public void Stop() => Deadline = TimeSpan.MaxValue;

    /// <summary>Records a candidacy. The bootstrap delay no longer applies afterwards.</summary>
    public void OnCandidacy() => _hasCampaigned = true;

    /// <summary>Increases the backoff after this node was elected from outside the voter set and stepped down.</summary>
    public void OnOutsiderStepDown() => _outsiderElections = Math.Min(_outsiderElections + 1, MaxOutsiderBackoffSteps);

    /// <summary>Resets the outsider backoff, because a member of the voter set has become the leader.</summary>
    public void OnVoterElected() => _outsiderElections = 0;

    /// <summary>
    /// Increases the backoff after an aborted catch-up. An election by this lagging node would needlessly depose a leader that other
    /// members still follow.
    /// </summary>
    public void OnCatchUpAborted() => _abortedCatchUps = Math.Min(_abortedCatchUps + 1, MaxCatchUpBackoffSteps);

    /// <summary>
    /// Cancels the bootstrap delay once this node has caught up with a leader. An explicitly configured delay (<c>MayStartEarly</c> is false)
    /// is kept.
    /// </summary>
    public void SkipBootstrapDelay()
    {
        if (!settings.MayStartEarly || IsBootstrapDelaySkipped)
            return;
        _firstCandidacyDelay = TimeSpan.Zero;
        Restart();
    }

    /// <summary>Resets the catch-up backoff, because the log matches the leader's log.</summary>
    public void OnCaughtUp() => _abortedCatchUps = 0;

    private TimeSpan GetRandomDelay(TimeSpan max) => TimeSpan.FromTicks((long)random.NextBelow((ulong)max.Ticks + 1));

    private TimeSpan GetRandomTimeout() => UsesShortTimeout
        ? settings.ElectionTimeout + GetRandomDelay(settings.ElectionTimeoutJitter / ShortTimeoutJitterDivisor)
        : settings.FallbackElectionTimeout + GetRandomDelay(settings.ElectionTimeoutJitter);
}
