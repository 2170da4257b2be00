using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Selects the Raft groups whose event loops must wake when the catalog (the entries that all peers gossip about themselves) changes. Every new
/// group changes the entries of its members, so waking all groups would make startup quadratic. Not thread-safe.
/// </summary>
/// <remarks>
/// An entry lists the ids of the peer's groups, and carries <i>tickets</i>: credentials and other metadata. One ticket holds the definitions
/// (settings) of those groups. Groups with the same name form a <i>family</i>, and watch each other's definitions for conflicts. If only ids
/// and definitions have changed, the unaffected groups keep sleeping, and see the change when they next run. Any other change wakes all groups.
/// </remarks>
internal sealed class CatalogWakeFilter(GroupsContext context)
{
    // The entries as of the previous update. The catalog's size bounds this table.
    private readonly Dictionary<PeerId, PeerEntry> _previousEntries = [];

    public GroupDriver[] SelectGroups(CatalogUpdate update, GroupDriver[] groups)
    {
        // With few groups, waking all of them is cheap.
        if (groups.Length <= DefinitionRegistry.MaxUnbatchedGroups)
        {
            _previousEntries.Clear();
            return groups;
        }

        // The local entry is checked only for changes that concern all groups, so its changed ids and families are discarded.
        var affectsAll = !TryCollectAffectedGroups(context.LocalId, context.Discovery.Me.Entry, ids: [], families: []);
        HashSet<GroupId> changedIds = [];
        HashSet<ulong> changedFamilies = [];
        foreach (var peer in update.Added.Concat(update.Updated).Concat(update.Removed).Where(peer => peer != context.LocalId))
            affectsAll |= !TryCollectAffectedGroups(peer, context.FindPeerEntry(peer)?.Entry, changedIds, changedFamilies);
        if (affectsAll)
            return groups;

        HashSet<PeerId> reachedPeers = [];
        return Array.FindAll(groups, group =>
        {
            // A woken group sends the local entry over its bonds (connections to members), so wake one group for each connected peer.
            var previousCount = reachedPeers.Count;
            reachedPeers.UnionWith(group.Bonds.Select(static bond => bond.Peer.Id));
            var reachesNewPeer = reachedPeers.Count > previousCount;
            var validatesCredentials = group.Options.Tickets.Count > 0; // the group's validators may inspect any part of an entry
            if (reachesNewPeer || validatesCredentials)
                return true;
            return changedIds.Contains(group.GroupId) || changedFamilies.Contains(DefinitionCodec.GetFamilyKey(group.Context.Definition.Family))
                || (group.Context.Variants is { } variants && changedFamilies.Contains(DefinitionCodec.GetFamilyKey(variants.HostedFamily)));
        });
    }

    private static ReadOnlySpan<byte> GetDefinitions(PeerEntry entry) =>
        entry.TicketsOf(Descriptions.GroupDefinitionsClass).FirstOrDefault() is { } ticket ? ticket.Data.Span : [];

    private static IEnumerable<Ticket> GetOtherTickets(PeerEntry entry) =>
        entry.AllTickets.Values.Where(static ticket => ticket.Class != Descriptions.GroupDefinitionsClass);

    /// <summary>Adds the ids and families that have changed in a peer's entry. Returns false if a change concerns all groups.</summary>
    private bool TryCollectAffectedGroups(PeerId peer, PeerEntry? entry, HashSet<GroupId> ids, HashSet<ulong> families)
    {
        _previousEntries.Remove(peer, out var previous);
        if (entry is null)
            return false; // the peer has left
        _previousEntries[peer] = entry;
        if (previous is null || previous.Version.Start != entry.Version.Start)
            return false; // the peer is new or has restarted
        if (previous.ContentEquals(entry))
            return true;
        HashSet<GroupId> changedIds = [.. previous.Groups];
        changedIds.SymmetricExceptWith(entry.Groups);
        ids.UnionWith(changedIds);
        if (!previous.Address.Equals(entry.Address) || !previous.Tags.SetEquals(entry.Tags) || !previous.Streams.SetEquals(entry.Streams))
            return false;
        return GetOtherTickets(previous).SequenceEqual(GetOtherTickets(entry))
            && DefinitionCodec.TryCollectChangedFamilies(GetDefinitions(previous), GetDefinitions(entry), families);
    }
}
