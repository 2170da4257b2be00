using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>When a node that hears no leader asks for votes (docs/protocol/groups.md#elections).</summary>
internal sealed class ElectionTimer(
    RaftSettings settings, StepContext step, IRaftMachine machine, QuorumPolicy quorumPolicy, RandomSource random)
{
    private const int OutsiderFactor = 3;
    private const int MostVainLeads = 4;
    private const int MostVainCatchUps = 4;
    private static readonly TimeSpan LeastCorrection = TimeSpan.FromMilliseconds(100);

    private TimeSpan _joinedAt;
    private TimeSpan _firstTimeout;
    private bool _hasCampaigned;

    // How often this node was elected as an outsider since a member of the roster led.
    private int _vainLeads;

    // How often in a row the bond with a plain leader ended before this node had caught up.
    private int _vainCatchUps;

    /// <summary>When it fires; <see cref="TimeSpan.MaxValue"/> = not at all.</summary>
    public TimeSpan Deadline { get; private set; }

    /// <summary>Whether this node is leaving, and lets the timers of the other voters fire first.</summary>
    public bool Yields { get; set; }

    /// <summary>Whether this node has just joined: others may know more.</summary>
    public bool IsYoung => step.Now < _joinedAt + settings.BootstrapDelay;

    /// <summary>Whether a candidacy is allowed by now; the first one waits for the bootstrap delay.</summary>
    public bool IsOpen => step.Now >= Earliest;

    private TimeSpan Earliest => _hasCampaigned ? TimeSpan.MinValue : _joinedAt + (_firstTimeout * Factor);

    private bool IsOutsider => quorumPolicy.IsOutsider(settings.Member);

    private double Factor => (double)machine.Preference.Factor * (IsOutsider ? OutsiderFactor : 1);

    /// <summary>This node joins.</summary>
    /// <param name="knowsRoster">Whether it knows who counts, and has no need to wait for whoever else may be there.</param>
    public void Start(bool knowsRoster = false)
    {
        _joinedAt = step.Now;
        _firstTimeout = settings.BootstrapDelay + DrawTimeout();
        if (knowsRoster)
            _firstTimeout = TimeSpan.Zero;
        Restart();
    }

    /// <summary>Somebody is there whom it is worth to wait for.</summary>
    public void Restart()
    {
        // An outsider leaves the lead at once: if the members are reluctant, it has to wait ever longer until one is first.
        var patience = IsOutsider ? 1 << _vainLeads : _vainCatchUps == 0 ? 1 : 2 << _vainCatchUps;
        Deadline = step.Now + (DrawTimeout() * Factor * patience);
        if (Yields)
            Deadline += settings.ElectionTimeoutJitter;
        if (Deadline < Earliest)
            Deadline = Earliest;
    }

    /// <summary>The same, some time ago.</summary>
    public void RestartAt(TimeSpan at)
    {
        Restart();
        var due = Deadline - (step.Now - at);
        Deadline = due > Earliest ? due : Earliest;
    }

    /// <summary>The candidate should not win: the search for the greatest log is shortened.</summary>
    public void Hurry()
    {
        var most = settings.ElectionTimeoutJitter > LeastCorrection ? settings.ElectionTimeoutJitter : LeastCorrection;
        var soon = step.Now + (DrawUpTo(most) * Factor);
        if (soon < Earliest)
            soon = Earliest;
        if (soon < Deadline)
            Deadline = soon;
    }

    /// <summary>Fires as soon as the first candidacy is allowed, at the latest.</summary>
    public void FireWhenOpen()
    {
        // What asks for a candidacy may repeat itself before the first one is allowed, and must not postpone it.
        var earliest = Earliest;
        if (earliest > step.Now && earliest < Deadline)
            Deadline = earliest;
    }

    /// <summary>It has fired too early: the preference may have changed since it was started.</summary>
    public void WaitUntilOpen() => Deadline = Earliest;

    /// <summary>This node leads.</summary>
    public void Stop() => Deadline = TimeSpan.MaxValue;

    /// <summary>This node asks for votes.</summary>
    public void OnCandidacy() => _hasCampaigned = true;

    /// <summary>This node led as an outsider, and left the lead to the members.</summary>
    public void OnVainLead() => _vainLeads = Math.Min(_vainLeads + 1, MostVainLeads);

    /// <summary>A member of the roster leads.</summary>
    public void OnMemberLeads() => _vainLeads = 0;

    /// <summary>Whoever lacks what is committed would only depose a leader that the others still have.</summary>
    public void OnVainCatchUp() => _vainCatchUps = Math.Min(_vainCatchUps + 1, MostVainCatchUps);

    /// <summary>This node has been found: unless a delay was asked for, its first candidacy waits no longer than any other.</summary>
    public void OnFound()
    {
        if (!settings.MayStartEarly || _firstTimeout == TimeSpan.Zero)
            return;
        _firstTimeout = TimeSpan.Zero;
        Restart();
    }

    /// <summary>This node has what its leader has.</summary>
    public void OnCaughtUp() => _vainCatchUps = 0;

    private TimeSpan DrawUpTo(TimeSpan most) => TimeSpan.FromTicks((long)random.NextBelow((ulong)most.Ticks + 1));

    private TimeSpan DrawTimeout() => settings.ElectionTimeout + DrawUpTo(settings.ElectionTimeoutJitter);
}
