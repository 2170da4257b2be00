using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Who votes, who may ask for votes, and who counts: the question in which the profiles differ. <see cref="AvailableQuorumPolicy"/> answers
/// whoever is bonded, <see cref="MajorityQuorumPolicy"/> the members of a roster.
/// </summary>
/// <remarks>What a leader knows of those who count is its <see cref="ProgressTracker"/>, which <see cref="Elect"/> makes.</remarks>
internal abstract class QuorumPolicy(IRaftMachine machine)
{
    // Of those that wanted to lead since another one did, and lack what this node has.
    private int _shorterLogs;
    private bool _standsIn;

    /// <summary>Whether this process votes, and may lead.</summary>
    public abstract bool IsVoter { get; }

    /// <summary>Whether what this node has of a leader's log counts for that leader.</summary>
    public abstract bool IsCounted { get; }

    /// <summary>Whether this process is among those that count, by what is committed.</summary>
    public virtual bool IsEffective => true;

    /// <summary>Whether all are there that ought to count.</summary>
    public virtual bool IsComplete => true;

    /// <summary>Whether this process has its place among those that count, or none is waiting for it.</summary>
    public virtual bool IsSettled => true;

    /// <summary>Who is there of those that a leader needs.</summary>
    public virtual QuorumStatus QuorumStatus => default;

    /// <summary>Whether who hears a leader does not help to depose it.</summary>
    public virtual bool KeepsLeader => false;

    /// <summary>Whether this node never leads, whatever the others lack.</summary>
    public bool NeverLeads => Preference.IsObserver && !StandsInAtNeed;

    /// <summary>Whether it is left to others to lead, though they may lack what this node has: there are none with more.</summary>
    public bool LeavesItToOthers => NeverLeads && _shorterLogs > 1;

    /// <summary>Whether this node wants to lead, or has to.</summary>
    public bool IsCandidate => _standsIn || !Preference.IsObserver;

    protected LeadershipPreference Preference => machine.Preference;

    /// <summary>Whether one that does not want to lead does it when nobody else can. In Majority what is committed may be here alone.</summary>
    protected virtual bool StandsInAtNeed => Preference.StandsIn;

    /// <summary>Majority: a learner votes from now on. It has voted in no term before.</summary>
    public virtual void BecomeVoter()
    {
        // Who votes already goes on.
    }

    /// <summary>Another node leads.</summary>
    public void NoteLeader() => (_standsIn, _shorterLogs) = (false, 0);

    /// <summary>Nobody leads, and one that wants to lacks what this node has. The first time it is left to others that know as much.</summary>
    public void NoteShorterLog() => _standsIn |= ++_shorterLogs > 1 && StandsInAtNeed;

    /// <summary>The term of the next candidacy.</summary>
    public abstract Term NextTerm(Term current);

    /// <summary>Whether those that are bonded are enough, and not too many, to ask for their votes.</summary>
    /// <param name="last">The last entry of the own log.</param>
    public abstract bool MayAsk(LogCursor last);

    /// <summary>Whether a candidate gets no vote though its log is not shorter: nobody should lead with it yet.</summary>
    /// <param name="last">The last entry of the candidate's log.</param>
    public abstract bool HoldsBack(LogCursor last);

    /// <inheritdoc cref="RaftCore.Permit"/>
    public virtual void Permit(BootstrapPermit permit)
    {
        // Without a quorum every member may bootstrap the group.
    }

    /// <summary>Whether a process is known not to count.</summary>
    public virtual bool IsOutsider(GroupMember member) => false;

    /// <summary>One that cannot win asks for votes in a term: the own candidacy will be above it.</summary>
    public virtual void Outrun(Term asked)
    {
        // Terms are not shared here.
    }

    /// <summary>The answer to a candidate whose log is not shorter than the own one, and that has no rival.</summary>
    /// <param name="isEqual">Whether it ends with the same entry.</param>
    /// <param name="isYoung">Whether this node has just joined.</param>
    public abstract Vote Judge(bool isEqual, bool isYoung);

    /// <summary>Whether the votes are enough.</summary>
    public abstract bool IsElected(Election election);

    /// <summary>What this node needs to know of the others now that it leads.</summary>
    /// <param name="election">Its election.</param>
    /// <param name="last">The last entry of its log.</param>
    public abstract ProgressTracker Elect(Election election, LogCursor last);

    /// <summary>Says so if too few are there to elect anybody.</summary>
    public virtual void ReportMissingQuorum()
    {
        // Whoever is there is enough.
    }

    /// <summary>A process is bonded.</summary>
    public virtual void OnCome(BondView bond)
    {
        // Nobody is missed here.
    }

    /// <summary>The bond with a process has ended.</summary>
    /// <param name="member">The process.</param>
    /// <param name="departed">Whether it said good-bye.</param>
    public virtual void OnGone(GroupMember member, bool departed)
    {
        // Nobody is missed here.
    }
}
