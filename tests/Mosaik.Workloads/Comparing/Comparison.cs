using Mosaik.Workloads.Generation;

namespace Mosaik.Workloads.Comparing;

/// <summary>Compares a candidate with a release on one workload.</summary>
internal sealed class Comparison(Workload workload, Library release, Library candidate, IReadOnlyDictionary<string, Figures> known)
{
    private readonly List<string> _findings = [];

    public bool HasFailed { get; private set; }

    /// <summary>Returns the report, which is empty if there is no finding and no details were requested.</summary>
    public string Run(bool printsDetails)
    {
        try
        {
            for (var position = 0; position < workload.Traffic.Count; position++)
            {
                foreach (var metric in (Metric[])[Metric.Successes, Metric.Median, Metric.P99])
                    Compare(position, metric, workload.Surroundings.RoundTripMs, networkSeed => Measure(position, metric, networkSeed));
                if (release.Run(workload.Seed, 0).Traffic[position].Results is not null && candidate.Run(workload.Seed, 0).Traffic[position].Results is null)
                    _findings.Add($"note  {release.Name} {workload.Seed} {workload.NameOf(position)}: Calls fail only on {candidate.Name}, so the results are not compared.");
            }

            if (workload.Fault is { } fault)
                Compare(fault.Position, Metric.Recovery, fault.SlowRoundTripMs ?? workload.Surroundings.With(fault).RoundTripMs, MeasureRecovery);
        }
        catch (InvalidDataException error)
        {
            Fail($"{release.Name} {workload.Seed}: {error.Message}");
        }

        return string.Concat(_findings.Concat(HasFailed || printsDetails ? GetDetails().Select(static line => $"      {line}") : []).Select(static line => $"{line}\n"));
    }

    private void Compare(int position, Metric metric, double roundTripMs, Func<int, Figures> measureOnNetworkSeed)
    {
        var key = $"{release.Name} {workload.Seed} {workload.NameOf(position)} {metric.ToString().ToLowerInvariant()}";
        var isKnown = known.TryGetValue(key, out var accepted);
        if (RegressionRule.Confirm(metric, roundTripMs, measureOnNetworkSeed) is not (var before, var after))
        {
            if (isKnown)
                Fail($"{key} no longer regresses. Delete its line from the known regressions.");
        }
        else if (!isKnown)
        {
            Fail($"{key} {before} {after}");
        }
        else if (RegressionRule.IsWorse(metric, new(accepted.After, after), roundTripMs))
        {
            Fail($"{key} {before} {after} is worse than the known regression to {accepted.After}.");
        }
        else
        {
            _findings.Add($"known {key} {before} {after}");
        }
    }

    // Results do not depend on chance, so a single difference needs no confirmation.
    private Figures Measure(int position, Metric metric, int networkSeed)
    {
        var (before, after) = (RunOn(release, networkSeed).Traffic[position], RunOn(candidate, networkSeed).Traffic[position]);
        if (before.Results is not null && after.Results is not null && before.Results != after.Results)
            throw new InvalidDataException($"The results of {workload.NameOf(position)} differ on network seed {networkSeed}: '{before.Results}' became '{after.Results}'.");
        return RegressionRule.Measure(metric, before, after);
    }

    private Figures MeasureRecovery(int networkSeed) =>
        new(RunOn(release, networkSeed, injectsFault: true).RecoveryMs, RunOn(candidate, networkSeed, injectsFault: true).RecoveryMs);

    private RunOutcome RunOn(Library library, int networkSeed, bool injectsFault = false)
    {
        var outcome = library.Run(workload.Seed, networkSeed, injectsFault);
        return outcome.Error is null
            ? outcome
            : throw new InvalidDataException($"{library.Name} failed on network seed {networkSeed}{(injectsFault ? " with the fault" : "")}: {outcome.Error}");
    }

    private void Fail(string finding)
    {
        HasFailed = true;
        _findings.Add($"FAIL  {finding}");
    }

    private IEnumerable<string> GetDetails() =>
    [
        .. $"{workload}".Split('\n'),
        "On the first network seed:",
        .. from library in new[] { release, candidate }
           from traffic in library.Run(workload.Seed, 0).Traffic.Index()
           orderby traffic.Index
           select $"  {workload.NameOf(traffic.Index)} {library.Name,-8}  {traffic.Item}",
        .. from library in new[] { release, candidate }
           where workload.Fault is not null
           let outcome = library.Run(workload.Seed, 0, injectsFault: true)
           select $"  recovery {library.Name,-8}  {(outcome.Error is null ? $"{outcome.RecoveryMs} ms" : "failed")}",
        $"To repeat: eng/compat workloads --seeds {workload.Seed}{(candidate.Name == Library.Today ? "" : $" --candidate {candidate.Name}")}",
    ];
}
