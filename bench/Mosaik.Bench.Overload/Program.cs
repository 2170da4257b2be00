using System.Globalization;
using Mosaik.Bench.Overload;

const double Target = 0.7;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
if (args is ["--fixed-rate", var path])
{
    await File.WriteAllLinesAsync(path, [
        "workload,offered,succeeded,refused,failed,pending",
        .. from workload in FixedRate.Workloads
           from factor in (double[])[0.5, 1, 2, 10]
           let offered = (int)(factor * FixedRate.Capacity)
           let result = FixedRate.Measure(workload, offered, warmUpSeconds: 30, seconds: 30)
           select $"{workload},{offered},{result.Succeeded:F1},{result.Refused:F1},{result.Failed:F1},{result.MaxPending}",
    ]);
    return 0;
}

var (rounds, names) = args is ["--rounds", var text, .. var rest] && int.TryParse(text, CultureInfo.InvariantCulture, out var count) ? (count, rest) : (3, args);
var known = Workloads.All.Select(static workload => workload.Name).ToList();
if (rounds < 1 || !names.All(known.Contains))
{
    Console.Error.WriteLine($"Usage: [--rounds n] [workload]… | --fixed-rate file\nWorkloads: {string.Join(' ', known)}\nThe exit code is 2 if a workload misses the target.");
    return 64;
}

Console.WriteLine("| Workload | Peak per second | At 100 times | Ratio | Peak per CPU-second | At 100 times |\n|---|---|---|---|---|---|");
var exitCode = 0;
foreach (var workload in Workloads.All.Where(workload => names.Length == 0 || names.Contains(workload.Name, StringComparer.Ordinal)))
{
    await using var cluster = new Cluster();
    await cluster.StartAsync();
    var call = await workload.OpenAsync(cluster);
    await Task.WhenAll(Enumerable.Range(0, 30).Select(i => call(i).AsTask()));

    // The loads alternate, so that other work on the host affects all of them alike.
    (int Factor, List<Rate> Rates)[] loads = [(1, []), (10, []), (100, [])];
    for (var round = 0; round < rounds; round++)
    {
        foreach (var (factor, rates) in loads)
        {
            GC.Collect();
            rates.Add(await workload.Load.RunAsync(call, factor));
            Console.Error.WriteLine($"{workload.Name} at {factor} times: {rates[^1].PerSecond:N0} per second, {rates[^1].PerCpuSecond:N0} per CPU-second");
        }
    }

    var medians = loads.Select(static load => Rate.Median(load.Rates)).ToList();
    var (peak, overload) = (medians.Max(static rate => rate.PerSecond), medians[^1]);
    Console.WriteLine($"| `{workload.Name}` | {peak:N0} | {overload.PerSecond:N0} | {overload.PerSecond / peak:F2} "
        + $"| {medians.Max(static rate => rate.PerCpuSecond):N0} | {overload.PerCpuSecond:N0} |");
    if (peak == 0 || overload.PerSecond < Target * peak)
        exitCode = 2;
}

return exitCode;
