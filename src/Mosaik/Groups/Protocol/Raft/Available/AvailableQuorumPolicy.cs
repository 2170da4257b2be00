using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// The election rules of Available mode. Unlike in standard Raft, the quorum is a majority of the connected members (<c>bonds</c>), so every
/// side of a partition stays available (docs/protocol/groups.md#elections). A member can abstain, which removes it from the count.
/// <para>Every member answers vote requests, but an observer (a member that only replicates the log) never grants a vote. The restart
/// barrier keeps a restarted member out of elections until enough of its former peers have reconnected.</para>
/// </summary>
internal sealed class AvailableQuorumPolicy(
    RaftSettings settings, BondTable bonds, IRaftMachine machine, RandomSource random, RestartBarrier restartBarrier)
    : QuorumPolicy(machine)
{
    private const int TermSuffixBits = 20;

    private readonly ulong _termSuffix = random.NextBelow(1UL << TermSuffixBits);
    private BootstrapPermit _permit; // whether this node may start the group with an empty log

    public override bool IsVoter => true;

    public override bool CountsTowardQuorum => !Preference.IsObserver;

    /// <inheritdoc/>
    /// <remarks>
    /// Two sides of a partition can each elect a leader, and their terms should differ. Each node therefore fills the low bits of its terms
    /// with a fixed random suffix. The result is the next higher term with that suffix. The first term is always 1, so that a new node
    /// cannot outrank an existing group with a high random term.
    /// </remarks>
    public override Term GetNextTerm(Term current)
    {
        if (current.IsZero)
            return current.Next;
        var next = (current.Value >> TermSuffixBits << TermSuffixBits) | _termSuffix;
        return new Term(next > current.Value ? next : next + (1UL << TermSuffixBits));
    }

    public override bool MayRequestVotes(LogCursor last)
    {
        var isForbiddenEmptyStart = _permit is BootstrapPermit.Refuse or BootstrapPermit.Wait && last.Index.IsZero;
        return restartBarrier.AllowsCampaign(last) && !isForbiddenEmptyStart; // the barrier first, because it reports the wait
    }

    public override void SetBootstrapPermit(BootstrapPermit permit) => _permit = permit;

    public override bool ShouldWithholdVote(LogCursor last) => restartBarrier.IsWaiting;

    // Called only if the candidate's log is up to date, so unequal logs mean that this member is behind.
    public override Vote DecideVote(bool areLogsEqual, bool isRecentlyJoined) =>
        isRecentlyJoined || !areLogsEqual || Preference.IsObserver ? Vote.Abstained : Vote.Granted;

    public override bool IsElected(Election election) => election.HasMajorityOfPresent;

    public override ProgressTracker CreateProgressTracker(Election election, LogCursor last)
    {
        // The members that counted in the election also count for commits. A granted vote proves that the member's log equals the leader's.
        var progress = new AvailableProgressTracker(settings.LocalId, last);
        foreach (var member in election.Participants)
        {
            var isPresent = member == settings.Member || bonds.Contains(member);
            if (isPresent && !election.HasAbstained(member))
                progress.Acknowledge(member.PeerId, election.HasGranted(member) ? last.Index.Value : 0);
        }

        return progress;
    }
}
