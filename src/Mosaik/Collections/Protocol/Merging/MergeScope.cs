using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Determines which log entries must be merged after a network partition, and whether other merges cover some of the same entries. It
/// compares the causal histories of the rolled-back local log and the winning remote log.
/// </summary>
internal sealed class MergeScope
{
    /// <summary>
    /// Compares the two histories. <paramref name="remote"/> is null if Rust members make it impossible to identify entries by term and
    /// index.
    /// </summary>
    public MergeScope(CausalHistory local, UniqueId? localLineage, CausalHistory? remote, UniqueId? remoteLineage, LogIndex fork, MergeScope? unfinished)
    {
        (LocalLineage, RemoteLineage) = (localLineage, remoteLineage);
        ForkIndex = fork.Value;
        BaseIndex = Math.Max(ForkIndex, remote is null ? 0 : local.LastIn(remote.Merged, localLineage));
        LastIndex = local.Terms.Last.Index.Value;
        Invariant.Always(BaseIndex <= LastIndex, "the merge base is in the local log");
        if (remote is null)
            return;

        HasEntryIds = true;
        var inherited = unfinished?.Missing ?? new();
        RemoteSeen = VersionVector.Union(remote.Merged, remote.After(default, remoteLineage));
        LocalSeen = VersionVector.Union(local.Merged, local.After(default, localLineage), inherited);
        Missing = VersionVector.Union(local.Merged, inherited, local.After(fork, localLineage)).Beyond(RemoteSeen);
        var open = local.Claimed.Beyond(local.Merged);
        Claim = VersionVector.Union(open.Beyond(RemoteSeen), Missing);
        IsClaimed = remote.Claimed.Beyond(remote.Merged).Overlaps(Missing);

        // A merge that was in progress when the logs diverged continues in both logs, even if no later marker shows it.
        var claimed = local.LastMarker > fork.Value ? local.Claimed : open;
        var imported = VersionVector.Union(claimed, inherited);
        Overlaps = IsClaimed || imported.Overlaps(RemoteSeen) || imported.Overlaps(remote.Claimed);
        NeedsVersions = unfinished is not null || (!Missing.IsEmpty && (Overlaps || Math.Max(local.LastMarker, remote.LastMarker) > ForkIndex));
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
    public VersionVector LocalSeen { get; } = new();

    /// <summary>The entries whose changes the remote snapshot includes.</summary>
    public VersionVector RemoteSeen { get; } = new();

    /// <summary>The local entries that the remote history lacks, and that this merge adds.</summary>
    public VersionVector Missing { get; } = new();

    /// <summary>
    /// The entries that this merge lists in its claim marker: <see cref="Missing"/>, plus entries from other logs that were only partly
    /// merged into the local log.
    /// </summary>
    public VersionVector Claim { get; } = new();

    /// <summary>Whether another member is already merging some of the missing entries.</summary>
    public bool IsClaimed { get; }

    /// <summary>Whether the histories show another merge that may already have copied some of the local changes to the remote log.</summary>
    public bool Overlaps { get; }

    /// <summary>Whether <see cref="Overlaps"/> is true, or the histories are insufficient to rule out an overlap.</summary>
    public bool MayOverlap => Overlaps || HasRustMembers || Missing.IsEmpty;

    /// <summary>
    /// Whether per-key versions are needed, because another merge has changed either log since the fork point. If false, all local and
    /// remote changes are concurrent, and comparing values is enough.
    /// </summary>
    public bool NeedsVersions { get; }

    public bool HasRustMembers { get; init; }
}
