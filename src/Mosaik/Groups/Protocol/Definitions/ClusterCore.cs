using System.Buffers.Binary;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Tracks the id of the cluster that a node belongs to, and compares it with the <c>ClusterId</c> setting
/// (docs/protocol/definitions.md#cluster-id).
/// </summary>
/// <remarks>
/// A cluster can have several ids, because the leaders of different groups may create ids concurrently. Nodes keep all of these ids, so
/// that any id that an operator has copied into the configuration stays valid. The oldest id is the one displayed.
/// </remarks>
internal sealed class ClusterCore(Guid? configuredId)
{
    /// <summary>The maximum number of ids that a node keeps and announces.</summary>
    public const int MaxIds = 8;

    private Guid? _oldestOnPeers;

    /// <summary>The ids of this node's cluster, the oldest first. The list is replaced when it changes.</summary>
    public IReadOnlyList<Guid> Ids { get; private set; } = [];

    /// <summary>Whether the node has held data of any quorum-based group since it started.</summary>
    public bool HasData { get; private set; }

    /// <summary>Whether the node has found the configured cluster, or none is configured.</summary>
    public bool IsConfirmed => configuredId is not { } id || Ids.Contains(id);

    /// <summary>The id of the cluster that the node has found, if it differs from the configured id; otherwise null.</summary>
    public Guid? MismatchedId => IsConfirmed ? null : Ids.Count > 0 ? Ids[0] : _oldestOnPeers;

    /// <summary>
    /// Whether the node may bootstrap a quorum-based group. If a cluster id is configured, the node must also hold data from that cluster.
    /// Seeing the id on a peer is not enough, because the only surviving peers may belong to a different service.
    /// </summary>
    public bool AllowsBootstrap => configuredId is null || (IsConfirmed && HasData);

    /// <summary>Creates a version 7 UUID, so that ids sort by creation time.</summary>
    public static Guid NewId(DateTimeOffset now, ulong random)
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteInt64BigEndian(bytes, (now.ToUnixTimeMilliseconds() << 16) | 0x7000);
        BinaryPrimitives.WriteUInt64BigEndian(bytes[8..], (random >> 2) | (1UL << 63));
        return new Guid(bytes, bigEndian: true);
    }

    /// <summary>
    /// Whether a peer with these ids belongs to another cluster. Always false if <c>ClusterId</c> is not set, so such clusters merge when
    /// they connect.
    /// </summary>
    public bool IsForeign(IReadOnlyList<Guid> ids) =>
        configuredId is { } expectedId && ids.Count > 0 && !ids.Intersect(Ids.DefaultIfEmpty(expectedId)).Any();

    /// <summary>Adds the ids that were read from the data directory or from a restored backup.</summary>
    public void Restore(IEnumerable<Guid> ids, bool hasData)
    {
        HasData = hasData;
        Add(ids);
    }

    /// <summary>Merges the ids that the peers in the catalog announce.</summary>
    public void MergePeerIds(IReadOnlyList<IReadOnlyList<Guid>> idsPerPeer)
    {
        _oldestOnPeers = idsPerPeer.SelectMany(static ids => ids).Min(static id => (Guid?)id);

        // Adopt the configured id only from a peer that is not foreign. A node whose data belongs to another cluster must not join the
        // configured cluster just by connecting to it.
        if (configuredId is { } expectedId && idsPerPeer.Any(ids => ids.Contains(expectedId) && !IsForeign(ids)))
            Add([expectedId]);

        // A peer without a ClusterId setting announces the ids of every cluster that it sees, and could therefore bridge two configured
        // clusters. If a peer announces any foreign id, ignore all of its ids. Even an id that the peer created would become common to both
        // clusters.
        HashSet<Guid> foreignIds = [.. idsPerPeer.Where(IsForeign).SelectMany(static ids => ids)];
        if (IsConfirmed && (HasData || Ids.Count > 0))
            Add(idsPerPeer.Where(ids => !foreignIds.Overlaps(ids)).SelectMany(static ids => ids));
    }

    /// <summary>
    /// Called when a quorum-based group is online on this node. <see cref="MergePeerIds"/> must already have received the ids announced by the
    /// group's leader.
    /// </summary>
    /// <param name="createId">Creates an id; null unless this node is the leader.</param>
    public void OnGroupOnline(Func<Guid>? createId)
    {
        HasData |= MismatchedId is null;

        // Data and backups from earlier releases have no cluster id, so they adopt the configured id.
        if (Ids.Count == 0 && _oldestOnPeers is null && (configuredId ?? createId?.Invoke()) is { } id)
            Add([id]);
    }

    private void Add(IEnumerable<Guid> ids)
    {
        // If there are too many ids, keep the configured id and the oldest others.
        Guid[] merged = [.. Ids.Union(ids).OrderBy(id => (id != configuredId, id)).Take(MaxIds).Order()];
        if (!merged.SequenceEqual(Ids))
            Ids = merged;
    }
}
