using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Classifies a merge from the two causal histories: which entries it covers, and whether other merges overlap with it.</summary>
internal sealed class MergeScope
{
    /// <summary>The remote history is null if a Rust member is involved in a way that makes entry ids ambiguous.</summary>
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

        // A merge that was in progress at the fork point continues in both logs without a further marker.
        var claimed = local.LastMarker > fork.Value ? local.Claimed : open;
        var imported = VersionVector.Union(claimed, inherited);
        Overlaps = IsClaimed || imported.Overlaps(RemoteSeen) || imported.Overlaps(remote.Claimed);
        NeedsVersions = unfinished is not null || (!Missing.IsEmpty && (Overlaps || Math.Max(local.LastMarker, remote.LastMarker) > ForkIndex));
    }

    public UniqueId? LocalLineage { get; }

    public UniqueId? RemoteLineage { get; }

    /// <summary>The last entry that both logs contain.</summary>
    public ulong ForkIndex { get; }

    /// <summary>The merge base: the fork point, or the last local entry that another member has already merged.</summary>
    public ulong BaseIndex { get; }

    /// <summary>The last applied entry of the local log.</summary>
    public ulong LastIndex { get; }

    /// <summary>Whether term and index identify the rolled-back entries on all members. Otherwise, all vectors are empty.</summary>
    public bool HasEntryIds { get; }

    /// <summary>The entries whose changes the local state includes.</summary>
    public VersionVector LocalSeen { get; } = new();

    /// <summary>The entries whose changes the remote snapshot includes.</summary>
    public VersionVector RemoteSeen { get; } = new();

    /// <summary>The entries that the merge adds to the remote history.</summary>
    public VersionVector Missing { get; } = new();

    /// <summary>The missing entries, and those that an unfinished merge has brought into the local log in part.</summary>
    public VersionVector Claim { get; } = new();

    /// <summary>Whether another member is already merging some of the missing entries.</summary>
    public bool IsClaimed { get; }

    /// <summary>Whether other merges may have brought some of the local changes since the merge base into the remote log.</summary>
    public bool Overlaps { get; }

    /// <summary>Whether such an overlap is known, or cannot be ruled out.</summary>
    public bool MayOverlap => Overlaps || IsMixed || Missing.IsEmpty;

    /// <summary>Whether another merge has touched either log since the fork point. Otherwise, all changes are concurrent, and values suffice.</summary>
    public bool NeedsVersions { get; }

    /// <summary>Whether the group has Rust members.</summary>
    public bool IsMixed { get; init; }
}
