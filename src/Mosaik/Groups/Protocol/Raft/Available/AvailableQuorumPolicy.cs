using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// In Available mode, the quorum is a majority of the connected members, so every side of a partition stays available
/// (docs/protocol/groups.md#elections). Members that abstain are not counted. The restart barrier keeps a restarted member out of elections
/// until enough of its former peers have reconnected.
/// </summary>
internal sealed class AvailableQuorumPolicy(
    RaftSettings settings, BondTable bonds, IRaftMachine machine, RandomSource random, RestartBarrier restartBarrier)
    : QuorumPolicy(machine)
{
    private const int TermSuffixBits = 20;

    private readonly ulong _termSuffix = random.NextBelow(1UL << TermSuffixBits);
    private BootstrapPermit _permit;

    public override bool IsVoter => true;

    public override bool CountsTowardQuorum => !Preference.IsObserver;

    /// <inheritdoc/>
    /// <remarks>
    /// Each node fills the low bits of its terms with a fixed random suffix, so two candidates almost never use the same term, except for
    /// term 1.
    /// </remarks>
    public override Term GetNextTerm(Term current)
    {
        if (current.IsZero)
            return current.Next;
        var next = (current.Value >> TermSuffixBits << TermSuffixBits) | _termSuffix;
        return new Term(next > current.Value ? next : next + (1UL << TermSuffixBits));
    }

    public override bool MayRequestVotes(LogCursor last) => (_permit != BootstrapPermit.Refuse || !last.Index.IsZero) && restartBarrier.AllowsCampaign(last);

    public override void SetBootstrapPermit(BootstrapPermit permit) => _permit = permit;

    public override bool ShouldWithholdVote(LogCursor last) => restartBarrier.IsWaiting;

    public override Vote DecideVote(bool areLogsEqual, bool isRecentlyJoined) =>
        isRecentlyJoined || !areLogsEqual || Preference.IsObserver ? Vote.Abstained : Vote.Granted;

    public override bool IsElected(Election election) => election.HasMajorityOfPresent;

    public override ProgressTracker CreateProgressTracker(Election election, LogCursor last)
    {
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
