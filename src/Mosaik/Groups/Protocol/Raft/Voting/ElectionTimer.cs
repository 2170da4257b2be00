using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>The randomized election timeout, with the bootstrap delay and backoff (docs/protocol/groups.md#elections).</summary>
internal sealed class ElectionTimer(
    RaftSettings settings, StepContext step, BondTable bonds, IRaftMachine machine, QuorumPolicy quorumPolicy, RandomSource random)
{
    private const int OutsiderFactor = 3;
    private const int MaxOutsiderElections = 4;
    private const int MaxAbortedCatchUps = 4;
    private const int CrashDivisor = 50;
    private static readonly TimeSpan MinShortenedRange = TimeSpan.FromMilliseconds(100);

    private TimeSpan _joinedAt;
    private TimeSpan _firstTimeout = settings.BootstrapDelay;
    private bool _hasCampaigned;

    // How often this node was elected from outside the voter set since a voter last led.
    private int _outsiderElections;

    // How many catch-ups in a row were aborted because the bond with a legacy leader closed.
    private int _abortedCatchUps;

    /// <summary>When the timer fires; <see cref="TimeSpan.MaxValue"/> if it is stopped.</summary>
    public TimeSpan Deadline { get; private set; }

    /// <summary>Whether this node is leaving, and lets the timers of the other voters fire first.</summary>
    public bool Yields { get; set; }

    /// <summary>Whether this node joined less than the bootstrap delay ago, so that it may not have met all members.</summary>
    public bool IsRecentlyJoined => step.Now < _joinedAt + settings.BootstrapDelay;

    /// <summary>Whether a candidacy is allowed yet. The first one waits for the bootstrap delay.</summary>
    public bool AllowsCandidacy => step.Now >= Earliest;

    private TimeSpan Earliest => _hasCampaigned ? TimeSpan.MinValue : _joinedAt + (_firstTimeout * Factor);

    private bool IsOutsider => quorumPolicy.IsOutsider(settings.Member);

    // A pre-vote makes a false alarm harmless and a split vote rare, so the default timeout and its jitter can be short.
    private bool UsesShortTimeout => settings.ElectionTimeout < settings.FallbackElectionTimeout && bonds.AllSupportPreVote
        && (bonds.Count > 0 || (settings.IsMajority && _firstTimeout == TimeSpan.Zero)) && quorumPolicy is { IsVoter: true, IsCandidate: true };

    private double Factor => (double)machine.Preference.Factor * (IsOutsider ? OutsiderFactor : 1);

    /// <summary>Starts the timer at the join. A node that already knows the voter set skips the bootstrap delay.</summary>
    public void Start(bool knowsVoterSet = false)
    {
        _joinedAt = step.Now;
        _firstTimeout = settings.BootstrapDelay + RandomTimeout();
        if (knowsVoterSet)
            _firstTimeout = TimeSpan.Zero;
        Restart();
    }

    /// <summary>Restarts the timer with a new random timeout.</summary>
    public void Restart()
    {
        // A leader outside the voter set steps down immediately, so it backs off exponentially until even a reluctant voter campaigns first.
        var backoff = IsOutsider ? 1 << _outsiderElections : _abortedCatchUps == 0 ? 1 : 2 << _abortedCatchUps;
        Deadline = step.Now + (RandomTimeout() * Factor * backoff);
        if (Yields)
            Deadline += settings.ElectionTimeoutJitter;
        if (Deadline < Earliest)
            Deadline = Earliest;
    }

    /// <summary>Restarts the timer as of an earlier time.</summary>
    public void RestartAt(TimeSpan at)
    {
        Restart();
        var due = Deadline - (step.Now - at);
        Deadline = due > Earliest ? due : Earliest;
    }

    /// <summary>Shortens the timeout after a request from a candidate that should not win, so that the best log is elected sooner.</summary>
    public void Shorten()
    {
        var max = settings.ElectionTimeoutJitter > MinShortenedRange ? settings.ElectionTimeoutJitter : MinShortenedRange;
        var soon = step.Now + (RandomUpTo(max) * Factor);
        if (soon < Earliest)
            soon = Earliest;
        if (soon < Deadline)
            Deadline = soon;
    }

    /// <summary>Shortens the timeout after the leader has crashed. The fraction that remains keeps the order of the leadership preferences.</summary>
    public void OnLeaderCrashed()
    {
        Restart();
        Deadline = step.Now + ((Deadline - step.Now) / CrashDivisor);
        Postpone(Earliest);
    }

    /// <summary>Keeps the timer from firing before a time.</summary>
    public void Postpone(TimeSpan until) => Deadline = Deadline < until ? until : Deadline;

    /// <summary>Makes the timer fire no later than when the first candidacy is allowed.</summary>
    public void FireWhenAllowed()
    {
        // The trigger may repeat before the first candidacy is allowed, and must not postpone it.
        var earliest = Earliest;
        if (earliest > step.Now && earliest < Deadline)
            Deadline = earliest;
    }

    /// <summary>Rearms a timer that fired too early, which can happen if the leadership preference changed after it was started.</summary>
    public void WaitUntilAllowed() => Deadline = Earliest;

    /// <summary>Stops the timer while this node leads.</summary>
    public void Stop() => Deadline = TimeSpan.MaxValue;

    /// <summary>Records a candidacy. The bootstrap delay no longer applies afterwards.</summary>
    public void OnCandidacy() => _hasCampaigned = true;

    /// <summary>Increases the backoff after this node was elected from outside the voter set and stepped down.</summary>
    public void OnOutsiderStepDown() => _outsiderElections = Math.Min(_outsiderElections + 1, MaxOutsiderElections);

    /// <summary>Resets that backoff, because a member of the voter set leads.</summary>
    public void OnMemberLeads() => _outsiderElections = 0;

    /// <summary>Increases the backoff after an aborted catch-up. A lagging node would only depose the leader that the others still follow.</summary>
    public void OnCatchUpAborted() => _abortedCatchUps = Math.Min(_abortedCatchUps + 1, MaxAbortedCatchUps);

    /// <summary>Drops the bootstrap delay once this node has a leader's log, unless the delay was configured explicitly.</summary>
    public void SkipBootstrapDelay()
    {
        if (!settings.MayStartEarly || _firstTimeout == TimeSpan.Zero)
            return;
        _firstTimeout = TimeSpan.Zero;
        Restart();
    }

    /// <summary>Resets the catch-up backoff, because the log matches the leader's.</summary>
    public void OnCaughtUp() => _abortedCatchUps = 0;

    private TimeSpan RandomUpTo(TimeSpan max) => TimeSpan.FromTicks((long)random.NextBelow((ulong)max.Ticks + 1));

    private TimeSpan RandomTimeout() => UsesShortTimeout
        ? settings.ElectionTimeout + RandomUpTo(settings.ElectionTimeoutJitter / 4)
        : settings.FallbackElectionTimeout + RandomUpTo(settings.ElectionTimeoutJitter);
}
