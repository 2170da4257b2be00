namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Starts a member's first election before the bootstrap delay when no further member is expected (docs/protocol/groups.md#a-new-group). It changes
/// only the timing, not who may campaign or what wins an election.
/// </summary>
internal sealed class EarlyElection(RaftSettings settings, StepContext step, BondTable bonds, IRaftMachine machine, QuorumPolicy quorumPolicy)
{
    /// <summary>A short delay for anything in flight: an announcement, a hint about a peer, or the application's next call.</summary>
    private static readonly TimeSpan SettleDelay = TimeSpan.FromMilliseconds(100);

    private bool _isDisabled;
    private bool _hasHistory;

    // Whether the early election has already been tried with the current bonds.
    private bool _hasTried;

    /// <summary>When the early election starts; <see cref="TimeSpan.MaxValue"/> leaves it to the election timer.</summary>
    public TimeSpan Deadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>The traits that this node announces in a handshake.</summary>
    public BondTraits Traits => _isDisabled || _hasHistory ? BondTraits.None : IsEager ? BondTraits.New | BondTraits.Eager : BondTraits.New;

    /// <summary>Whether neither this node nor any bonded peer rules out an early election.</summary>
    public bool IsPossible
    {
        get
        {
            if (_isDisabled || _hasTried || !IsEager)
                return false;
            foreach (var bond in bonds)
            {
                if (_hasHistory || !bond.IsNew)
                    return false;
            }

            return true;
        }
    }

    private bool IsEager => settings.MayStartEarly && quorumPolicy.IsVoter && machine.Preference == LeadershipPreference.Normal
        && (settings.AllowBootstrap || _hasHistory);

    /// <summary>Records that this node saw a term in an earlier run. Others may have advanced since, so it starts early only if alone.</summary>
    public void OnHistoryRestored() => _hasHistory = true;

    /// <summary>Schedules the early election if no further member is expected, and cancels it otherwise.</summary>
    public void Plan(bool areAllBonded)
    {
        if (!areAllBonded || !IsPossible)
            Deadline = TimeSpan.MaxValue;
        else if (Deadline == TimeSpan.MaxValue)
            Deadline = step.Now + SettleDelay + (Rank() * settings.HeartbeatInterval);
    }

    /// <summary>Whether the early election is due now. Returns true at most once until the bonds change.</summary>
    public bool TryFire()
    {
        if (step.Now < Deadline)
            return false;
        var isPossible = IsPossible;
        (Deadline, _hasTried) = (TimeSpan.MaxValue, true);
        return isPossible;
    }

    /// <summary>Cancels the schedule, which must be planned again for the new set of bonds.</summary>
    public void OnBondsChanged() => (Deadline, _hasTried) = (TimeSpan.MaxValue, false);

    /// <summary>Disables early elections, because the group has started.</summary>
    public void Disable() => (Deadline, _isDisabled) = (TimeSpan.MaxValue, true);

    // Eager members are staggered by id, because two simultaneous candidates deny each other and wait a whole election timeout.
    private int Rank()
    {
        var rank = 0;
        foreach (var bond in bonds)
            rank += bond.IsEager && bond.Peer < settings.Self ? 1 : 0;
        return rank;
    }
}
