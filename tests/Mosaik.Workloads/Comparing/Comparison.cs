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
                foreach (var metric in Enum.GetValues<Metric>())
                    Compare(position, metric);
                if (release.Run(workload.Seed, 0).Traffic[position].Results is not null && candidate.Run(workload.Seed, 0).Traffic[position].Results is null)
                    _findings.Add($"note  {release.Name} {workload.Seed} {workload.NameOf(position)}: Calls fail only on {candidate.Name}, so the results are not compared.");
            }
        }
        catch (InvalidDataException fault)
        {
            Fail($"{release.Name} {workload.Seed}: {fault.Message}");
        }

        return string.Concat(_findings.Concat(HasFailed || printsDetails ? GetDetails().Select(static line => $"      {line}") : []).Select(static line => $"{line}\n"));
    }

    private void Compare(int position, Metric metric)
    {
        var key = $"{release.Name} {workload.Seed} {workload.NameOf(position)} {metric.ToString().ToLowerInvariant()}";
        var roundTripMs = workload.Surroundings.RoundTripMs;
        var isKnown = known.TryGetValue(key, out var accepted);
        if (RegressionRule.Confirm(metric, roundTripMs, networkSeed => Measure(position, metric, networkSeed)) is not (var before, var after))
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
        var (before, after) = (RunOn(release), RunOn(candidate));
        if (before.Results is not null && after.Results is not null && before.Results != after.Results)
            throw new InvalidDataException($"The results of {workload.NameOf(position)} differ on network seed {networkSeed}: '{before.Results}' became '{after.Results}'.");
        return RegressionRule.Measure(metric, before, after);

        TrafficOutcome RunOn(Library library)
        {
            var outcome = library.Run(workload.Seed, networkSeed);
            return outcome.Fault is null ? outcome.Traffic[position] : throw new InvalidDataException($"{library.Name} failed on network seed {networkSeed}: {outcome.Fault}");
        }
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
        $"To repeat: eng/compat workloads --seeds {workload.Seed}{(candidate.Name == Library.Today ? "" : $" --candidate {candidate.Name}")} {release.Name}",
    ];
}
