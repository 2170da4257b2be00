using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Readiness;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// Reports a migration to the node's readiness check. A migration copies a source collection to a target during a rolling update, and records
/// its progress in a replicated register. Until the migration is complete, the gate blocks the application's calls to the target.
/// </summary>
/// <remarks>
/// <para>A migration may be waiting for the rolling update itself. It then reports <c>AwaitingReplicas</c>. Unlike <c>NotReady</c>, that
/// state lets the node pass its readiness probe, so that the update can continue.</para>
/// <para>The source and the register are the dependencies. They are ignored once the migration is complete and both have been ready. Otherwise
/// they would block the rollout of a later release without the migration, during which they lose their quorum.</para>
/// </remarks>
internal sealed class MigrationReadiness(CollectionInstance target, MigrationHandles handles, MigrationGate gate, string? tableName) : IReadinessComponent
{
    private volatile MigrationStep _step = MigrationStep.VerifySourceName;
    private volatile string? _lateWritesWarning;
    private volatile bool _ignoresDependencies;

    public string Kind => "migration to"; // followed by Name in messages

    public string Name => tableName ?? target.Group.Readiness.Name;

    public bool AffectsReadiness => target.Group.Readiness.AffectsReadiness;

    public MigrationStep Step { get => _step; set => _step = value; }

    /// <summary>A message if the source was written after it had been copied, but the target still serves calls. Otherwise null.</summary>
    public string? LateWritesWarning { get => _lateWritesWarning; set => _lateWritesWarning = value; }

    public void IgnoreDependencies() => _ignoresDependencies = true;

    public ComponentReadiness CheckReadiness(ReadinessContext readinessContext)
    {
        var step = Step;
        if (step == MigrationStep.RejectCalls) // the source has changed since it was copied
            return ComponentReadiness.NotReady($"has stopped: {gate.ClosedReason}");
        if (_ignoresDependencies)
        {
            return LateWritesWarning is { } warning
                ? new ComponentReadiness(ComponentState.AwaitingReplicas, $"needs attention: {warning}") { IsOnlyWarning = true }
                : ComponentReadiness.Ready;
        }

        var sourceReadiness = CheckDependency(handles.Source.SharedInstance, $"its source {handles.Source.StoreId:N}", readinessContext);
        var registerReadiness = CheckDependency(handles.Progress.Instance, tableName is null ? "the register with its progress" : "its database", readinessContext);
        var worstDependency = sourceReadiness.State >= registerReadiness.State ? sourceReadiness : registerReadiness; // ordered by severity
        if (step == MigrationStep.Open) // the migration is complete
        {
            _ignoresDependencies = worstDependency.State == ComponentState.Ready;
            return worstDependency;
        }

        var stepReadiness = step switch
        {
            MigrationStep.AwaitSource => sourceReadiness,
            MigrationStep.AwaitRegister => registerReadiness,
            MigrationStep.AwaitTarget => CheckDependency(target, "the new collection", readinessContext),
            // The source's name may be misspelled, so the rolling update must not continue yet.
            MigrationStep.VerifySourceName => ComponentReadiness.NotReady($"is not complete: {gate.ClosedReason}"),
            _ => new ComponentReadiness(ComponentState.AwaitingReplicas, $"is not complete: {gate.ClosedReason}"),
        };
        if (stepReadiness.State == ComponentState.Ready) // the awaited collection is ready, but the migration has not advanced yet
            stepReadiness = ComponentReadiness.NotReady($"is not complete: {gate.ClosedReason}");
        return worstDependency.State > stepReadiness.State ? worstDependency : stepReadiness;
    }

    /// <summary>Returns a finding (a problem for the node's status report) if the migration blocks calls or has missed late writes.</summary>
    public IEnumerable<Finding> ReadFindings()
    {
        var warning = LateWritesWarning;
        if (gate.IsOpen && warning is null)
            return [];
        var name = target.Options.Secret is null ? Name : $"{target.Group.Id:S}"; // the name of a collection with a secret is private
        var (code, level, state) = Step switch
        {
            _ when warning is not null => ("migration-late-writes", FindingLevel.Degraded, "has missed writes"),
            MigrationStep.RejectCalls => ("migration-stopped", FindingLevel.Unhealthy, "has stopped"),
            _ => ("migration-pending", FindingLevel.Degraded, "is not complete"),
        };

        // A reason has the form "cause; fix". It can contain the source's name, which other nodes must not learn if the source has a
        // collection secret.
        var isSourcePrivate = handles.Source.SharedInstance.Options.Secret is not null || (tableName is not null && target.Options.Secret is not null);
        var reason = warning ?? (isSourcePrivate ? "the reason is private; see the readiness check of the reporting nodes" : gate.ClosedReason);
        var parts = reason.Split("; ", 2);
        var fix = parts is [_, var advice]
            ? $"{char.ToUpperInvariant(advice[0])}{advice[1..]}."
            : "Let the rollout continue on all replicas, or roll it back.";
        var impact = warning is null ? $"Calls to '{name}' wait or fail on the reporting nodes." : $"'{name}' serves outdated data.";
        return [new Finding(code, level, $"The migration to '{name}' {state}.", $"'{name}': {parts[0]}.", impact, fix) { Group = target.Group.Id }];
    }

    private static ComponentReadiness CheckDependency(CollectionInstance collection, string role, ReadinessContext context)
    {
        var readiness = collection.Group.Readiness.CheckReadiness(context);
        return readiness.State == ComponentState.Ready ? readiness : readiness with { Reason = $"needs {role}, which {readiness.Reason}" };
    }
}
