using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Tracks the groups that are open on this node, and announces their ids and definitions (name and configuration) in the node's peer entry.
/// Groups with the same name form a family. Thread-safe.
/// </summary>
/// <remarks>The group ids and the definitions in the peer entry are updated atomically, so peers always see a consistent pair.</remarks>
internal sealed class DefinitionRegistry(NetworkDiscovery discovery, TimeProvider time)
{
    /// <summary>The maximum number of closed groups (stored on disk but not open) that the peer entry announces.</summary>
    public const int MaxClosedGroups = 16;

    private const int MaxFormerIds = 4096;

    // Every update of the peer entry wakes all groups on all peers. A node with more groups than this therefore batches its announcements
    // of group state changes.
    public const int MaxUnbatchedGroups = 64;
    private static readonly TimeSpan BatchDelayPerGroup = TimeSpan.FromMilliseconds(0.5);

    private readonly Lock _lock = new();
    private readonly Dictionary<GroupId, GroupListing> _byId = [];
    private readonly Dictionary<GroupId, GroupListing> _byDefinition = [];
    private readonly Dictionary<UniqueId, List<GroupListing>> _byFamily = [];
    private readonly SortedDictionary<GroupId, (UniqueId Family, GroupSighting Group)> _announced = [];
    private readonly SortedDictionary<GroupId, (UniqueId Family, GroupSighting Group)> _closed = [];
    private readonly SortedDictionary<GroupId, GroupListing> _anchors = [];
    private readonly HashSet<GroupId> _formerIds = [];
    private readonly Queue<GroupId> _formerOrder = [];
    private (IReadOnlyList<Guid> Ids, bool IsConfirmed) _cluster = ([], false);
    private ITimer? _batchTimer;
    private Ticket? _ticket;
    private bool _isStopped;

    public PeerDefinitions Peers { get; } = new();

    /// <summary>
    /// The anchor group: an existing group whose quorum must be reachable before this node bootstraps another group. Of the bootstrapped
    /// groups whose voter count comes from the <c>Replicas</c> setting, this is the group with the smallest id. Null if there is no such
    /// group.
    /// </summary>
    public GroupDriver? Anchor
    {
        get
        {
            lock (_lock)
                return _anchors.Count == 0 ? null : _anchors.First().Value.Driver;
        }
    }

    public int Count
    {
        get
        {
            lock (_lock)
                return _byDefinition.Count;
        }
    }

    public GroupDriver? Find(GroupId id)
    {
        lock (_lock)
            return _byId.GetValueOrDefault(id)?.Driver;
    }

    public bool IsOpen(UniqueId family)
    {
        lock (_lock)
            return _byFamily.ContainsKey(family);
    }

    /// <summary>Announces a closed group, unless a group of the same family is open or <see cref="MaxClosedGroups"/> has been reached.</summary>
    public void AnnounceClosed(UniqueId family, GroupSighting group)
    {
        lock (_lock)
        {
            if (!_isStopped && !_byFamily.ContainsKey(family) && TryAddClosed(family, group))
                Publish(null, null);
        }
    }

    public void AnnounceCluster(IReadOnlyList<Guid> ids, bool isConfirmed)
    {
        lock (_lock)
        {
            _cluster = (ids, isConfirmed);
            if (!_isStopped)
                Publish(null, null);
        }
    }

    /// <summary>Registers a group under its configured id and adds it to the peer entry.</summary>
    /// <exception cref="EntryLimitException">The group does not fit into the peer entry.</exception>
    /// <exception cref="MosaikConfigurationException">
    /// This node has already joined the group with that id through a different definition.
    /// </exception>
    public GroupListing Add(GroupDefinition definition, GroupSighting? first)
    {
        lock (_lock)
        {
            if (_byId.TryGetValue(definition.Id, out var other))
            {
                throw new MosaikConfigurationException(
                    nameof(GroupOptions.Safety), $"must be {other.Definition.Safety.Text}, because this node has already opened the group with it");
            }

            var listing = new GroupListing(this, definition);
            foreach (var id in _closed.Where(closed => closed.Value.Family == definition.Family).Select(static closed => closed.Key).ToList())
                _closed.Remove(id);
            Write(listing, definition.Id, first);
            _byId[definition.Id] = _byDefinition[definition.Id] = listing;
            if (!_byFamily.TryGetValue(definition.Family, out var family))
                _byFamily[definition.Family] = family = [];
            family.ForEach(static sibling => sibling.OnSiblingOpened());
            family.Add(listing);
            return listing;
        }
    }

    /// <summary>Removes a group from the registry and from the peer entry's list of groups.</summary>
    public void Remove(GroupListing listing)
    {
        lock (_lock)
        {
            if (!IsRegistered(listing))
                return;
            if (_announced.GetValueOrDefault(listing.Definition.Id) is (var key, { Safety: Safety.MajorityProfile } last) && last.Has(SightingFacts.Stored))
                TryAddClosed(key, last with { Facts = SightingFacts.Bootstrapped | SightingFacts.Stored | SightingFacts.Suspended | SightingFacts.Closed });
            Write(listing, null, null);
            _byId.Remove(listing.Id);
            _byDefinition.Remove(listing.Definition.Id);
            _anchors.Remove(listing.Id);
            if (_byFamily[listing.Definition.Family] is var family && family.Remove(listing) && family.Count == 0)
                _byFamily.Remove(listing.Definition.Family);
            if (_formerIds.Add(listing.Id))
                _formerOrder.Enqueue(listing.Id);
            if (_formerOrder.Count > MaxFormerIds)
                _formerIds.Remove(_formerOrder.Dequeue());
        }
    }

    /// <summary>Stops updating the peer entry, because the node is leaving the network.</summary>
    public void Stop()
    {
        lock (_lock)
        {
            _isStopped = true;
            _batchTimer?.Dispose();
        }
    }

    /// <inheritdoc cref="GroupListing.TryMove"/>
    internal bool TryMove(GroupListing listing, GroupId id)
    {
        lock (_lock)
        {
            if (!IsRegistered(listing) || IsOpenByOther(listing, id))
                return false;
            _byId.Remove(listing.Id);
            _anchors.Remove(listing.Id);
            _byId[listing.Id = id] = listing;
            return true;
        }
    }

    /// <inheritdoc cref="GroupListing.Announce"/>
    internal void Announce(GroupListing listing, bool isListed, GroupSighting? group, bool isAnchor)
    {
        lock (_lock)
        {
            if (!IsRegistered(listing))
                return;
            Write(listing, isListed ? listing.Id : default(GroupId?), group);
            if (isAnchor)
                _anchors[listing.Id] = listing;
            else
                _anchors.Remove(listing.Id);
        }
    }

    /// <inheritdoc cref="ILocalGroups.IsOpen"/>
    internal bool IsOpenByOther(GroupListing listing, GroupId id)
    {
        lock (_lock)
            return (_byId.GetValueOrDefault(id) ?? listing) != listing || (_byDefinition.GetValueOrDefault(id) ?? listing) != listing;
    }

    /// <inheritdoc cref="ILocalGroups.WasOpen"/>
    internal bool WasOpenByOther(GroupListing listing, GroupId id)
    {
        lock (_lock)
            return _formerIds.Contains(id) || IsOpenByOther(listing, id);
    }

    private bool IsRegistered(GroupListing listing) => _byDefinition.GetValueOrDefault(listing.Definition.Id) == listing;

    private bool TryAddClosed(UniqueId family, GroupSighting group)
    {
        if (_closed.Count == MaxClosedGroups && !_closed.ContainsKey(group.Id))
            return false;
        _closed[group.Id] = (family, group);
        return true;
    }

    private void Write(GroupListing listing, GroupId? id, GroupSighting? group)
    {
        var key = listing.Definition.Id;
        if (group is null)
            _announced.Remove(key);
        else
            _announced[key] = (listing.Definition.Family, group);
        try
        {
            if (!_isStopped && id is not null && id == listing.PublishedId && _announced.Count > MaxUnbatchedGroups)
                _batchTimer ??= time.CreateTimer(_ => PublishBatch(), null, BatchDelayPerGroup * _announced.Count, Timeout.InfiniteTimeSpan);
            else if (!_isStopped)
                Publish(listing.PublishedId, id);
            listing.PublishedId = id;
        }
        catch (EntryLimitException)
        {
            _announced.Remove(key);
            if (listing.Driver is null)
                throw;

            // The peer entry is full. A running group continues unlisted, because members also learn about each other over their existing
            // connections.
        }
    }

    private void PublishBatch()
    {
        lock (_lock)
        {
            _batchTimer?.Dispose();
            _batchTimer = null;
            if (!_isStopped)
                Publish(null, null);
        }
    }

    private void Publish(GroupId? before, GroupId? after)
    {
        var records = DefinitionCodec.Encode(_announced.Values.Concat(_closed.Values), _cluster.Ids, _cluster.IsConfirmed);
        if (_ticket is null || !_ticket.Data.Span.SequenceEqual(records))
            _ticket = records.Length == 0 ? null : new Ticket(Descriptions.GroupDefinitions, records);
        var ticket = _ticket;
        try
        {
            discovery.ReplaceGroup(before, after, ticket);
        }
        catch (EntryLimitException) when (ticket is not null)
        {
            discovery.ReplaceGroup(before, after, null);
        }
    }
}
