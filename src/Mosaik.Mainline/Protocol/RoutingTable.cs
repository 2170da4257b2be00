namespace Mosaik.Mainline.Protocol;

/// <summary>The Kademlia routing table: known nodes, in buckets by their distance from the local id.</summary>
/// <remarks>
/// The table contains only nodes that have responded to a query. To prevent one host from filling the table, each IP address is limited to
/// one node, or to 8 nodes if their ids are valid for the address ("secure" in BEP 42). A full bucket accepts a new node only if it can
/// evict a node that has not responded for 15 minutes.
/// </remarks>
internal sealed class RoutingTable(NodeId localId)
{
    /// <summary>Kademlia's k: the maximum number of nodes in a bucket or response, and the replication factor for items.</summary>
    public const int BucketSize = 20;

    public static readonly TimeSpan StaleTimeout = TimeSpan.FromMinutes(15);

    // One bucket per bit length of the distance, 0 to 160. In each bucket, the least recently seen node is first.
    private readonly List<Entry>[] _buckets = [.. Enumerable.Range(0, 161).Select(static _ => new List<Entry>())];

    public NodeId LocalId { get; } = localId;

    public int Count => _buckets.Sum(static b => b.Count);

    public IEnumerable<DhtContact> Nodes => _buckets.SelectMany(static b => b).Select(static e => e.Node);

    /// <summary>Adds or refreshes a node that has responded. Returns false if the node is rejected.</summary>
    public bool Add(DhtContact node, TimeSpan now)
    {
        if (node.Id == LocalId)
            return false;
        var bucket = _buckets[LocalId.GetBucketIndex(node.Id)];
        var existingIndex = bucket.FindIndex(e => e.Node.Id == node.Id);
        if (existingIndex >= 0)
        {
            var existingNode = bucket[existingIndex].Node;
            var mayChangeEndPoint = node.IsSecure || (!existingNode.IsSecure && existingNode.EndPoint.Address.Equals(node.EndPoint.Address));
            if (!existingNode.EndPoint.Equals(node.EndPoint) && !mayChangeEndPoint)
                return false;
            bucket.RemoveAt(existingIndex);
            bucket.Add(new Entry(node, now));
            return true;
        }

        if (!IsWithinAddressLimit(Nodes, node))
            return false;
        if (bucket.Count >= BucketSize)
        {
            if (now - bucket[0].SeenAt < StaleTimeout)
                return false;
            bucket.RemoveAt(0);
        }

        bucket.Add(new Entry(node, now));
        return true;
    }

    public IEnumerable<DhtContact> GetClosest(NodeId target) => Nodes.OrderBy(n => n.Id.DistanceTo(target).SortKey).Take(BucketSize);

    /// <summary>
    /// Removes stale nodes. Returns the remaining nodes that need a ping because they have been silent for longer than
    /// <paramref name="idleTimeBeforePing"/>.
    /// </summary>
    public DhtContact[] Prune(TimeSpan now, TimeSpan idleTimeBeforePing)
    {
        foreach (var bucket in _buckets)
            bucket.RemoveAll(e => now - e.SeenAt >= StaleTimeout);
        return [.. _buckets.SelectMany(static b => b).Where(e => now - e.SeenAt > idleTimeBeforePing).Select(static e => e.Node)];
    }

    /// <summary>Rebuilds the table for a new local id.</summary>
    public RoutingTable WithLocalId(NodeId id)
    {
        var table = new RoutingTable(id);
        foreach (var entry in _buckets.SelectMany(static b => b).OrderBy(static e => e.SeenAt))
            table.Add(entry.Node, entry.SeenAt);
        return table;
    }

    /// <summary>Whether a node may be added. Nodes that share an IP address need secure ids with different prefixes, of which 8 exist.</summary>
    public static bool IsWithinAddressLimit(IEnumerable<DhtContact> nodes, DhtContact node) => !nodes.Any(
        other => other.EndPoint.Address.Equals(node.EndPoint.Address)
            && (!node.IsSecure || !other.IsSecure || node.Id.HasSameSecurePrefix(other.Id)));

    private readonly record struct Entry(DhtContact Node, TimeSpan SeenAt);
}
