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
/// A node without the setting also collects the ids of any other cluster that it meets, and its announcement does not show that. A node with
/// the setting therefore adopts ids only once, when it finds its cluster.
/// </remarks>
internal sealed class ClusterCore(Guid? configuredId)
{
    /// <summary>The maximum number of ids that a node keeps and announces.</summary>
    public const int MaxIds = 8;

    private Guid? _oldestAnnouncedId; // the oldest id that any peer announces, even a foreign peer
    private HashSet<Guid> _foreignIds = []; // the ids of the peers that share no id with this node

    /// <summary>The ids of this node's cluster, the oldest first. The list is replaced when it changes.</summary>
    public IReadOnlyList<Guid> Ids { get; private set; } = [];

    /// <summary>Whether the node has held data of any quorum-based group since it started.</summary>
    public bool HasData { get; private set; }

    /// <summary>Whether the node has adopted the configured id into <see cref="Ids"/>, or no id is configured.</summary>
    public bool IsConfirmed => configuredId is not { } id || Ids.Contains(id);

    /// <summary>While the configured id is unconfirmed, the id that the node has instead, or else sees on its peers. Otherwise null.</summary>
    public Guid? MismatchedId => IsConfirmed ? null : OwnOrAnnouncedId;

    /// <summary>
    /// Whether the node may bootstrap a quorum-based group. If a cluster id is configured, the node must also hold data from that cluster.
    /// Seeing the id on a peer is not enough, because the only surviving peers may belong to a different service.
    /// </summary>
    public bool AllowsBootstrap => configuredId is null || (IsConfirmed && HasData);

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
    /// Whether a peer may hold the data of another cluster: it shares no id with this node, or it has an id of a peer that shares none. A node
    /// without ids compares the configured id instead. Always false if <c>ClusterId</c> is not set, so such clusters merge when they connect.
    /// </summary>
    public bool IsForeign(IReadOnlyList<Guid> ids) => SharesNoId(ids) || _foreignIds.Overlaps(ids);

    /// <summary>Adds the ids that were read from the data directory or from a restored backup.</summary>
    public void Restore(IEnumerable<Guid> ids, bool hasData)
    {
        HasData = hasData;
        Add(ids);
    }

    /// <summary>Merges the ids that the peers in the catalog announce.</summary>
    public void MergePeerIds(IReadOnlyList<IReadOnlyList<Guid>> idsPerPeer)
    {
        _oldestAnnouncedId = idsPerPeer.SelectMany(static ids => ids).Min(static id => (Guid?)id);

        if (configuredId is not { } expectedId)
        {
            if (HasData || Ids.Count > 0)
                Add(idsPerPeer.SelectMany(static ids => ids));
            return;
        }

        if (!IsConfirmed)
            JoinCluster([.. idsPerPeer.Where(ids => ids.Contains(expectedId))]);
        _foreignIds = [.. idsPerPeer.Where(SharesNoId).SelectMany(static ids => ids)];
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

        // No node has an id yet. Prefer the configured id to a new one, because data and backups from earlier releases have no cluster id.
        var firstId = configuredId ?? createId?.Invoke();
        if (firstId is { } id)
            Add([id]);
    }

    private bool SharesNoId(IReadOnlyList<Guid> ids) =>
        configuredId is { } expectedId && ids.Count > 0 && !ids.Intersect(Ids.DefaultIfEmpty(expectedId)).Any();

    // Adopts the ids that all peers with the configured id announce. An id that only some of them have may be another cluster's.
    private void JoinCluster(List<IReadOnlyList<Guid>> idsPerMember)
    {
        Guid[] commonIds = [.. idsPerMember.Take(1).SelectMany(static ids => ids).Where(id => idsPerMember.TrueForAll(ids => ids.Contains(id)))];

        // A node whose disk comes from another cluster must not bring its data into the configured cluster.
        if (!SharesNoId(commonIds))
            Add(commonIds);
    }

    private void Add(IEnumerable<Guid> ids)
    {
        // If there are too many ids, keep the configured id and the oldest others.
        Guid[] merged = [.. Ids.Union(ids).OrderByDescending(id => id == configuredId).ThenBy(static id => id).Take(MaxIds).Order()];
        if (!merged.SequenceEqual(Ids))
            Ids = merged;
    }
}
