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
        ["compare", var seeds, var kind, var list, .. { Length: >= 2 } builds] => Compare(SelectWorkloads(seeds, kind), list, builds),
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
    while (Console.ReadLine()?.Split('-') is [var seed, var networkSeed])
        Console.WriteLine(JsonSerializer.Serialize(WorkloadRunner.Run(new Workload(ParseSeed(seed)), ParseSeed(networkSeed))));
    return 0;
}

// Each build is NAME=DIRECTORY, and the first build is the candidate.
static int Compare(List<Workload> workloads, string list, string[] builds)
{
    var parts = builds.Select(static build => build.Split('=', 2)).ToList();

    // A library is compared with itself on other network seeds, which shows whether chance can fail a comparison.
    var libraries = parts.Select((build, i) => new Library(build[0], build[1], i > 0 && build[0] == parts[0][0] ? 1000 : 0)).ToList();
    var known = KnownRegressions.Parse(libraries[0].Name == Library.Today ? File.ReadLines(list) : []);
    if (known.Keys.FirstOrDefault(static key => !NamesTraffic(key.Split(' '))) is { } unknown)
        throw new FormatException($"The known regression '{unknown}' must name a traffic of its workload.");
    var failed = 0;
    foreach (var workload in workloads)
    {
        Parallel.ForEach(libraries, library => library.Run(workload.Seed, 0));
        foreach (var release in libraries.Skip(1))
        {
            var comparison = new Comparison(workload, release, libraries[0], known);
            Console.Write(comparison.Run(printsDetails: workloads.Count == 1));
            failed += comparison.HasFailed ? 1 : 0;
        }
    }

    libraries.ForEach(static library => library.Dispose());
    Console.WriteLine($"{(workloads.Count * (libraries.Count - 1)) - failed} passed, {failed} failed");
    return Math.Min(failed, 1);
}

static bool NamesTraffic(string[] columns)
{
    var workload = new Workload(ParseSeed(columns[1]));
    return Enumerable.Range(0, workload.Traffic.Count).Any(position => workload.NameOf(position) == columns[2]);
}

static List<Workload> SelectWorkloads(string seeds, string kind)
{
    string[] kinds = ["all", .. Enum.GetNames<TrafficKind>().Select(static name => name.ToLowerInvariant())];
    if (!kinds.Contains(kind, StringComparer.Ordinal))
        throw new FormatException($"The kind must be one of: {string.Join(", ", kinds)}.");
    var workloads = seeds.Split(',').SelectMany(ParseRange).Distinct().Select(static seed => new Workload(seed))
        .Where(workload => kind == "all" || workload.Kinds.Contains(Enum.Parse<TrafficKind>(kind, ignoreCase: true))).ToList();
    return workloads.Count > 0 ? workloads : throw new FormatException($"None of the seeds {seeds} has {kind}. Select more seeds.");
}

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
