using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Determines which log entries must be merged after a network partition, and whether other merges cover some of the same entries. It
/// compares the causal histories of the rolled-back local log and the winning remote log.
/// </summary>
/// <remarks>
/// A causal history lists a log's own entries, and the entries of other logs that a member has started to merge into it (<i>claimed</i>) or
/// finished merging (<i>merged</i>). Members record both steps in log entries called <i>markers</i>. For example, the logs share entries 1
/// to 10, the local log ends at 20, and another member has merged 11 to 14. The fork point is then 10, the merge base is 14, and 15 to 20
/// are missing. A lineage id distinguishes logs that were bootstrapped separately.
/// </remarks>
internal sealed class MergeScope
{
    /// <summary>
    /// <paramref name="remote"/> is null if Rust members make it impossible to identify entries by term and index.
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

        // Find the entries that the local state includes and the remote state lacks. A VersionVector is a set of entries, and
        // GetTermEndsAfter returns the set of a log's own entries after an index.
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
        IsClaimed = remote.ClaimedEntries.Except(remote.MergedEntries).SharesTermWith(MissingEntries);

        // Detect overlapping merges. Entries that the local log imported from a third log may have reached the remote log too. Without a
        // marker since the fork point, only the merges that were still open at the fork point can have imported entries.
        var hasMarkerSinceFork = local.LastMarkerIndex > ForkIndex;
        var claimedEntries = hasMarkerSinceFork ? local.ClaimedEntries : openClaims;
        var importedEntries = VersionVector.Union(claimedEntries, inheritedEntries);
        OverlapsOtherMerge = IsClaimed || importedEntries.SharesTermWith(RemoteEntries) || importedEntries.SharesTermWith(remote.ClaimedEntries);
        NeedsVersions = unfinishedScope is not null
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
    public bool IsClaimed { get; }

    /// <summary>Whether the histories show another merge that may already have copied some of the local changes to the remote log.</summary>
    public bool OverlapsOtherMerge { get; }

    /// <summary>Whether <see cref="OverlapsOtherMerge"/> is true, or the histories are insufficient to rule out an overlap.</summary>
    public bool MayOverlapOtherMerge => OverlapsOtherMerge || HasRustMembers || MissingEntries.IsEmpty;

    /// <summary>
    /// Whether per-key versions are needed, because another merge has changed either log since the fork point. If false, all local and
    /// remote changes are concurrent, and comparing values is enough.
    /// </summary>
    public bool NeedsVersions { get; }

    public bool HasRustMembers { get; init; }
}
