namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// The first candidacy of a member that has nobody left to wait for (docs/protocol/groups.md#a-new-group). It only chooses a moment: who
/// may ask, and what it takes to be elected, is as always.
/// </summary>
internal sealed class EarlyElection(RaftSettings settings, StepContext step, BondTable bonds, IRaftMachine machine, QuorumPolicy quorumPolicy)
{
    /// <summary>For what is on its way: an announcement, a hint, the program's next call.</summary>
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(100);

    private bool _isOver;
    private bool _hasHistory;

    // Whether its moment has come with the bonds that there are, in vain.
    private bool _hasTried;

    /// <summary>When it asks for votes; <see cref="TimeSpan.MaxValue"/> = not before its election timer says so.</summary>
    public TimeSpan Deadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>What it says of itself in a handshake.</summary>
    public BondTraits Traits => _isOver || _hasHistory ? BondTraits.None : IsEager ? BondTraits.New | BondTraits.Eager : BondTraits.New;

    /// <summary>Whether only those that are not bonded could be in its way.</summary>
    public bool IsPossible
    {
        get
        {
            if (_isOver || _hasTried || !IsEager)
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
        && (settings.MayFound || _hasHistory);

    /// <summary>It has seen a term in an earlier run: others may have gone on since, so it starts early only where it is all alone.</summary>
    public void NoteHistory() => _hasHistory = true;

    /// <summary>Whether nobody is expected beside those that are bonded.</summary>
    public void Plan(bool expectsNobody)
    {
        if (!expectsNobody || !IsPossible)
            Deadline = TimeSpan.MaxValue;
        else if (Deadline == TimeSpan.MaxValue)
            Deadline = step.Now + Moment + (Rank() * settings.HeartbeatInterval);
    }

    /// <summary>Whether its moment is now; once.</summary>
    public bool TryTake()
    {
        if (step.Now < Deadline)
            return false;
        var isPossible = IsPossible;
        (Deadline, _hasTried) = (TimeSpan.MaxValue, true);
        return isPossible;
    }

    /// <summary>A bond was made or has ended: it has to be planned anew.</summary>
    public void OnBondsChanged() => (Deadline, _hasTried) = (TimeSpan.MaxValue, false);

    /// <summary>The group has begun.</summary>
    public void End() => (Deadline, _isOver) = (TimeSpan.MaxValue, true);

    // Two that ask at once deny each other, and wait for a whole election timeout.
    private int Rank()
    {
        var rank = 0;
        foreach (var bond in bonds)
            rank += bond.IsEager && bond.Peer < settings.Self ? 1 : 0;
        return rank;
    }
}
