using System.Globalization;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.LossyLinks;
using Mosaik.Bench.Peers;
using Mosaik.Bench.Results;
using Mosaik.Bench.Running;
using Mosaik.Bench.Workloads;
using Mosaik.Bench.Workloads.Groups;
using Mosaik.Bench.Workloads.Sharing;
using Mosaik.Bench.Workloads.Tables;

return args switch
{
    ["list"] => List(),
    ["floors", .. var rest] => await RunAsync([], rest),
    ["run", .. var rest] => await RunAsync([.. rest.TakeWhile(static a => !a.StartsWith('-'))], [.. rest.SkipWhile(static a => !a.StartsWith('-'))]),
    ["lines", .. var rest] when LossyLinkBench.Parse(rest) is { } lines => await lines.RunAsync(),
    ["soak", var time] when int.TryParse(time, CultureInfo.InvariantCulture, out var seconds) && seconds > 0 => await ThrottledSoak.RunAsync(seconds),
    ["capacity", .. var rest] when CapacityBench.Parse(rest) is { } capacity => await capacity.RunAsync(),
    ["capacity-node", var phase, var directory, .. var rest] when CapacityBench.Parse(rest) is { } capacity => await capacity.RunNodeAsync(phase, directory),
    ["ranges"] => await RangeBench.RunAsync(),
    ["hashing", var type and ("map" or "table" or "queue")] => await StateHashBench.RunAsync(type),
    ["node", var role] => await NodeAsync(role),
    _ => Usage(),
};

static int Usage()
{
    Console.Error.WriteLine(
        """
        mosaik-bench list
        mosaik-bench floors [--quick] [--out file]
        mosaik-bench run <ID…|all> [--quick|--full] [--rounds n] [--placement free|pinned|both] [--processes 1|2] [--variant v]… [--peer p]…
            [--seconds s] [--no-floors] [--no-repeats] [--keep-processes] [--release build] [--out file]
        unshare --net mosaik-bench lines [--megabits n] [--seconds n] [--round-trip ms] [--seed n]
        mosaik-bench soak <seconds>
        mosaik-bench capacity <heap MiB> <payload MiB> <value bytes>
        mosaik-bench ranges
        mosaik-bench hashing map|table|queue

        --release compares P1 to P6, S1 and S8 with an earlier release, whose build bench/compare prepares.
        Lines of JSON go to standard output and are appended to the file, a summary goes to standard error.
        run exits with 0 if every target was met, 2 if one was missed or not measured, 3 if a system failed.
        """);
    return 64;
}

static int List()
{
    foreach (var workload in Catalog.All)
    {
        Console.WriteLine($"{workload.Id} {workload.Title}");
        Console.WriteLine($"   variants: {string.Join(" ", workload.Variants)}");
        Console.WriteLine($"   peers: {string.Join(" ", workload.Variants.SelectMany(v => workload.Peers(v)).Select(static p => p().Name).Distinct(StringComparer.Ordinal))}");
    }

    foreach (var (name, version) in PeerList.Versions.OrderBy(static p => p.Key, StringComparer.Ordinal))
        Console.WriteLine($"peer {name} {version}");
    return 0;
}

static async Task<int> RunAsync(string[] ids, string[] arguments)
{
    if (Parse(arguments) is not { } options)
        return Usage();
    var all = ids is ["all"];
    var workloads = Catalog.All.Where(w => all || ids.Contains(w.Id, StringComparer.OrdinalIgnoreCase)).ToList();
    if (!all && workloads.Count != ids.Length)
        return Usage();
    if (options.Release is { } release)
    {
        var twins = Catalog.CreateApplicationWorkloads().Concat(SharingWorkloads.Rates).ToDictionary(static w => w.Id, StringComparer.Ordinal);
        if (!workloads.TrueForAll(w => twins.ContainsKey(w.Id)))
            return Usage();
        workloads = workloads.ConvertAll(w => ReleaseSide.Compare(w, twins[w.Id], release));
    }

    var summary = new Summary(Console.Error);
    var runner = new Runner(new ResultWriter(options.Output), summary, options);
    runner.WriteEnvironment();
    if (options.HasFloors)
        await runner.MeasureFloorsAsync();
    foreach (var workload in workloads)
        await runner.RunAsync(workload);
    return summary.Finish();
}

static RunOptions? Parse(string[] arguments)
{
    var options = new RunOptions(IsQuick: false, Rounds: 0, Placements: null, Processes: null, Output: null);
    for (var rest = arguments.AsSpan(); rest.Length > 0;)
    {
        switch (rest)
        {
            case ["--quick", ..]:
                options = options with { IsQuick = true };
                rest = rest[1..];
                break;
            case ["--full", ..]:
                options = options with { IsQuick = false };
                rest = rest[1..];
                break;
            case ["--no-floors", ..]:
                options = options with { HasFloors = false };
                rest = rest[1..];
                break;
            case ["--keep-processes", ..]:
                options = options with { KeepsProcesses = true };
                rest = rest[1..];
                break;
            case ["--no-repeats", ..]:
                options = options with { RepeatsNoisyRounds = false };
                rest = rest[1..];
                break;
            case ["--seconds", var n, ..]:
                options = options with { ChosenWindow = TimeSpan.FromSeconds(double.Parse(n, CultureInfo.InvariantCulture)) };
                rest = rest[2..];
                break;
            case ["--rounds", var n, ..]:
                options = options with { Rounds = int.Parse(n, CultureInfo.InvariantCulture) };
                rest = rest[2..];
                break;
            case ["--placement", var p and ("free" or "pinned" or "both"), ..]:
                Placement[] placements = p switch { "free" => [Placement.Free], "pinned" => [Placement.Pinned], _ => [Placement.Free, Placement.Pinned] };
                options = options with { Placements = placements };
                rest = rest[2..];
                break;
            case ["--processes", var n and ("1" or "2"), ..]:
                options = options with { Processes = int.Parse(n, CultureInfo.InvariantCulture) };
                rest = rest[2..];
                break;
            case ["--peer", var peer, ..]:
                options = options with { Peers = [.. options.Peers, peer] };
                rest = rest[2..];
                break;
            case ["--release", var build, ..]:
                options = options with { Release = build };
                rest = rest[2..];
                break;
            case ["--variant", var variant, ..]:
                options = options with { Variants = [.. options.Variants, variant] };
                rest = rest[2..];
                break;
            case ["--out", var file, ..]:
                options = options with { Output = file };
                rest = rest[2..];
                break;
            default:
                return null;
        }
    }

    return options.Rounds > 0 ? options : options with { Rounds = options.IsQuick ? 3 : 5 };
}

static async Task<int> NodeAsync(string role)
{
    await LocalNode.ServeAsync(Catalog.CreateRole(role));
    return 0;
}
