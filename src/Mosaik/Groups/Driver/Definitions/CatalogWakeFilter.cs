using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Selects the groups that a catalog update must wake on a node with many groups. Every new group changes the peer entries of its members,
/// so waking all groups would make startup quadratic. The other groups process the update in their next step. Not thread-safe.
/// </summary>
internal sealed class CatalogWakeFilter(GroupsContext context)
{
    // The entries as of the previous update. The catalog's size bounds this table.
    private readonly Dictionary<PeerId, PeerEntry> _entries = [];

    public GroupDriver[] SelectGroups(CatalogUpdate update, GroupDriver[] groups)
    {
        if (groups.Length <= DefinitionRegistry.MaxUnbatchedGroups)
        {
            _entries.Clear();
            return groups;
        }

        HashSet<GroupId> ids = [];
        HashSet<ulong> families = [];
        var affectsAll = !TryCollectChanges(context.LocalId, context.Discovery.Me.Entry, [], []);
        foreach (var peer in update.Added.Concat(update.Updated).Concat(update.Removed).Where(peer => peer != context.LocalId))
            affectsAll |= !TryCollectChanges(peer, context.FindPeerEntry(peer)?.Entry, ids, families);

        // One group for each connected peer is always woken, because bonds deliver the local entry.
        HashSet<PeerId> connectedPeers = [];
        return affectsAll ? groups : Array.FindAll(groups, group =>
        {
            var peerCount = connectedPeers.Count;
            connectedPeers.UnionWith(group.Bonds.Select(static bond => bond.Peer.Id));
            return connectedPeers.Count > peerCount || ids.Contains(group.GroupId) || group.Options.Tickets.Count > 0
                || families.Contains(DefinitionCodec.GetFamilyKey(group.Context.Definition.Family));
        });
    }

    private static ReadOnlySpan<byte> GetDefinitions(PeerEntry entry) =>
        entry.TicketsOf(Descriptions.GroupDefinitionsClass).FirstOrDefault() is { } ticket ? ticket.Data.Span : [];

    private static IEnumerable<Ticket> GetOtherTickets(PeerEntry entry) =>
        entry.Tickets.Values.Where(static ticket => ticket.Class != Descriptions.GroupDefinitionsClass);

    /// <summary>Adds the groups whose announcements have changed. Returns false if the entry has a change that concerns all groups.</summary>
    private bool TryCollectChanges(PeerId peer, PeerEntry? entry, HashSet<GroupId> ids, HashSet<ulong> families)
    {
        _entries.Remove(peer, out var previous);
        if (entry is null)
            return false;
        _entries[peer] = entry;
        if (previous?.Version.Start != entry.Version.Start)
            return false;
        if (previous.ContentEquals(entry))
            return true;
        HashSet<GroupId> changedIds = [.. previous.Groups];
        changedIds.SymmetricExceptWith(entry.Groups);
        ids.UnionWith(changedIds);
        return previous.Address.Equals(entry.Address) && previous.Tags.SetEquals(entry.Tags) && previous.Streams.SetEquals(entry.Streams)
            && GetOtherTickets(previous).SequenceEqual(GetOtherTickets(entry))
            && DefinitionCodec.TryCollectChangedFamilies(GetDefinitions(previous), GetDefinitions(entry), families);
    }
}
