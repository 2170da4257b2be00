using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.Application;

namespace Mosaik.Bench.Workloads.Tpcc;

/// <summary>Loads a warehouse into new processes, and fails each round after which the data is inconsistent.</summary>
internal sealed class TpccSide(string name, IReadOnlyList<string> warmUpVariants) : ApplicationSide(name, warmUpVariants)
{
    private double _loadSeconds, _sizeMiB;
    private int _checks;

    protected override async Task PrepareAsync(IReadOnlyList<INode> nodes)
    {
        _loadSeconds = (await AskAsync(nodes[0], TpccReplica.Load)).Seconds;
        _sizeMiB = (await AskAsync(nodes[1], TpccReplica.Size)).Operations / (double)(1 << 20);
    }

    protected override IReadOnlyDictionary<string, double>? MergeDetails(IEnumerable<MeasureResult> results) => results
        .SelectMany(static result => result.Details!) // each measurement has details
        .GroupBy(static detail => detail.Key, static detail => detail.Value, StringComparer.Ordinal)
        .ToDictionary(static values => values.Key, static values => values.Sum(), StringComparer.Ordinal);

    protected override async Task<Sample> CompleteAsync(IReadOnlyList<INode> nodes, Sample sample)
    {
        // The replicas take turns, because each has its own copy of the data. Both results always have details.
        var (acknowledged, stored) = (sample.Details!, (await AskAsync(nodes[_checks++ % nodes.Count], TpccReplica.Check)).Details!);
        var violations = stored.Where(fact => fact.Value != acknowledged.GetValueOrDefault(fact.Key))
            .Select(fact => acknowledged.TryGetValue(fact.Key, out var count) ? $"{count} {fact.Key} were acknowledged, but {fact.Value} are stored" : $"{fact.Key} is violated")
            .ToList();
        if (violations.Count > 0)
            throw new InvalidDataException($"The data is inconsistent: {string.Join("; ", violations)}.");

        var details = new Dictionary<string, double>(StringComparer.Ordinal) { ["loadSeconds"] = _loadSeconds, ["sizeMiB"] = _sizeMiB };
        if (acknowledged[TpccReplica.Commits] > 0) // PostgreSQL waits for locks instead of running a transaction again
            details["runsPerCommit"] = acknowledged[TpccReplica.Runs] / acknowledged[TpccReplica.Commits];
        return sample with { Details = details };
    }

    private static Task<MeasureResult> AskAsync(INode node, string request) => node.MeasureAsync(new MeasureRequest(0, WindowSeconds: 1, 0) { Variant = request });
}
