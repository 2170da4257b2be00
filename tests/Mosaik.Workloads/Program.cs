using System.Globalization;
using System.Text.Json;
using Mosaik.Workloads.Comparing;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

// eng/compat starts "compare", which starts "serve" once for each library.
try
{
    return args switch
    {
        ["serve"] => Serve(),
        ["compare", var kind, var list, .. { Length: >= 2 } builds] => Compare(kind, list, builds),
        _ => throw new FormatException("Run this program through 'eng/compat workloads'."),
    };
}
catch (FormatException error)
{
    Console.Error.WriteLine(error.Message);
    return 2;
}

static int Serve()
{
    while (Console.ReadLine()?.Split('-') is [var seed, var networkSeed, var run])
        Console.WriteLine(JsonSerializer.Serialize(WorkloadRunner.Run(new Workload(ParseSeed(seed), injectsFault: run == "fault"), ParseSeed(networkSeed))));
    return 0;
}

// Each build is NAME=SEEDS=DIRECTORY. The first build is the candidate, which runs the seeds of all others.
static int Compare(string kind, string list, string[] builds)
{
    var parts = builds.Select(static build => build.Split('=', 3)).ToList();
    var workloads = SelectWorkloads(string.Join(',', parts.Skip(1).Select(static build => build[1])), kind);

    // A library is compared with itself on other network seeds, which shows whether chance can fail a comparison.
    var libraries = parts.Select((build, i) => new Library(build[0], build[2], i > 0 && build[0] == parts[0][0] ? 1000 : 0)).ToList();
    var known = KnownRegressions.Parse(libraries[0].Name == Library.Today ? File.ReadLines(list) : []);
    if (known.Keys.FirstOrDefault(static key => !NamesTraffic(key.Split(' '))) is { } unknown)
        throw new FormatException($"The known regression '{unknown}' must name a traffic of its workload, and for a recovery the traffic with the fault.");
    var releases = libraries.Zip(parts).Skip(1).Select(static pair => (Library: pair.First, Seeds: ParseSeeds(pair.Second[1]).ToHashSet())).ToList();
    var (passed, failed) = (0, 0);
    foreach (var workload in workloads)
    {
        var baselines = releases.Where(release => release.Seeds.Contains(workload.Seed)).Select(static release => release.Library).ToList();
        Parallel.ForEach(baselines.Append(libraries[0]), library =>
        {
            library.Run(workload.Seed, 0);
            if (workload.Fault is not null)
                library.Run(workload.Seed, 0, injectsFault: true);
        });
        foreach (var release in baselines)
        {
            var comparison = new Comparison(workload, release, libraries[0], known);
            Console.Write(comparison.Run(printsDetails: workloads.Count == 1));
            (passed, failed) = comparison.HasFailed ? (passed, failed + 1) : (passed + 1, failed);
        }
    }

    libraries.ForEach(static library => library.Dispose());
    Console.WriteLine($"{passed} passed, {failed} failed");
    return Math.Min(failed, 1);
}

static bool NamesTraffic(string[] columns)
{
    var workload = new Workload(ParseSeed(columns[1]));
    return Enumerable.Range(0, workload.Traffic.Count)
        .Any(position => workload.NameOf(position) == columns[2] && (columns[3] != "recovery" || workload.Fault?.Position == position));
}

static List<Workload> SelectWorkloads(string seeds, string kind)
{
    string[] kinds = ["all", .. Enum.GetNames<TrafficKind>().Select(static name => name.ToLowerInvariant())];
    if (!kinds.Contains(kind, StringComparer.Ordinal))
        throw new FormatException($"The kind must be one of: {string.Join(", ", kinds)}.");
    var workloads = ParseSeeds(seeds).Select(static seed => new Workload(seed))
        .Where(workload => kind == "all" || workload.Kinds.Contains(Enum.Parse<TrafficKind>(kind, ignoreCase: true))).ToList();
    return workloads.Count > 0 ? workloads : throw new FormatException($"None of the seeds {seeds} has {kind}. Select more seeds.");
}

static IEnumerable<int> ParseSeeds(string seeds) => seeds.Split(',').SelectMany(ParseRange).Distinct();

static IEnumerable<int> ParseRange(string range)
{
    var ends = range.Split('-', 2);
    var (first, last) = (ParseSeed(ends[0]), ParseSeed(ends[^1]));
    return last - first is >= 0 and < 10_000
        ? Enumerable.Range(first, last - first + 1)
        : throw new FormatException($"The range {range} must ascend, and have at most 10,000 seeds.");
}

static int ParseSeed(string text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var seed)
    ? seed
    : throw new FormatException($"'{text}' is not a seed. Seeds must be numbers or ranges, as in 7,20-29.");
