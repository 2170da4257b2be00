using System.Runtime.CompilerServices;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Caches the definitions (name and configuration) of the Raft groups that peers announce, so that each announcement is decoded once for
/// all local groups. An announcement is part of the peer's entry in the catalog (the membership list). Thread-safe.
/// </summary>
/// <remarks>
/// Rust nodes announce only group ids, so their definitions must be <i>inferred</i>. An id is a hash of the
/// definition. This class hashes a local definition with each plausible voter count, and looks for those candidate ids in the peer's entry.
/// </remarks>
internal sealed class PeerDefinitions
{
    private const int MaxInferredVoters = 15;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<PeerId, PeerAnnouncement> _peers = [];

    // Caches the candidate ids for each definition. Recomputing these hashes on every catalog change would dominate the startup time of a
    // node with many groups.
    private readonly ConditionalWeakTable<GroupDefinition, List<DiscoveredGroup>> _candidateCache = [];
    private object? _lastCatalog;
    private long _version;

    /// <summary>A counter that increases whenever the groups of a peer change.</summary>
    public long Version => Volatile.Read(ref _version);

    public void Refresh(Func<CatalogState> getCatalog)
    {
        lock (_lock)
        {
            var signedEntries = getCatalog().SignedEntries;
            if (ReferenceEquals(signedEntries, _lastCatalog))
                return;
            _lastCatalog = signedEntries;
            var hasChanged = false;
            foreach (var (id, peer) in signedEntries)
            {
                if (_peers.TryGetValue(id, out var announcement) && announcement.TryReuseFor(peer.Entry))
                    continue;
                _peers[id] = new PeerAnnouncement(peer.Entry);

                // A new peer is no change if it has neither groups nor tickets (the attachments that carry definitions).
                hasChanged |= announcement is not null || !peer.Entry.Groups.IsEmpty || !peer.Entry.AllTickets.IsEmpty;
            }

            if (_peers.Count > signedEntries.Count)
            {
                _peers.Keys.Where(id => !signedEntries.ContainsKey(id)).ToList().ForEach(id => _peers.Remove(id));
                hasChanged = true;
            }

            if (hasChanged)
                Volatile.Write(ref _version, _version + 1);
        }
    }

    /// <summary>Returns the peers' groups in a definition's family (those with the same name), ordered by peer.</summary>
    /// <param name="definition">The definition.</param>
    /// <param name="includeInferred">Whether to also match the group ids that peers list without a definition.</param>
    public List<DiscoveredGroup> Find(GroupDefinition definition, bool includeInferred)
    {
        var key = DefinitionCodec.GetFamilyKey(definition.Family);
        List<DiscoveredGroup> matches = [];
        if (!includeInferred)
            _candidateCache.Remove(definition); // frees the candidates, which only inference needs
        lock (_lock)
        {
            foreach (var (id, peer) in _peers)
            {
                matches.AddRange(peer.GroupsByFamily[key]);
                if (!includeInferred || peer.IdsWithoutDefinition.Count == 0)
                    continue;
                var candidates = _candidateCache.GetValue(definition, ComputeCandidates);
                matches.AddRange(candidates.Where(group => peer.IdsWithoutDefinition.Contains(group.Id)).Select(group => group with { Peer = id }));
            }
        }

        return matches;
    }

    /// <summary>Returns the groups that peers announce in a family, ordered by peer.</summary>
    public List<DiscoveredGroup> Find(UniqueId family)
    {
        lock (_lock)
            return [.. _peers.Values.SelectMany(peer => peer.GroupsByFamily[DefinitionCodec.GetFamilyKey(family)])];
    }

    /// <summary>Whether a peer lists itself as a member of a group.</summary>
    public bool IsMember(PeerId peer, GroupId group)
    {
        lock (_lock)
            return _peers.TryGetValue(peer, out var announcement) && announcement.Lists(group);
    }

    /// <summary>Whether a peer announces that it lags in any of its groups.</summary>
    public bool IsLagging(PeerId peer)
    {
        lock (_lock)
        {
            return _peers.TryGetValue(peer, out var announcement)
                && announcement.GroupsByFamily.SelectMany(static family => family).Any(static group => group.HasFlags(GroupStateFlags.Lagging));
        }
    }

    /// <summary>Whether a peer has read its directory, takes part in a definition's group, and also announces a group of another family.</summary>
    public bool HasPeerWithBoth(GroupDefinition definition, UniqueId otherFamily)
    {
        var (key, otherKey) = (DefinitionCodec.GetFamilyKey(definition.Family), DefinitionCodec.GetFamilyKey(otherFamily));
        lock (_lock)
        {
            return _peers.Values.Any(peer => peer.GroupsByFamily.Contains(otherKey) && peer.GroupsByFamily[key].Any(
                group => group.Id == definition.Id && !group.HasFlags(GroupStateFlags.Opening) && !group.HasFlags(GroupStateFlags.Suspended)));
        }
    }

    /// <summary>Returns the peers' groups that match a description (collection kind and types), regardless of their names.</summary>
    public List<DiscoveredGroup> FindByDescription(string description)
    {
        lock (_lock)
            return [.. _peers.Values.SelectMany(static peer => peer.GroupsByFamily).SelectMany(static family => family)
                .Where(group => group.Description == description)];
    }

    /// <summary>
    /// Returns the cluster ids of each peer that announces any. A cluster can have several ids, because the leaders of several groups may
    /// each create one at the same time.
    /// </summary>
    public List<AnnouncedIds> GetClusterIds()
    {
        lock (_lock)
            return [.. _peers.Values.Select(static peer => peer.ClusterIds).Where(static ids => ids.Count > 0)];
    }

    // Computes the ids that the group would have with each voter count. A peer that lists only an id does not report the group's state, so
    // the group is assumed to be bootstrapped.
    private static List<DiscoveredGroup> ComputeCandidates(GroupDefinition definition)
    {
        const GroupStateFlags Flags = GroupStateFlags.Inferred | GroupStateFlags.Bootstrapped | GroupStateFlags.Voter;

        // The safety mode is the setting that holds the voter count. "members: 0" selects the default member limit.
        var safetyModes = Enumerable.Range(0, MaxInferredVoters + 1).Select(static voters => Safety.FromCounts(voters, members: 0))
            .Append(definition.Safety).Distinct();
        return [.. safetyModes.Select(safety => new DiscoveredGroup(GroupIdentity.WithSafety(definition.IdWithoutSafety, safety), safety, Flags))];
    }

    private sealed class PeerAnnouncement
    {
        private PeerEntry _entry;

        public PeerAnnouncement(PeerEntry entry)
        {
            _entry = entry;
            // A ticket is an opaque attachment of a peer entry. This ticket carries the definitions, not a credential.
            var bytes = entry.TicketsOf(Descriptions.GroupDefinitionsClass).FirstOrDefault() is { } ticket ? ticket.Data.Span : [];
            var records = DefinitionCodec.Decode(bytes, entry);
            ClusterIds = DefinitionCodec.DecodeClusterIds(bytes);
            GroupsByFamily = records.ToLookup(static r => r.Family, static r => r.Group);
            IdsWithoutDefinition = [.. entry.Groups];
            IdsWithoutDefinition.ExceptWith(records.Select(static r => r.Group.Id));
        }

        /// <summary>The announced groups, by family key (a hash of their name).</summary>
        public ILookup<ulong, DiscoveredGroup> GroupsByFamily { get; }

        public HashSet<GroupId> IdsWithoutDefinition { get; }

        public AnnouncedIds ClusterIds { get; }

        public bool Lists(GroupId group) => _entry.Groups.Contains(group);

        /// <summary>Stores a newer peer entry with the same content. Returns false if the content has changed.</summary>
        public bool TryReuseFor(PeerEntry entry)
        {
            if (!ReferenceEquals(entry, _entry) && !entry.ContentEquals(_entry))
                return false;
            _entry = entry;
            return true;
        }
    }
}
