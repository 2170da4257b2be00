using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Determines which log entries must be merged after a network partition in which both sides accepted writes. The other side's log
/// (<i>remote</i>) has won. This node's log (<i>local</i>) is rolled back, so its changes must be written again to the remote log.
/// </summary>
/// <remarks>
/// <para>Any member of the losing side may do this, so members coordinate through log entries called <i>markers</i>. One marker <i>claims</i>
/// the entries that a member starts to merge, and another reports them as <i>merged</i>. A <see cref="CausalHistory"/> lists a log's own
/// entries, and the entries that its markers name. A lineage id distinguishes logs that were bootstrapped separately.</para>
/// <para>For example, the logs share entries 1 to 10, the local log ends at 20, and another member has merged 11 to 14. The fork point is then
/// 10, the merge base is 14, and 15 to 20 are missing.</para>
/// </remarks>
internal sealed class MergeScope
{
    /// <summary>
    /// <paramref name="remote"/> is null if term and index do not identify entries uniquely, which can happen if members run Rust mosaik.
    /// <paramref name="unfinishedScope"/> belongs to an earlier merge that is still in progress on this node, whose entries this one inherits.
    /// </summary>
    public MergeScope(
        CausalHistory local, UniqueId? localLineage, CausalHistory? remote, UniqueId? remoteLineage, LogIndex fork, MergeScope? unfinishedScope)
    {
        (LocalLineage, RemoteLineage) = (localLineage, remoteLineage);
        ForkIndex = fork.Value;
        BaseIndex = Math.Max(ForkIndex, remote is null ? 0 : local.FindLastSharedIndex(remote.MergedEntries, localLineage));
        LastIndex = local.Terms.Last.Index.Value;
        Invariant.Always(BaseIndex <= LastIndex, "the merge base is in the local log");
        if (remote is null)
            return;

        // Find the entries that the local state includes and the remote state lacks. A VersionVector is a set of entries, stored as the
        // last entry of each term: (term 5, index 20) means all entries of term 5 up to index 20. So GetTermEndsAfter yields a log's own
        // entries, and SharesTermWith tests whether two sets intersect.
        HasEntryIds = true;
        var logStart = default(LogIndex);
        var inheritedEntries = unfinishedScope?.MissingEntries ?? new();
        RemoteEntries = VersionVector.Union(remote.MergedEntries, remote.GetTermEndsAfter(logStart, remoteLineage));
        LocalEntries = VersionVector.Union(local.MergedEntries, local.GetTermEndsAfter(logStart, localLineage), inheritedEntries);
        var rolledBackEntries = local.GetTermEndsAfter(fork, localLineage);
        MissingEntries = VersionVector.Union(local.MergedEntries, inheritedEntries, rolledBackEntries).Except(RemoteEntries);

        // Decide what this merge claims, and whether another member has claimed some of the missing entries first.
        var openClaims = local.ClaimedEntries.Except(local.MergedEntries); // merges into the local log that never finished
        EntriesToClaim = VersionVector.Union(openClaims.Except(RemoteEntries), MissingEntries);
        IsClaimedByOtherMember = remote.ClaimedEntries.Except(remote.MergedEntries).SharesTermWith(MissingEntries);

        // With three sides, the changes of a third log may have been merged into both the local and the remote log. To detect that, find
        // what the local log may have imported since the fork point. If it has no newer marker, only its unfinished merges qualify.
        var hasMarkerSinceFork = local.LastMarkerIndex > ForkIndex;
        var claimedEntries = hasMarkerSinceFork ? local.ClaimedEntries : openClaims;
        var importedEntries = VersionVector.Union(claimedEntries, inheritedEntries);
        OverlapsOtherMerge = IsClaimedByOtherMember || importedEntries.SharesTermWith(RemoteEntries) || importedEntries.SharesTermWith(remote.ClaimedEntries);
        NeedsKeyVersions = unfinishedScope is not null
            || (!MissingEntries.IsEmpty && (OverlapsOtherMerge || Math.Max(local.LastMarkerIndex, remote.LastMarkerIndex) > ForkIndex));
    }

    public UniqueId? LocalLineage { get; }

    public UniqueId? RemoteLineage { get; }

    /// <summary>The index of the fork point: the last entry that both logs contain.</summary>
    public ulong ForkIndex { get; }

    /// <summary>The merge base: the fork point, or the last local entry that another member has already merged.</summary>
    public ulong BaseIndex { get; }

    /// <summary>The last applied entry of the local log.</summary>
    public ulong LastIndex { get; }

    /// <summary>
    /// Whether the rolled-back entries are uniquely identified by term and index. If false, all version vectors below are empty.
    /// </summary>
    public bool HasEntryIds { get; }

    /// <summary>The entries whose changes the local state includes.</summary>
    public VersionVector LocalEntries { get; } = new();

    /// <summary>The entries whose changes the remote snapshot includes.</summary>
    public VersionVector RemoteEntries { get; } = new();

    /// <summary>The local entries that the remote history lacks, and that this merge adds.</summary>
    public VersionVector MissingEntries { get; } = new();

    /// <summary>
    /// The entries that this merge lists in its claim marker: <see cref="MissingEntries"/>, plus entries from other logs that were only partly
    /// merged into the local log.
    /// </summary>
    public VersionVector EntriesToClaim { get; } = new();

    /// <summary>Whether another member is already merging some of the missing entries.</summary>
    public bool IsClaimedByOtherMember { get; }

    /// <summary>Whether the histories show another merge that may already have copied some of the local changes to the remote log.</summary>
    public bool OverlapsOtherMerge { get; }

    /// <summary>
    /// Whether an overlap is known or cannot be ruled out. It can be ruled out only if missing entries were identified and no member has run
    /// Rust mosaik.
    /// </summary>
    public bool MayOverlapOtherMerge => OverlapsOtherMerge || HasRustMembers || MissingEntries.IsEmpty;

    /// <summary>
    /// Whether the merge must know which entry last wrote each key (its version), because another merge has changed either log since the fork
    /// point. If false, neither side has seen the other's changes, and comparing values is enough.
    /// </summary>
    public bool NeedsKeyVersions { get; }

    /// <summary>Whether the group has had a member without the .NET protocol extensions.</summary>
    public bool HasRustMembers { get; init; }
}
