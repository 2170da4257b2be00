using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Defines the rules that differ between safety modes: who votes, who may campaign, and what a quorum is.
/// <see cref="AvailableQuorumPolicy"/> counts the connected members, and <see cref="MajorityQuorumPolicy"/> counts the members of a fixed
/// voter set. The virtual members default to Available mode, which has no voter set.
/// </summary>
/// <remarks>
/// An <i>observer</i> is a member that prefers not to lead. If it repeatedly rejects candidates whose logs are behind its own, the group
/// could stay without a leader. The observer then either campaigns as a <i>last resort</i>, or abstains so that such a candidate can win.
/// </remarks>
internal abstract class QuorumPolicy(IRaftMachine machine)
{
    // The number of candidates and leaders rejected for an outdated log since this node last accepted a leader.
    private int _outdatedLogCount;
    private bool _isLastResortCandidate;

    /// <summary>Whether this node takes part in elections. False only for a learner (non-voting member) in Majority mode.</summary>
    public abstract bool IsVoter { get; }

    /// <summary>Whether this node's acknowledgements help to commit entries. True for voters, except for observers in Available mode.</summary>
    public abstract bool CountsTowardQuorum { get; }

    /// <summary>Whether this node is a voter in the last committed configuration.</summary>
    public virtual bool IsCommittedVoter => true;

    /// <summary>Whether the voter set has its target size and all voters are present.</summary>
    public virtual bool IsVoterSetComplete => true;

    /// <summary>
    /// Whether this node's membership is stable: it is already in the voter set, or it is not needed to replace a missing voter.
    /// </summary>
    public virtual bool IsSettled => true;

    public virtual QuorumStatus QuorumStatus => default;

    /// <summary>Whether leader stickiness applies: a node that has recently heard from its leader ignores vote requests.</summary>
    public virtual bool HasLeaderStickiness => false;

    /// <summary>Whether this node never leads, even if it has the most complete log.</summary>
    public bool NeverLeads => Preference.IsObserver && !LeadsAsLastResort;

    /// <summary>
    /// Whether this node abstains instead of rejecting a candidate with an outdated log. A node that never leads does so from the second
    /// such candidate onward, so that it does not block elections.
    /// </summary>
    public bool AbstainsForOutdatedLogs => NeverLeads && _outdatedLogCount > 1;

    /// <summary>Whether this node is willing to start elections, either by preference or as a last resort.</summary>
    public bool IsWillingToCampaign => _isLastResortCandidate || !Preference.IsObserver;

    protected LeadershipPreference Preference => machine.Preference;

    /// <summary>
    /// Whether an observer (a member that prefers not to lead) becomes the leader if no other member can. Always true in Majority mode,
    /// because the observer may hold the only remaining copy of a committed entry.
    /// </summary>
    protected virtual bool LeadsAsLastResort => Preference.IsLastResort;

    /// <summary>In Majority mode, promotes this learner, which has never voted, to a voter.</summary>
    public virtual void BecomeVoter()
    {
        // Without learners, every member is a voter already.
    }

    public void OnLeaderAccepted()
    {
        _isLastResortCandidate = false;
        _outdatedLogCount = 0;
    }

    /// <summary>
    /// Records that a candidate or leader was rejected for its outdated log. An observer campaigns only after the second rejection, so that
    /// other members can win first.
    /// </summary>
    public void OnOutdatedLogRejected() => _isLastResortCandidate |= ++_outdatedLogCount > 1 && LeadsAsLastResort;

    public abstract Term GetNextTerm(Term current);

    /// <summary>Whether this node may campaign now, given the connected members and its last log entry.</summary>
    public abstract bool MayRequestVotes(LogCursor last);

    /// <summary>
    /// Whether to deny a vote even though the candidate's log, which ends at <paramref name="last"/>, is up to date. Majority mode does so to
    /// prevent a forbidden bootstrap. Available mode does so after a restart, while it waits for members that may have newer data.
    /// </summary>
    public abstract bool ShouldWithholdVote(LogCursor last);

    /// <inheritdoc cref="RaftCore.SetBootstrapPermit"/>
    public abstract void SetBootstrapPermit(BootstrapPermit permit);

    /// <summary>Whether a member is known to be outside the current voter set.</summary>
    public virtual bool IsOutsider(GroupMember member) => false;

    /// <summary>Records the term of a candidate that cannot win, so that this node's next candidacy uses a higher term.</summary>
    public virtual void SetTermToExceed(Term requestedTerm)
    {
        // Not needed in Available mode, where candidates use randomized term numbers and do not compete for the same term.
    }

    /// <summary>Decides the vote for a candidate whose log is up to date, if this node has voted for no other candidate in the term.</summary>
    /// <param name="areLogsEqual">Whether both logs end with the same entry.</param>
    /// <param name="isRecentlyJoined">Whether this node has only just joined the group. In Available mode, it then abstains.</param>
    public abstract Vote DecideVote(bool areLogsEqual, bool isRecentlyJoined);

    public abstract bool IsElected(Election election);

    /// <summary>Creates the progress tracker for this node as the new leader, from its election and the last entry of its log.</summary>
    public abstract ProgressTracker CreateProgressTracker(Election election, LogCursor last);

    /// <summary>Raises an event if too few voters are present to elect a leader.</summary>
    public virtual void ReportMissingQuorum()
    {
        // The connected members always form a quorum.
    }

    /// <summary>Called when a bond (the connection to another member) opens.</summary>
    public virtual void OnBondUp(BondView bond)
    {
        // Only Majority mode tracks which voters are connected.
    }

    /// <summary>Called when a bond closes. <paramref name="hasDeparted"/> is true if the member sent a leave notification.</summary>
    public virtual void OnBondDown(GroupMember member, bool hasDeparted)
    {
        // Only Majority mode tracks which voters are connected.
    }
}
