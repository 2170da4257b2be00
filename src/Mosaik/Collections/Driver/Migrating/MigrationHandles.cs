using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// The two collections that a migration keeps open in addition to its target: the source, and the register that records progress.
/// </summary>
/// <param name="Source">The old collection.</param>
/// <param name="ProgressRegister">
/// The register that stores the <see cref="MigrationRecord"/>. It is a writable <see cref="Register{T}"/> if the target is open for
/// writing.
/// </param>
internal sealed record MigrationHandles(CollectionReader Source, RegisterReader<string> ProgressRegister) : IAsyncDisposable
{
    public MigrationRecord? ReadRecord() =>
        ProgressRegister.SharedInstance is { BlockingSuspension: null, State.Items.Count: > 0 } && ProgressRegister.TryRead(out var text) ? MigrationRecord.Parse(text) : null;

    /// <summary>
    /// Returns the peers that can write to a collection but are not configured with the migration. Such peers have not opened the progress
    /// register.
    /// </summary>
    /// <param name="collection">The source or the target.</param>
    /// <param name="context">The local node's context.</param>
    /// <param name="includesUnbonded">
    /// Whether to include peers that advertise the collection but have no bond (group connection) to this node. Such peers may have crashed
    /// long ago. Earlier releases and Rust nodes announce no role (<c>Inferred</c>), and are assumed to be writers.
    /// </param>
    public List<PeerId> FindWritersWithoutMigration(CollectionInstance collection, GroupsContext context, bool includesUnbonded)
    {
        var peers = context.Definitions.Peers;
        var peersWithMigration = peers.Find(ProgressRegister.SharedInstance.Group.Definition, includeInferred: false).Where(static s => !s.HasFlags(GroupStateFlags.Suspended)).Select(static s => s.Peer);
        var bondedWriters = collection.Group.Bonds.Where(static bond => bond.Connection.Extension?.Role != GroupRole.Learner).Select(static bond => (PeerId?)bond.PeerId);
        var advertisedWriters = !includesUnbonded ? [] : peers.Find(collection.Group.Definition, includeInferred: true)
            .Where(s => s.Id == collection.Group.Id && (s.HasFlags(GroupStateFlags.Voter) || s.HasFlags(GroupStateFlags.Inferred)) && !s.HasFlags(GroupStateFlags.Suspended))
            .Select(static s => s.Peer);
        return [.. bondedWriters.Union(advertisedWriters).Except(peersWithMigration).OfType<PeerId>().Order()];
    }

    /// <summary>
    /// Whether the source has changed since it was copied. A source that is empty because its data directories were deleted is treated as
    /// unchanged.
    /// </summary>
    public static bool HasSourceChanged(CollectionState source, MigrationRecord record) =>
        (source.Items.Count > 0 || source.Revision >= record.SourceRevision) && MigrationPlan.ComputeDigest(source) != record.Digest;

    public async ValueTask DisposeAsync() => await Task.WhenAll(Source.DisposeAsync().AsTask(), ProgressRegister.DisposeAsync().AsTask()).ConfigureAwait(false);
}
