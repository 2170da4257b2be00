using System.Buffers.Binary;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Keeps a node from joining the wrong cluster or bootstrapping an empty one (docs/protocol/definitions.md#cluster-id). A Raft leader creates
/// a cluster id, which nodes store and announce to their peers. An operator can copy the id into the <c>ClusterId</c> setting
/// (<paramref name="configuredId"/>). Only then does the node reject other clusters, whose peers and ids are called <i>foreign</i>.
/// </summary>
/// <remarks>
/// A cluster can have several ids, because the leaders of different groups may create ids concurrently. Nodes keep all of these ids, so
/// that any id that an operator has copied into the configuration stays valid. The oldest id is the one displayed.
/// </remarks>
internal sealed class ClusterCore(Guid? configuredId)
{
    /// <summary>The maximum number of ids that a node keeps and announces.</summary>
    public const int MaxIds = 8;

    private Guid? _oldestAnnouncedId; // the oldest id that any peer announces, even a foreign peer
    private bool _hasMetConfiguredMember; // whether a peer with the setting has announced one of this node's ids
    private bool _hasStoredId; // whether the data directory had an id at the start

    /// <summary>The ids of this node's cluster, the oldest first. The list is replaced when it changes.</summary>
    public IReadOnlyList<Guid> Ids { get; private set; } = [];

    /// <summary>Whether the node has held data of any quorum-based group since it started.</summary>
    public bool HasData { get; private set; }

    /// <summary>Whether the node has adopted the configured id into <see cref="Ids"/>, or no id is configured.</summary>
    public bool IsConfirmed => configuredId is not { } id || Ids.Contains(id);

    /// <summary>While the configured id is unconfirmed, the id that the node has instead, or else sees on its peers. Otherwise null.</summary>
    public Guid? MismatchedId => IsConfirmed ? null : OwnOrAnnouncedId;

    private Guid? OwnOrAnnouncedId => Ids.Count > 0 ? Ids[0] : _oldestAnnouncedId;

    /// <summary>Creates a version 7 UUID, so that ids sort by creation time.</summary>
    public static Guid NewId(DateTimeOffset now, ulong random)
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteInt64BigEndian(bytes, (now.ToUnixTimeMilliseconds() << 16) | 0x7000); // 48 bits of time, then the version
        BinaryPrimitives.WriteUInt64BigEndian(bytes[8..], (random >> 2) | (1UL << 63)); // the variant bits 10, then 62 random bits
        return new Guid(bytes, bigEndian: true);
    }

    /// <summary>
    /// Whether a peer announces ids, but shares none with this node. A node without ids compares the configured id instead. Always false if
    /// <c>ClusterId</c> is not set, so such clusters merge when they connect.
    /// </summary>
    public bool IsForeign(IReadOnlyList<Guid> ids) =>
        configuredId is { } expectedId && ids.Count > 0 && !ids.Intersect(Ids.DefaultIfEmpty(expectedId)).Any();

    /// <summary>
    /// Whether the node has started with a cluster id, which says that the cluster exists. An id in the data directory says nothing about a
    /// group that is kept in memory, because such a group must start empty after a full stop.
    /// </summary>
    public bool HasStartedWithId(bool isPersisted) => configuredId is not null || (_hasStoredId && isPersisted);

    /// <summary>
    /// Whether the node may bootstrap a group. A configured id must be confirmed. For a quorum-based group, a node that has started with an id
    /// must also hold data from that cluster. Seeing the id on a peer is not enough, because the only surviving peers may belong to a different
    /// service. Other groups need no data, because they can be merged if they are bootstrapped twice.
    /// </summary>
    public bool AllowsBootstrap(bool requiresQuorum, bool isPersisted) => IsConfirmed && (HasData || !requiresQuorum || !HasStartedWithId(isPersisted));

    /// <summary>Records what the data directory contains.</summary>
    public void Start(IEnumerable<Guid> ids, bool hasData)
    {
        Add(ids);
        (HasData, _hasStoredId) = (hasData, Ids.Count > 0);
    }

    /// <summary>Merges the ids that the peers in the catalog announce.</summary>
    public void MergePeerIds(IReadOnlyList<AnnouncedIds> idsPerPeer)
    {
        var hadFoundCluster = configuredId is not null && IsConfirmed;
        _oldestAnnouncedId = idsPerPeer.SelectMany(static ids => ids).Min(static id => (Guid?)id);

        // Adopt the configured id when a peer announces it. The exception is a node whose disk comes from another cluster: it shares no
        // id with that peer (IsForeign), and must not bring its data into the configured cluster.
        if (configuredId is { } expectedId && idsPerPeer.Any(ids => ids.Contains(expectedId) && !IsForeign(ids)))
            Add([expectedId]);

        // A node that already belongs to the cluster also adopts its peers' other ids, except from a peer that announces any foreign id.
        // A node without the setting recognizes such ids too, once it has seen that its own cluster and the other one are both configured.
        _hasMetConfiguredMember |= idsPerPeer.Any(ids => ids.IsConfigured && ids.Intersect(Ids).Any());
        var foreignPeers = idsPerPeer.Where(ids => IsForeign(ids) || (_hasMetConfiguredMember && ids.IsConfigured && !ids.Intersect(Ids).Any()));
        HashSet<Guid> foreignIds = [.. foreignPeers.SelectMany(static ids => ids)];

        // A peer without the setting may have collected the ids of a cluster that this node cannot see. Its ids are needed only once, by a
        // node that replaces it when the setting is first deployed.
        var sources = idsPerPeer.Where(ids => !hadFoundCluster || ids.IsConfigured);
        if (IsConfirmed && (HasData || Ids.Count > 0))
            Add(sources.Where(ids => !foreignIds.Overlaps(ids)).SelectMany(static ids => ids));
    }

    /// <summary>
    /// Called when a quorum-based group is online on this node. <see cref="MergePeerIds"/> must already have received the ids announced by the
    /// group's leader.
    /// </summary>
    /// <param name="createId">Creates an id; null unless this node is the leader.</param>
    public void OnGroupOnline(Func<Guid>? createId)
    {
        HasData |= MismatchedId is null; // data from the wrong cluster does not count
        if (Ids.Count > 0 || _oldestAnnouncedId is not null)
            return;

        // No node has an id yet. Prefer the configured id to a new one, because old data and backups have no cluster id.
        var firstId = configuredId ?? createId?.Invoke();
        if (firstId is { } id)
            Add([id]);
    }

    /// <summary>Adds ids of this node's cluster, such as those of a restored backup.</summary>
    public void Add(IEnumerable<Guid> ids)
    {
        // If there are too many ids, keep the configured id and the oldest others.
        Guid[] merged = [.. Ids.Union(ids).OrderByDescending(id => id == configuredId).ThenBy(static id => id).Take(MaxIds).Order()];
        if (!merged.SequenceEqual(Ids))
            Ids = merged;
    }
}
