using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Quotas.Driver;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>The collection that a migration fills. This class assumes that it has a Raft group of its own; a database's table has a subclass.</summary>
/// <param name="view">This node's view of the collection.</param>
/// <param name="gate">The gate that the migration opens.</param>
/// <param name="plan">Encodes the converted items as commands.</param>
internal class MigrationTarget(CollectionView view, MigrationGate gate, MigrationPlan plan)
{
    public CollectionView View => view;

    public CollectionInstance Instance => view.Instance;

    public MigrationGate Gate => gate;

    public MigrationPlan Plan => plan;

    /// <summary>Whether the record is part of the target's own state. Every backup then shows whether the copy is complete.</summary>
    public bool ContainsRecord => this is IMigrationProgress;

    /// <summary>Whether the target was restored from a backup, or was recovered after losing its quorum.</summary>
    public bool IsRestored => Instance.Group.When.Status.Current.Core.History is { RecoveryTerm.IsZero: false };

    /// <summary>The number of items, including those of an incomplete copy.</summary>
    public virtual int Count => Instance.State.Items.Count;

    public virtual bool AllowsEmptyStart => Instance.Options.AllowEmptyStart;

    /// <summary>
    /// Whether the target is empty and may receive a copy. False for a restored target whose items the application had removed, because
    /// copying again would bring those items back.
    /// </summary>
    public virtual bool CanReceiveCopy => Count == 0 && !(IsRestored && MigrationSource.WasWritten(Instance));

    /// <summary>Returns why the source must not be copied into this target, in the form "cause; fix", or null.</summary>
    public virtual string? FindObstacle(MigrationSource source) => null;

    /// <summary>Encodes the converted items, tries the commands on a throwaway collection, and checks the quota.</summary>
    public virtual List<byte[]> BuildCommands(object items)
    {
        var applyToScratch = Instance.CustomStateMachine?.CreateScratchReplica() ?? CreateScratchReplica(Instance.CreateCore!()); // one of them is set
        var commands = plan.BuildCommands(items, applyToScratch, Instance.Options.MaxCommandBytes);
        Instance.Group.Quota.ThrowIfStateExceedsQuota(commands.Sum(static command => (long)command.Length + CollectionCore.MaxItemOverhead));
        return commands;
    }

    /// <summary>Called when the gate may have opened, closed or changed its reason.</summary>
    public virtual void OnGateChanged()
    {
        // The handles of a collection use the gate directly.
    }

    private static Func<byte[], int> CreateScratchReplica(CollectionCore core) => command =>
    {
        core.Apply(command);
        return core.Count;
    };
}
