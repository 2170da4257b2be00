using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Monitoring.Protocol.Analysis;

// The notice for tables and indexes that remain after a deployment or a rollback. No single member can know that the others do not declare them.
internal sealed partial class HealthAnalyzer
{
    /// <summary>
    /// Whether a release is being refused. Its nodes start no workers, and may be no members of a database, so the tables, indexes and consumer
    /// groups that they declare look unused. The release that a rollback restores also needs those that it declares.
    /// </summary>
    private bool IsReleaseRefused => _overview.Suspensions.Count > 0 || _problems.Exists(static problem => problem.Level > Level.Healthy
        && problem.Code is "schema-refused" or "index-duplicates" or "definition-conflict" or "migration-stopped" or "group-failed"
            or "incompatible-version" or "key-mismatch" or "node-rejected" or "shared-default-group");

    private void WithholdRemovalAdvice()
    {
        if (!IsReleaseRefused)
            return;
        for (var i = 0; i < _problems.Count; i++)
        {
            if (_problems[i].Code is "no-worker" or "jobs-unsubscribed")
                _problems[i] = _problems[i] with { Fix = "Resolve the other problems first, because the workers of a refused release or node do not start." };
        }
    }

    private void FindUnusedSchemaObjects()
    {
        foreach (var group in _overview.Groups.Where(group => group.Schema.Any(static item => item.IsUnused) && !IsReleaseRefused))
        {
            var titles = group.NamedSchema.Where(static item => item.IsUnused).Select(static item => item.Details.Title).DefaultIfEmpty("them");
            _problems.Add(new Problem(
                Level.Healthy, $"The database '{group.Name}' has unused tables or indexes.", $"No member declares {Phrases.FormatList(titles)}.",
                "They use memory, and a unique index still rejects duplicates.",
                $"List them with 'mosaik database show {CommandAdvice.FormatArguments(group.Name)}'. "
                + $"If no rollback needs them, remove them with 'mosaik database drop {CommandAdvice.FormatArguments(group.Name + "/TABLE")}'."));
        }

        foreach (var group in _overview.Groups.Where(static group => group.Schema.Any(IsUnopened)))
        {
            var titles = group.NamedSchema.Where(static item => IsUnopened(item) && !item.Details.IsIndex).Select(static item => item.Details.Title).DefaultIfEmpty("a table");
            _problems.Add(new Problem(
                Level.Healthy, $"The database '{group.Name}' has rows that the running release does not use.", $"No member declares {Phrases.FormatList(titles)}.",
                "The declared tables lack those rows, for example after the rollback of a migration.",
                $"Deploy a release that uses the rows, or copy the rows that you need from 'mosaik table dump {CommandAdvice.FormatArguments(group.Name + "/TABLE")}'."));
        }

        static bool IsUnopened(SchemaView item) => item is { IsUndeclared: true, IsUnused: false };
    }
}
