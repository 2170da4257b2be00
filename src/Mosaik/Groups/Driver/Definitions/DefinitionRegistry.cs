using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Tracks the Raft groups that are open on this node, and publishes them in the node's peer entry (the record that it gossips). Thread-safe.
/// </summary>
/// <remarks>
/// <para>A group's id is a hash of its <i>definition</i>: its name and configuration. Two nodes that configure the same name differently
/// therefore compute different ids. <c>Family</c> identifies the name alone.</para>
/// <para>A node may join an existing group of that name instead of the group that it configured. The current id
/// (<c>registration.Id</c>) then differs from the configured id (<c>registration.Definition.Id</c>).</para>
/// <para>The peer entry has two parts for groups, which are updated atomically:</para>
/// <para>1. The list of current ids, so that other members connect to this node.</para>
/// <para>2. An <i>announcement</i> of each group's definition and state, so that peers do not bootstrap a group that already exists. For
/// the same reason, closed groups (stored on disk but not open) are announced too.</para>
/// </remarks>
internal sealed class DefinitionRegistry(NetworkDiscovery discovery, TimeProvider time)
{
    /// <summary>The maximum number of closed groups that the peer entry announces.</summary>
    public const int MaxClosedGroups = 16;

    private const int MaxPreviouslyOpenIds = 4096;

    // Every update of the peer entry is verified and decoded by all peers. A node with more groups than this therefore batches its announcements
    // of group state changes.
    public const int MaxUnbatchedGroups = 64;
    private static readonly TimeSpan BatchDelayPerGroup = TimeSpan.FromMilliseconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<GroupId, OpenGroupRegistration> _byCurrentId = [];
    private readonly Dictionary<GroupId, OpenGroupRegistration> _byConfiguredId = [];
    private readonly Dictionary<UniqueId, List<OpenGroupRegistration>> _byFamily = [];
    private readonly SortedDictionary<GroupId, (UniqueId Family, DiscoveredGroup Group)> _announcements = [];
    private readonly SortedDictionary<GroupId, (UniqueId Family, DiscoveredGroup Group)> _closedGroups = [];
    private readonly SortedDictionary<GroupId, OpenGroupRegistration> _anchorCandidates = [];

    // The groups that have had a conflict. Opening the other group resolves it, and that group may belong to another family.
    private readonly List<OpenGroupRegistration> _conflicted = [];

    // A group that this node had open itself is not reported as a configuration conflict. The values are the ids without safety.
    private readonly Dictionary<GroupId, GroupId> _previouslyOpenIds = [];
    private readonly Queue<GroupId> _previouslyOpenIdQueue = []; // the same ids, oldest first, for eviction

    private (IReadOnlyList<Guid> Ids, bool IsConfirmed, bool IsConfigured) _cluster = ([], false, false);
    private ITimer? _batchTimer;
    private Ticket? _announcementsTicket; // the encoded announcements; a ticket is an attachment to the peer entry
    private bool _isStopped;

    /// <summary>The decoded announcements of the other nodes.</summary>
    public PeerDefinitions PeerDefinitionCache { get; } = new();

    /// <summary>The groups that the data directory had when the node started, by family.</summary>
    public ILookup<UniqueId, DiscoveredGroup>? StoredAtStart { get; set; }

    /// <summary>Limits concurrent elections and handshakes, and detects a burst: a period in which many groups are starting.</summary>
    public NodePacing Pacing { get; } = new(discovery.Driver.Node.Id, time);

    /// <summary>
    /// An existing group whose quorum this node must reach before it bootstraps another group, or null. This keeps the minority side of a
    /// partition from bootstrapping. The candidates are the bootstrapped groups that use the <c>Replicas</c> setting; the smallest id wins.
    /// </summary>
    public GroupDriver? Anchor
    {
        get
        {
            lock (_lock)
                return _anchorCandidates.Count == 0 ? null : _anchorCandidates.First().Value.Driver;
        }
    }

    /// <summary>Whether the node is leaving the network, so that its peer entry must not change.</summary>
    public bool IsStopped => Volatile.Read(ref _isStopped);

    public int Count
    {
        get
        {
            lock (_lock)
                return _byConfiguredId.Count;
        }
    }

    public GroupDriver? Find(GroupId id)
    {
        lock (_lock)
            return _byCurrentId.GetValueOrDefault(id)?.Driver;
    }

    public GroupId? FindConfiguredId(GroupId currentId)
    {
        lock (_lock)
            return _byCurrentId.GetValueOrDefault(currentId)?.Definition.Id;
    }

    public bool IsOpen(UniqueId family)
    {
        lock (_lock)
            return _byFamily.ContainsKey(family);
    }

    /// <summary>Returns the groups of a name that this node has open, as they were configured, or had stored when it started.</summary>
    public List<DiscoveredGroup> FindLocalGroups(UniqueId family)
    {
        lock (_lock)
        {
            var open = (_byFamily.GetValueOrDefault(family) ?? []).Select(static group => group.Definition);
            return [.. open.Select(static group => new DiscoveredGroup(group.Id, group.Safety, GroupStateFlags.None)), .. StoredAtStart?[family] ?? []];
        }
    }

    /// <summary>Returns the announcements of this node's other open groups with the same name.</summary>
    public List<DiscoveredGroup> FindLocalSiblings(OpenGroupRegistration registration)
    {
        lock (_lock)
        {
            return [.. (_byFamily.GetValueOrDefault(registration.Definition.Family) ?? []).Where(sibling => sibling != registration)
                .Select(sibling => _announcements.GetValueOrDefault(sibling.Definition.Id).Group).OfType<DiscoveredGroup>()];
        }
    }

    /// <summary>Returns the <see cref="GroupDefinition.IdWithoutSafety"/> of each group that is open or was recently closed.</summary>
    public List<GroupId> GetOpenedIdsWithoutSafety()
    {
        lock (_lock)
            return [.. _byConfiguredId.Values.Select(static group => group.IdWithoutSafety), .. _previouslyOpenIds.Values];
    }

    /// <summary>Announces a closed group, unless a group of the same family is open or <see cref="MaxClosedGroups"/> has been reached.</summary>
    public void AnnounceClosed(UniqueId family, DiscoveredGroup group)
    {
        lock (_lock)
        {
            if (!_isStopped && !_byFamily.ContainsKey(family) && TryAddClosed(family, group))
                Publish();
        }
    }

    /// <summary>
    /// Announces the ids of this node's cluster. There can be several, because the leaders of different groups may each create one at the
    /// same time. An unconfirmed id is known only from the node's configuration.
    /// </summary>
    public void AnnounceCluster(IReadOnlyList<Guid> ids, bool isConfirmed, bool isConfigured = true)
    {
        lock (_lock)
        {
            _cluster = (ids, isConfirmed, isConfigured);
            Publish();
        }
    }

    /// <summary>Registers a group under its configured id and adds it to the peer entry.</summary>
    /// <exception cref="EntryLimitException">The group does not fit into the peer entry.</exception>
    /// <exception cref="MosaikConfigurationException">
    /// This node has already joined the group with that id through a different definition.
    /// </exception>
    public OpenGroupRegistration Add(GroupDefinition definition, DiscoveredGroup? initialAnnouncement)
    {
        lock (_lock)
        {
            if (_byCurrentId.TryGetValue(definition.Id, out var other))
            {
                throw new MosaikConfigurationException(nameof(GroupOptions.Safety),
                    $"must be {other.Definition.Safety.SettingValue}, because this node has already opened the group with it");
            }

            var registration = new OpenGroupRegistration(this, definition);
            foreach (var id in _closedGroups.Where(closed => closed.Value.Family == definition.Family).Select(static closed => closed.Key).ToList())
                _closedGroups.Remove(id);
            PublishIdAndAnnouncement(registration, idToPublish: definition.Id, initialAnnouncement);
            _byCurrentId[definition.Id] = _byConfiguredId[definition.Id] = registration;
            if (!_byFamily.TryGetValue(definition.Family, out var family))
                _byFamily[definition.Family] = family = [];
            family.ForEach(static sibling => sibling.OnSiblingOpened()); // the new group may resolve their configuration conflicts
            family.Add(registration);
            _conflicted.ForEach(static other => other.OnSiblingOpened());
            return registration;
        }
    }

    /// <summary>Makes a group with a conflict resolve it again now, and whenever this node opens another group.</summary>
    public void OnConflict(OpenGroupRegistration registration)
    {
        lock (_lock)
        {
            if (!IsRegistered(registration) || _conflicted.Contains(registration))
                return;
            _conflicted.Add(registration);
            registration.OnSiblingOpened(); // the other group may have been opened since the conflict was found
        }
    }

    /// <summary>Removes a group from the registry and from the peer entry's list of groups.</summary>
    public void Remove(OpenGroupRegistration registration)
    {
        lock (_lock)
        {
            if (!IsRegistered(registration))
                return;

            // Keep announcing a group with a majority quorum if its data remains on disk.
            const GroupStateFlags ClosedOnDisk =
                GroupStateFlags.Bootstrapped | GroupStateFlags.Stored | GroupStateFlags.Suspended | GroupStateFlags.Closed;
            if (_announcements.TryGetValue(registration.Definition.Id, out var last)
                && last.Group.Safety is Safety.MajorityProfile && last.Group.HasFlags(GroupStateFlags.Stored))
                TryAddClosed(last.Family, last.Group with { Flags = ClosedOnDisk });
            PublishIdAndAnnouncement(registration, idToPublish: null, announcement: null);
            _byCurrentId.Remove(registration.Id);
            _byConfiguredId.Remove(registration.Definition.Id);
            _anchorCandidates.Remove(registration.Id);
            _conflicted.Remove(registration);
            var family = _byFamily[registration.Definition.Family];
            family.Remove(registration);
            if (family.Count == 0)
                _byFamily.Remove(registration.Definition.Family);
            if (!registration.FollowsWriters && _previouslyOpenIds.TryAdd(registration.Id, registration.IdWithoutSafety))
                _previouslyOpenIdQueue.Enqueue(registration.Id);
            if (_previouslyOpenIdQueue.Count > MaxPreviouslyOpenIds)
                _previouslyOpenIds.Remove(_previouslyOpenIdQueue.Dequeue());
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

    /// <summary>
    /// Changes the id that the group uses. Returns false if another open group on this node has that id, or if the node has left this
    /// group.
    /// </summary>
    public bool TryChangeId(OpenGroupRegistration registration, GroupId id)
    {
        lock (_lock)
        {
            if (!IsRegistered(registration) || IsOpenByOther(registration, id))
                return false;
            _byCurrentId.Remove(registration.Id);
            _anchorCandidates.Remove(registration.Id);
            registration.Id = id;
            _byCurrentId[id] = registration;
            _conflicted.ForEach(static other => other.OnSiblingOpened());
            return true;
        }
    }

    /// <summary>Sets whether the peer entry lists the group's id, and announces <paramref name="group"/> (nothing if null).</summary>
    public void UpdatePeerEntry(OpenGroupRegistration registration, bool isListed, DiscoveredGroup? group, bool canBeAnchor)
    {
        lock (_lock)
        {
            if (!IsRegistered(registration))
                return;
            PublishIdAndAnnouncement(registration, isListed ? registration.Id : default(GroupId?), group);
            if (canBeAnchor)
                _anchorCandidates[registration.Id] = registration;
            else
                _anchorCandidates.Remove(registration.Id);
        }
    }

    /// <summary>Whether another open group on this node has the id, as its current or its configured id.</summary>
    internal bool IsOpenByOther(OpenGroupRegistration registration, GroupId id)
    {
        lock (_lock)
            return (_byCurrentId.TryGetValue(id, out var current) && current != registration)
                || (_byConfiguredId.TryGetValue(id, out var configured) && configured != registration);
    }

    /// <summary>Whether another open group has the id, or a recently closed group had it. A reader's adopted settings do not count.</summary>
    internal bool WasOpenByOther(OpenGroupRegistration registration, GroupId id)
    {
        lock (_lock)
            return _previouslyOpenIds.ContainsKey(id) || (IsOpenByOther(registration, id) && _byCurrentId.GetValueOrDefault(id) is not { FollowsWriters: true });
    }

    private bool IsRegistered(OpenGroupRegistration registration) => _byConfiguredId.GetValueOrDefault(registration.Definition.Id) == registration;

    private bool TryAddClosed(UniqueId family, DiscoveredGroup group)
    {
        if (_closedGroups.Count == MaxClosedGroups && !_closedGroups.ContainsKey(group.Id))
            return false;
        _closedGroups[group.Id] = (family, group);
        return true;
    }

    // In the peer entry's list, idToPublish replaces registration.PublishedId. A null argument removes the id or the announcement.
    private void PublishIdAndAnnouncement(OpenGroupRegistration registration, GroupId? idToPublish, DiscoveredGroup? announcement)
    {
        var configuredId = registration.Definition.Id;
        if (announcement is null)
            _announcements.Remove(configuredId);
        else
            _announcements[configuredId] = (registration.Definition.Family, announcement);
        try
        {
            var hasOnlyStateChanged = idToPublish is not null && idToPublish == registration.PublishedId;
            if (!_isStopped && hasOnlyStateChanged && _announcements.Count > MaxUnbatchedGroups)
                _batchTimer ??= time.CreateTimer(_ => PublishBatch(), null, BatchDelayPerGroup * _announcements.Count, Timeout.InfiniteTimeSpan);
            else
                Publish(registration.PublishedId, idToPublish);
            registration.PublishedId = idToPublish;
            Pacing.OnGroupChanged(configuredId, isStarting: announcement is not null && !announcement.HasFlags(GroupStateFlags.Bootstrapped));
        }
        catch (EntryLimitException)
        {
            _announcements.Remove(configuredId);
            if (registration.Driver is null) // the group is still being opened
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
            Publish();
        }
    }

    /// <summary>Publishes the announcements, and optionally removes one listed group id and adds another.</summary>
    private void Publish(GroupId? oldId = null, GroupId? newId = null)
    {
        if (_isStopped)
            return;
        var records = DefinitionCodec.Encode(_announcements.Values.Concat(_closedGroups.Values), _cluster.Ids, _cluster.IsConfirmed, _cluster.IsConfigured);
        if (_announcementsTicket is null || !_announcementsTicket.Data.Span.SequenceEqual(records))
            _announcementsTicket = records.Length == 0 ? null : new Ticket(Descriptions.GroupDefinitionsClass, records);
        var ticket = _announcementsTicket;
        try
        {
            discovery.ReplaceGroup(oldId, newId, ticket);
        }
        catch (EntryLimitException) when (ticket is not null)
        {
            discovery.ReplaceGroup(oldId, newId, definitions: null); // the ids alone may still fit
        }
    }
}
