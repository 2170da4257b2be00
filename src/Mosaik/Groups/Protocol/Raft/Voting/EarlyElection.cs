namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Speeds up the start of a new group (docs/protocol/groups.md#a-new-group). A member normally delays its first election, so that an
/// existing group can discover it. This class skips that delay once the member has a bond (connection) to every peer that the caller
/// expects in the group. Only the timing changes; the election rules stay the same.
/// </summary>
internal sealed class EarlyElection(RaftSettings settings, StepContext step, BondTable bonds, IRaftMachine machine, QuorumPolicy quorumPolicy)
{
    /// <summary>A short delay to wait for events in flight, such as a peer's announcement or the application's next call.</summary>
    private static readonly TimeSpan SettleDelay = TimeSpan.FromMilliseconds(100);

    private bool _isDisabled;
    private bool _hasRestoredState;

    // Whether the early election has already been tried with the current bonds.
    private bool _hasTried;

    /// <summary>When the early election starts, or <see cref="TimeSpan.MaxValue"/> if none is scheduled.</summary>
    public TimeSpan Deadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>
    /// The flags that this node sends in a bond's handshake. New means that it has never seen a term. BootstrapsEarly means that it is
    /// also willing to start an early election.
    /// </summary>
    public BondTraits Traits
    {
        get
        {
            if (_isDisabled || _hasRestoredState)
                return BondTraits.None;
            return WantsEarlyElection ? BondTraits.New | BondTraits.BootstrapsEarly : BondTraits.New;
        }
    }

    /// <summary>Whether the state of this node and of all connected peers allows an early election.</summary>
    public bool IsPossible
    {
        get
        {
            if (_isDisabled || _hasTried || !WantsEarlyElection)
                return false;
            if (_hasRestoredState)
                return bonds.Count == 0; // any peer may have newer data
            return !bonds.Any(static bond => !bond.IsNew);
        }
    }

    private bool WantsEarlyElection => settings.MayStartEarly && quorumPolicy.IsVoter && machine.Preference == LeadershipPreference.Normal
        && (settings.AllowBootstrap || _hasRestoredState);

    /// <summary>Records that this node has restarted with existing Raft state.</summary>
    public void OnStateRestored() => _hasRestoredState = true;

    /// <summary>Schedules the early election if no further member is expected, and cancels it otherwise.</summary>
    public void Schedule(bool areAllBonded)
    {
        if (!areAllBonded || !IsPossible)
            Deadline = TimeSpan.MaxValue;
        else if (Deadline == TimeSpan.MaxValue)
            Deadline = step.Now + SettleDelay + (GetRank() * settings.HeartbeatInterval);
    }

    /// <summary>Whether the early election is due now. Returns true at most once until the bonds change.</summary>
    public bool TryFire()
    {
        if (step.Now < Deadline)
            return false;
        var isPossible = IsPossible;
        Deadline = TimeSpan.MaxValue;
        _hasTried = true;
        return isPossible;
    }

    /// <summary>Cancels the scheduled election. <see cref="Schedule"/> must be called again for the new set of bonds.</summary>
    public void OnBondsChanged() => (Deadline, _hasTried) = (TimeSpan.MaxValue, false);

    /// <summary>Disables early elections, because the group has started.</summary>
    public void Disable() => (Deadline, _isDisabled) = (TimeSpan.MaxValue, true);

    // Members start their early elections in id order. Two simultaneous candidates would split the vote and then wait a whole election
    // timeout.
    private int GetRank() => bonds.CountWhere(bond => bond.BootstrapsEarly && bond.Peer < settings.LocalId);
}
