using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Readiness;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// The readiness of a migration. It includes the source and the progress record until both have been ready once. After that they may lose
/// their quorum, which happens during the rollout of the release that removes the migration.
/// </summary>
internal sealed class MigrationReadiness(CollectionInstance target, MigrationHandles handles, MigrationGate gate) : IReadinessPart
{
    private volatile MigrationStep _step = MigrationStep.AwaitSource;
    private volatile string? _warning;
    private volatile bool _hasSettled;

    public string Kind => "migration to";

    public string Name => target.Group.Readiness.Name;

    public bool AffectsReadiness => target.Options.AffectsReadiness;

    public MigrationStep Step { get => _step; set => _step = value; }

    /// <summary>What needs attention although the target is in use, as a clause.</summary>
    public string? Warning { get => _warning; set => _warning = value; }

    public PartVerdict Check(Surroundings node)
    {
        var step = Step;
        if (step == MigrationStep.Refuse)
            return PartVerdict.NotReady($"has stopped: {gate.Reason}");
        if (_hasSettled)
            return Warning is { } warning ? new PartVerdict(PartState.AwaitingReplicas, $"needs attention: {warning}") : PartVerdict.Ready;
        var source = CheckDependency(handles.Source.Shared, $"its source {handles.Source.StoreId:N}", node);
        var record = CheckDependency(handles.Record.Shared, "the register with its progress", node);
        var worst = source.State >= record.State ? source : record;
        var awaited = step switch
        {
            MigrationStep.AwaitSource => source,
            MigrationStep.AwaitRecord => record,
            MigrationStep.AwaitTarget => CheckDependency(target, "the new collection", node),
            MigrationStep.Open => worst,
            _ => new PartVerdict(PartState.AwaitingReplicas, $"is not complete: {gate.Reason}"),
        };
        if (step == MigrationStep.Open)
            _hasSettled = worst.State == PartState.Ready;
        else if (awaited.State == PartState.Ready)
            awaited = PartVerdict.NotReady($"is not complete: {gate.Reason}");
        return worst.State > awaited.State ? worst : awaited;
    }

    private static PartVerdict CheckDependency(CollectionInstance collection, string role, Surroundings node) =>
        collection.Group.Readiness.Check(node) is var verdict && verdict.State == PartState.Ready
            ? verdict
            : verdict with { Reason = $"needs {role}, which {verdict.Reason}" };
}
