using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// In Available mode, the quorum is a majority of the connected members, so every side of a partition stays available
/// (docs/protocol/groups.md#elections).
/// </summary>
internal sealed class AvailableQuorumPolicy(
    RaftSettings settings, BondTable bonds, IRaftMachine machine, RandomSource random, RestartBarrier restartBarrier)
    : QuorumPolicy(machine)
{
    private const int StripeBits = 20;

    private readonly ulong _stripe = random.NextBelow(1UL << StripeBits);
    private BootstrapPermit _permit;

    public override bool IsVoter => true;

    public override bool IsCounted => !Preference.IsObserver;

    /// <inheritdoc/>
    /// <remarks>
    /// Each node fills the low bits of its terms with a fixed random suffix, so two candidates almost never use the same term above 1.
    /// </remarks>
    public override Term NextTerm(Term current)
    {
        if (current.IsZero)
            return current.Next;
        var next = (current.Value >> StripeBits << StripeBits) | _stripe;
        return new Term(next > current.Value ? next : next + (1UL << StripeBits));
    }

    public override bool MayRequestVotes(LogCursor last) => (_permit != BootstrapPermit.Refuse || !last.Index.IsZero) && restartBarrier.Allows(last);

    public override void Permit(BootstrapPermit permit) => _permit = permit;

    public override bool WithholdsVote(LogCursor last) => restartBarrier.IsWaiting;

    public override Vote DecideVote(bool isEqual, bool isRecentlyJoined) =>
        isRecentlyJoined || !isEqual || Preference.IsObserver ? Vote.Abstained : Vote.Granted;

    public override bool IsElected(Election election) => election.HasMajorityOfPresent;

    public override ProgressTracker Elect(Election election, LogCursor last)
    {
        var progress = new AvailableProgressTracker(settings.Self, last);
        foreach (var member in election.Requested)
        {
            var isPresent = member == settings.Member || bonds.Contains(member);
            if (isPresent && !election.IsAbstained(member))
                progress.Acknowledge(member.PeerId, election.IsGranted(member) ? last.Index.Value : 0);
        }

        return progress;
    }
}
