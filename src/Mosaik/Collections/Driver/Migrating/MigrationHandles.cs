using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>The handles of the source and of the progress record, which a migration keeps open along with its target.</summary>
/// <param name="Source">The old collection.</param>
/// <param name="Record">The register with the <see cref="MigrationRecord"/>; it is a <see cref="Register{T}"/> on a writer.</param>
internal sealed record MigrationHandles(CollectionReader Source, RegisterReader<string> Record) : IAsyncDisposable
{
    public MigrationRecord? ReadRecord() =>
        Record.Shared is { BlockingSuspension: null, State.Items.Count: > 0 } && Record.TryRead(out var text) ? MigrationRecord.Parse(text) : null;

    /// <summary>The peers that can write to a collection and do not declare the migration, which they would show by opening the record.</summary>
    /// <param name="collection">The source or the target.</param>
    /// <param name="context">The node.</param>
    /// <param name="includesUnbonded">
    /// Whether to include peers that list the collection but have no bond yet. They may have crashed long ago.
    /// </param>
    public List<PeerId> FindWritersWithoutMigration(CollectionInstance collection, GroupsContext context, bool includesUnbonded)
    {
        var peers = context.Definitions.Peers;
        var declaring = peers.Find(Record.Shared.Group.Definition, includeInferred: false).Where(static s => !s.Has(SightingFacts.Suspended)).Select(static s => s.Peer);
        var bonded = collection.Group.Bonds.Where(static bond => bond.Connection.Extension?.Role != GroupRole.Learner).Select(static bond => (PeerId?)bond.PeerId);
        var listed = !includesUnbonded ? [] : peers.Find(collection.Group.Definition, includeInferred: true)
            .Where(s => s.Id == collection.Group.Id && (s.Has(SightingFacts.Voter) || s.Has(SightingFacts.Inferred)) && !s.Has(SightingFacts.Suspended))
            .Select(static s => s.Peer);
        return [.. bonded.Union(listed).Except(declaring).OfType<PeerId>().Order()];
    }

    /// <summary>Whether the source differs from what was copied. A source whose directories were deleted has nothing to lose.</summary>
    public static bool HasChanged(CollectionState source, MigrationRecord record) =>
        (source.Items.Count > 0 || source.Revision >= record.SourceRevision) && MigrationPlan.DigestOf(source) != record.Digest;

    public async ValueTask DisposeAsync() => await Task.WhenAll(Source.DisposeAsync().AsTask(), Record.DisposeAsync().AsTask()).ConfigureAwait(false);
}
