using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Tracks which bootstrap wrote the local entries of term 1, and therefore whether Raft's log matching property holds: that equal index and term
/// identify the same entry (docs/protocol/groups.md#terms-and-lineage).
/// </summary>
/// <param name="bonds">The open bonds.</param>
/// <param name="hasSingleBootstrap">True in Majority, where a group has one bootstrap and log matching always holds.</param>
internal sealed class BootstrapHistory(BondTable bonds, bool hasSingleBootstrap)
{
    /// <summary>The id of the bootstrap; null if the log has no entries of term 1, or the id is unknown.</summary>
    public UniqueId? Lineage { get; private set; }

    /// <summary>Whether the group has ever had a legacy peer. Index and term then do not identify an entry.</summary>
    public bool IsMixed { get; private set; }

    /// <summary>
    /// Whether an index and this term identify the same entry on all members. Legacy peers increment terms by one, so two of them may lead the same
    /// term, and they keep conflicting entries before those that match.
    /// </summary>
    public bool IsUnique(Term term) => hasSingleBootstrap || (term != Term.One && !IsMixed);

    /// <summary>Whether the local entries of term 1 are known to equal the sender's.</summary>
    public bool AgreesWith(BondView sender, UniqueId? lineage) =>

        // Lineages decide if both are known. Otherwise the entries agree only once their bytes have been compared.
        !IsMixed && lineage is not null && Lineage is not null ? lineage == Lineage : sender.SharesBootstrap;

    /// <summary>Whether a lineage is known to belong to a different bootstrap.</summary>
    public bool IsOther(UniqueId? lineage) =>
        !hasSingleBootstrap && !IsMixed && lineage is not null && Lineage is not null && lineage != Lineage;

    /// <summary>Restores the values from the hard state after a restart.</summary>
    public void Restore(UniqueId? lineage, bool isMixed) => (Lineage, IsMixed) = (lineage, isMixed);

    /// <summary>Starts a new lineage, because this node leads term 1.</summary>
    public void Begin(GroupMember self) => Lineage = hasSingleBootstrap ? null : Raft.Lineage.Of(self);

    /// <summary>Records that the local entries of term 1 are now the leader's.</summary>
    public void Adopt(BondView leader, UniqueId? lineage, Term term)
    {
        if (hasSingleBootstrap)
            return;
        leader.SharesBootstrap = true;
        if (leader.IsExtended)
            Lineage = lineage;
        else
            Lineage = term == Term.One ? Raft.Lineage.Of(leader.Member) : null;
    }

    /// <summary>Records that the log now starts at a snapshot of the leader's history.</summary>
    public void Install(BondView leader, UniqueId? lineage)
    {
        if (hasSingleBootstrap)
            return;
        InvalidateComparisons();
        leader.SharesBootstrap = true;
        Lineage = lineage;
    }

    /// <summary>Clears the lineage, because the log no longer has entries of term 1.</summary>
    public void ClearLineage() => Lineage = null;

    /// <summary>Invalidates earlier log comparisons, because the term has changed or entries were removed.</summary>
    public void InvalidateComparisons()
    {
        foreach (var bond in bonds)
            bond.SharesBootstrap = false;
    }

    /// <summary>Records that a legacy peer has joined. A log that is already verified stays verified.</summary>
    /// <param name="verified">The leader whose log is known to match the local one, or null.</param>
    public void BecomeMixed(BondView? verified)
    {
        if (hasSingleBootstrap)
            return;
        if (!IsMixed && verified is not null)
            verified.SharesBootstrap = true;
        IsMixed = true;
    }
}
