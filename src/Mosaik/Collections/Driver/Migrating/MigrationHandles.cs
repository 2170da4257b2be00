using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// A migration copies an old collection (the source) into a new one (the target). This record holds what the migration keeps open
/// besides the target.
/// </summary>
/// <param name="Source">The old collection.</param>
/// <param name="Progress">Stores the <see cref="MigrationRecord"/>.</param>
internal sealed record MigrationHandles(CollectionReader Source, IMigrationProgress Progress) : IAsyncDisposable
{
    /// <summary>Returns the recorded progress, or null if there is none or it cannot be read on this node.</summary>
    public MigrationRecord? ReadRecord() => Progress.Read() is { } text ? MigrationRecord.Parse(text) : null;

    /// <summary>Returns the peers that can write to a collection but are not configured with the migration.</summary>
    /// <param name="collection">The source or the target.</param>
    /// <param name="context">The local node's context.</param>
    /// <param name="includesUnbonded">
    /// Whether to include peers that advertise the collection but have no bond (group connection) to this node or its leader. Such peers may have crashed
    /// long ago.
    /// </param>
    public List<PeerId> FindWritersWithoutMigration(CollectionInstance collection, GroupsContext context, bool includesUnbonded)
    {
        // Every peer advertises the Raft groups that it has open, one per collection. Writers are voters, and readers are learners.
        // Suspended means that the peer keeps the group offline. Inferred means that the peer advertises only the group's id.
        var advertisedGroups = context.Definitions.PeerDefinitionCache;
        var peersWithMigration = Progress.FindPeersWithMigration();

        // Rust nodes advertise no role, so their groups are Inferred. Assume that they write.
        var bondedWriters = collection.Group.Driver.Bonds.VotersAndStandbys.Select(static peer => (PeerId?)peer);
        var candidates = includesUnbonded ? advertisedGroups.Find(collection.Group.Definition, includeInferred: true) : [];
        var advertisedWriters = candidates
            .Where(group => group.Id == collection.Group.Id && !group.HasFlags(GroupStateFlags.Suspended))
            .Where(static group => group.HasFlags(GroupStateFlags.Voter) || group.HasFlags(GroupStateFlags.Inferred))
            .Select(static group => group.Peer);
        return [.. bondedWriters.Union(advertisedWriters).Except(peersWithMigration).OfType<PeerId>().Order()];
    }

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(Source.DisposeAsync().AsTask(), Progress.DisposeAsync().AsTask()).ConfigureAwait(false);
}
