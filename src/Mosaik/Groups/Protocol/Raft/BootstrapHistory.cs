using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Tracks whether Raft's log matching property holds, meaning that an index and a term identify the same entry on all members.
/// <para>In Available mode, which needs no fixed quorum, nodes that cannot reach each other may each bootstrap (create) the same group. Later
/// terms have a random part that makes them unique, but every bootstrap starts with term 1. An id, the <i>lineage</i>, therefore records which
/// bootstrap wrote the local entries of term 1 (docs/protocol/groups.md#terms-and-lineage).</para>
/// </summary>
/// <param name="bonds">The open connections to other members.</param>
/// <param name="hasSingleBootstrap">True in Majority mode (standard Raft), where log matching always holds.</param>
internal sealed class BootstrapHistory(BondTable bonds, bool hasSingleBootstrap)
{
    /// <summary>The id of the bootstrap; null if the log has no entries of term 1, or the id is unknown.</summary>
    public UniqueId? Lineage { get; private set; }

    /// <summary>
    /// Whether the group has ever had a Rust peer (one without the .NET extensions). If so, log matching does not
    /// hold.
    /// </summary>
    public bool HasHadRustPeer { get; private set; }

    /// <summary>
    /// Whether log matching holds for entries of this term. Rust peers break it in two ways. Their terms have no random part, so two leaders
    /// can share a term. They can also keep conflicting entries that precede a matching entry.
    /// </summary>
    public bool HasLogMatching(Term term) => hasSingleBootstrap || (term != Term.One && !HasHadRustPeer);

    /// <summary>
    /// Whether the local entries of term 1 are known to equal the sender's entries. The lineage ids decide if both are known and reliable.
    /// Otherwise <c>SharesBootstrap</c> decides, which records that the local log was already compared with that peer's log, or copied from it.
    /// </summary>
    public bool AgreesWith(BondView sender, UniqueId? lineage) =>
        !HasHadRustPeer && lineage is not null && Lineage is not null ? lineage == Lineage : sender.SharesBootstrap;

    /// <summary>Whether a lineage is known to belong to a different bootstrap.</summary>
    public bool IsDifferentLineage(UniqueId? lineage) =>
        !hasSingleBootstrap && !HasHadRustPeer && lineage is not null && Lineage is not null && lineage != Lineage;

    public void Restore(UniqueId? lineage, bool hasHadRustPeer) => (Lineage, HasHadRustPeer) = (lineage, hasHadRustPeer);

    /// <summary>Starts a new lineage, because this node is the leader of term 1.</summary>
    public void StartLineage(GroupMember self) => Lineage = hasSingleBootstrap ? null : Raft.Lineage.Compute(self);

    /// <summary>Records that the local entries of term 1 now match the leader's entries.</summary>
    public void AdoptLineage(BondView leader, UniqueId? lineage, Term term)
    {
        if (hasSingleBootstrap)
            return;

        // A Rust leader sends no lineage id. The id can be computed only in term 1, whose leader has bootstrapped the group.
        leader.SharesBootstrap = true;
        if (leader.SupportsExtensions)
            Lineage = lineage;
        else
            Lineage = term == Term.One ? Raft.Lineage.Compute(leader.Member) : null;
    }

    /// <summary>Records that the local log now starts at a snapshot of the leader's log.</summary>
    public void OnSnapshotInstalled(BondView leader, UniqueId? lineage)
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

    /// <summary>
    /// Records that a Rust peer has joined. If the local log is already known to match the leader's log, it need not be compared again.
    /// </summary>
    /// <param name="verifiedLeader">The leader whose log is known to match the local one, or null.</param>
    public void OnRustPeerJoined(BondView? verifiedLeader)
    {
        if (hasSingleBootstrap)
            return;
        if (!HasHadRustPeer && verifiedLeader is not null)
            verifiedLeader.SharesBootstrap = true;
        HasHadRustPeer = true;
    }
}
