using Mosaik.Groups.Driver.Migrating;
using Mosaik.Networking;

namespace Mosaik.Groups;

/// <content>Joins the old group (the source) whose state a migration converts for a new group.</content>
public sealed partial class NetworkGroups
{
    /// <summary>Joins the source. That must happen before the new group starts, which would otherwise report the source as a conflict.</summary>
    private IMigrationSource? OpenMigrationSource(GroupKey key, object machine, IStateSync sync, GroupOptions options, IEnumerable<string>? outboxQueues)
    {
        if (options.Migration is not { } migration)
            return null;
        const string Property = nameof(options.Migration);
        const string NeedsQuorum = "needs a quorum in both groups, or both sides of a network partition would convert the state. "
            + "Set Replicas, to 1 for a single process";
        OptionCheck.Require(options.Safety.Digest is not null, Property, NeedsQuorum);
        OptionCheck.Require(
            sync is SnapshotSync, Property, $"needs snapshots to store the converted state, so {machine.GetType().Name} must implement ISnapshotable<TState>");
        var source = migration.OpenSource(this, key, options, machine);
        try
        {
            OptionCheck.Require(source.Driver.Context.RequiresQuorum, Property, NeedsQuorum);
            OptionCheck.Require(
                source.Driver.Context.Outbox is not { } outbox || outboxQueues?.ToHashSet(StringComparer.Ordinal).IsSupersetOf(outbox.Queues) == true, Property,
                $"carries over the waiting jobs, so {machine.GetType().Name} must implement IJobPublisher too, and keep all names in WorkQueues");
        }
        catch
        {
            ReleaseInBackground(source);
            throw;
        }

        // The holder is never removed. It disappears with the source, so this node cannot agree to unseal it while shutting down.
        source.Driver.SealHolders.AdjustCount(1);
        return source;
    }

    private void ReleaseInBackground(IMigrationSource? source)
    {
        if (source is not null)
            Context.Discovery.Driver.StartBackgroundTask(() => source.DisposeAsync().AsTask());
    }
}
