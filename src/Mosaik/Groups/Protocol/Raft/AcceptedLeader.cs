using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>What belongs to one leader, as long as this node follows it.</summary>
/// <param name="member">The process; under the same name another one may come back.</param>
/// <param name="term">The term in which it leads.</param>
internal sealed class AcceptedLeader(GroupMember member, Term term)
{
    public GroupMember Member { get; } = member;

    public Term Term { get; } = term;

    /// <summary>When it was heard last; never, once its bond has ended.</summary>
    public TimeSpan HeardAt { get; set; }

    /// <summary>Majority: the greatest round it has named.</summary>
    public ulong HighestRound { get; set; }

    /// <summary>
    /// Whether it lacks what is committed here, and that is here still. Whoever may lead has refused such a leader.
    /// </summary>
    public bool IsBehind { get; set; }

    /// <summary>Whether the own log is its log, as far as that is known here.</summary>
    public bool IsVerified { get; set; }

    /// <summary>Whether the last step of a catch-up has ended before the entries that the leader has committed.</summary>
    public bool IsLagging { get; set; }

    /// <summary>While it rests, and this node with it: whether it was told that this node counts. Null = it is expected to be heard.</summary>
    public bool? QuiescentAsVoter { get; set; }

    /// <summary>What makes the own log its log; null = it is, or nothing is known yet.</summary>
    public ISyncCatchUp? CatchUp { get; set; }

    /// <summary>What it will be told at the end of the turn.</summary>
    public Answer? Pending { get; private set; }

    /// <summary>The index of the last answer: the end of its log, as far as it is verified here.</summary>
    public ulong Told { get; private set; }

    /// <summary>The answer of which it has got a part only, because the rest was not on the disk yet.</summary>
    public Answer? Owed { get; set; }

    /// <summary>More is on the disk.</summary>
    public void TellOwed() => Pending ??= Owed;

    /// <summary>Answers are cumulative: the last one of a turn says everything.</summary>
    public void Tell(BondView bond, ulong index, Vote vote) => Pending = new Answer(bond, Told = index, vote);

    /// <summary>It is told now.</summary>
    public void OnTold() => Pending = null;

    /// <summary>It is followed no more. What it is remembered for takes no room.</summary>
    public void End() => (CatchUp, IsVerified) = (null, false);

    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Answer(BondView To, ulong Index, Vote Vote);
}
