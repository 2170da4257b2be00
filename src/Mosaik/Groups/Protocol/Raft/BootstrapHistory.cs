using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Which founding the own entries of term 1 belong to, and so what an index and a term say about the entry of another member
/// (docs/protocol/groups.md#terms-and-lineage).
/// </summary>
/// <param name="bonds">The bonds.</param>
/// <param name="isOnly">Majority: there is one founding, and an index and a term name one entry everywhere.</param>
internal sealed class BootstrapHistory(BondTable bonds, bool isOnly)
{
    /// <summary>The lineage of the founding; null when there are no entries of term 1, or it is not known.</summary>
    public UniqueId? Lineage { get; private set; }

    /// <summary>Whether there was ever a plain member: what it led proves less than it seems.</summary>
    public bool IsMixed { get; private set; }

    /// <summary>
    /// Whether one index and this term name one entry everywhere. Rust members count terms up by one, so that two may lead the same
    /// one, and keep entries that differ below those that they agree on.
    /// </summary>
    public bool IsUnique(Term term) => isOnly || (term != Term.One && !IsMixed);

    /// <summary>Whether own entries of term 1 are known to be the sender's.</summary>
    public bool AgreesWith(BondView sender, UniqueId? lineage) =>

        // Lineages decide where both are known; elsewhere the bytes have been compared, or not yet.
        !IsMixed && lineage is not null && Lineage is not null ? lineage == Lineage : sender.SharesBootstrap;

    /// <summary>Whether entries of a lineage are known to be of another founding.</summary>
    public bool IsOther(UniqueId? lineage) =>
        !isOnly && !IsMixed && lineage is not null && Lineage is not null && lineage != Lineage;

    /// <summary>What this node knew before it was started again.</summary>
    public void Restore(UniqueId? lineage, bool isMixed) => (Lineage, IsMixed) = (lineage, isMixed);

    /// <summary>This node leads term 1.</summary>
    public void Begin(GroupMember self) => Lineage = isOnly ? null : Raft.Lineage.Of(self);

    /// <summary>The own entries of term 1 are the leader's from now on.</summary>
    public void Adopt(BondView leader, UniqueId? lineage, Term term)
    {
        if (isOnly)
            return;
        leader.SharesBootstrap = true;
        if (leader.IsExtended)
            Lineage = lineage;
        else
            Lineage = term == Term.One ? Raft.Lineage.Of(leader.Member) : null;
    }

    /// <summary>The log stands on a state of the leader's from now on.</summary>
    public void Install(BondView leader, UniqueId? lineage)
    {
        if (isOnly)
            return;
        ForgetComparisons();
        leader.SharesBootstrap = true;
        Lineage = lineage;
    }

    /// <summary>There are no entries of term 1 any more.</summary>
    public void Forget() => Lineage = null;

    /// <summary>What was compared says nothing any more: the term is over, or entries were removed.</summary>
    public void ForgetComparisons()
    {
        foreach (var bond in bonds)
            bond.SharesBootstrap = false;
    }

    /// <summary>A plain member is there. What was verified until now stays so.</summary>
    /// <param name="verified">The leader whose entries the own ones are; null = that is not known.</param>
    public void BecomeMixed(BondView? verified)
    {
        if (isOnly)
            return;
        if (!IsMixed && verified is not null)
            verified.SharesBootstrap = true;
        IsMixed = true;
    }
}
