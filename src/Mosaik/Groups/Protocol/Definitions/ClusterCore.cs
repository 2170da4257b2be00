using System.Buffers.Binary;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>The id of a node's cluster, and how it compares with the configured one (docs/protocol/definitions.md#cluster-id).</summary>
/// <remarks>
/// Leaders of several groups may each create an id before they hear of each other. The nodes keep all of them, so a value that an operator
/// has copied stays valid, and they show the oldest.
/// </remarks>
/// <param name="configured">The value of <c>ClusterId</c>, or null.</param>
internal sealed class ClusterCore(Guid? configured)
{
    /// <summary>The number of ids that a node keeps and announces.</summary>
    public const int MaxIds = 8;

    private Guid? _oldestOnPeers;

    /// <summary>The ids of this node's cluster, the oldest first. The list is replaced when it changes.</summary>
    public IReadOnlyList<Guid> Ids { get; private set; } = [];

    /// <summary>Whether the node has had the data of a group with a quorum since it started.</summary>
    public bool HasData { get; private set; }

    /// <summary>Whether the node has found the configured cluster, or none is configured.</summary>
    public bool IsConfirmed => configured is not { } id || Ids.Contains(id);

    /// <summary>The cluster that the node has found instead of the configured one, or null.</summary>
    public Guid? Other => IsConfirmed ? null : Ids.Count > 0 ? Ids[0] : _oldestOnPeers;

    /// <summary>Whether the node may bootstrap a group with a quorum. Finding the cluster is not enough, because another service may be all that is left of it.</summary>
    public bool AllowsBootstrap => configured is null || (IsConfirmed && HasData);

    /// <summary>Creates a UUID of version 7, which sorts by its time.</summary>
    public static Guid NewId(DateTimeOffset now, ulong random)
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteInt64BigEndian(bytes, (now.ToUnixTimeMilliseconds() << 16) | 0x7000);
        BinaryPrimitives.WriteUInt64BigEndian(bytes[8..], (random >> 2) | (1UL << 63));
        return new Guid(bytes, bigEndian: true);
    }

    /// <summary>Whether a peer with these ids belongs to another cluster. Without the setting, clusters that meet become one.</summary>
    public bool IsForeign(IReadOnlyList<Guid> ids) => configured is { } wanted && ids.Count > 0 && !ids.Intersect(Ids.DefaultIfEmpty(wanted)).Any();

    /// <summary>Loads the ids from the data directory at startup.</summary>
    public void Restore(IEnumerable<Guid> ids, bool hasData)
    {
        HasData = hasData;
        Add(ids);
    }

    /// <summary>Merges the ids that the peers in the catalog announce.</summary>
    public void OnPeers(IReadOnlyList<IReadOnlyList<Guid>> peers)
    {
        _oldestOnPeers = peers.SelectMany(static ids => ids).Min(static id => (Guid?)id);

        // A data directory of another cluster must not become part of the configured cluster merely by connecting to it.
        if (configured is { } wanted && peers.Any(ids => ids.Contains(wanted) && !IsForeign(ids)))
            Add([wanted]);

        // A node without the setting announces the ids of every cluster that it sees, which must not unite two configured ones.
        // Its own id is ignored too, because both clusters would otherwise have that id in common.
        HashSet<Guid> foreign = [.. peers.Where(IsForeign).SelectMany(static ids => ids)];
        if (IsConfirmed && (HasData || Ids.Count > 0))
            Add(peers.Where(ids => !foreign.Overlaps(ids)).SelectMany(static ids => ids));
    }

    /// <summary>
    /// Called when a group with a quorum is online on this node, after <see cref="OnPeers"/> has received its leader's announcement.
    /// </summary>
    /// <param name="newId">Creates an id; null unless this node is the leader.</param>
    public void OnGroupOnline(Func<Guid>? newId)
    {
        HasData |= Other is null;

        // An earlier version and its backups keep no id, so such data takes the configured one.
        if (Ids.Count == 0 && _oldestOnPeers is null && (configured ?? newId?.Invoke()) is { } id)
            Add([id]);
    }

    private void Add(IEnumerable<Guid> ids)
    {
        Guid[] merged = [.. Ids.Union(ids).OrderBy(id => (id != configured, id)).Take(MaxIds).Order()];
        if (!merged.SequenceEqual(Ids))
            Ids = merged;
    }
}
