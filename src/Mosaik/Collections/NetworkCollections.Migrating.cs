using Mosaik.Collections.Driver.Migrating;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <content>Opens the additional collections that a migration needs. A migration copies an old collection (source) to a new one (target).</content>
public sealed partial class NetworkCollections
{
    /// <summary>
    /// Opens a migration's source collection, and the register (a replicated value) that records its progress. They must be opened before
    /// the target, because peers assume that a node with only the target open is not configured with the migration.
    /// </summary>
    /// <param name="migration">The migration.</param>
    /// <param name="store">The target's name.</param>
    /// <param name="baseId">The target's group id, derived without the safety mode.</param>
    /// <param name="options">The target's options.</param>
    /// <param name="plan">Encodes the converted items as commands for the target.</param>
    /// <param name="isWriter">Whether this node can lead the target.</param>
    private MigrationHandles OpenMigration(
        CollectionMigration migration, StoreId store, GroupId baseId, CollectionOptions options, MigrationPlan plan, bool isWriter)
    {
        var usesQuorum = options.Safety.Digest is not null;
        OptionCheck.Require(
            usesQuorum, nameof(options.Migration),
            "needs a quorum, or both sides of a network partition would copy. Set Replicas first, to 1 for a single process");
        var source = OpenSource(migration, store, (UniqueId)baseId, options.MigrationSourceOptions, plan, isWriter);
        try
        {
            // Each pair of target and source has its own register, with a name such as "orders.migration-1a2b3c4d".
            var targetName = store.Name ?? $"{store:S}";
            var pairHash = ((UniqueId)baseId).Derive(source.View.Identity);
            var registerName = StoreId.From($"{targetName}.migration-{Convert.ToHexStringLower(pairHash.AsSpan()[..4])}");

            // A backup of the target does not include the progress register, so a restore has to bootstrap the register.
            var registerOptions = new CollectionOptions(options)
            {
                Format = DatumFormat.Postcard,
                AffectsReadiness = false,
                AllowEmptyStart = false,
                AllowBootstrap = true,
                AllowsEarlyReads = true,
            };
            var register = isWriter ? Register<string>(registerName, registerOptions) : RegisterReader<string>(registerName, registerOptions);
            return new MigrationHandles(source, new RegisterProgress(register));
        }
        catch
        {
            DisposeInBackground(source);
            throw;
        }
    }

    private CollectionReader OpenSource(CollectionMigration migration, StoreId store, UniqueId target, CollectionOptions? options, MigrationPlan plan, bool isWriter)
    {
        OptionCheck.Require(
            migration.ItemType == plan.ItemType, nameof(options.Migration),
            $"returns items of type {migration.ItemType.GetDisplayName()}, but the collection {store:N} needs {plan.ItemType.GetDisplayName()}");
        var source = migration.OpenSource(this, options, isWriter, (GroupId)target);
        if (source.View.Identity != target)
            return source;
        DisposeInBackground(source);
        throw new MosaikConfigurationException(
            nameof(options.Migration),
            $"has the collection {store:N} itself as its source, because the names, wire names and formats are equal. Give the new collection a new name");
    }

    private void DisposeInBackground(IAsyncDisposable? handles)
    {
        if (handles is not null)
            _context.Discovery.Driver.StartBackgroundTask(() => handles.DisposeAsync().AsTask());
    }
}
