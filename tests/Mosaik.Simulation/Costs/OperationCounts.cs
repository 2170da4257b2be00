using System.Globalization;
using System.Runtime;

namespace Mosaik.Simulation.Costs;

/// <summary>Measures the work per operation of each <see cref="Workload"/>, and compares it with the recorded counts.</summary>
internal static class OperationCounts
{
    private const double Tolerance = 0.1;

    /// <summary>Fails the rows that have risen. With a reason, it records the rows that are new or beyond the tolerance instead.</summary>
    public static int Run(string path, string? reason)
    {
        // Recompiled code allocates less, and the time of the recompilation depends on the machine.
        if (Environment.GetEnvironmentVariable("DOTNET_TieredCompilation") != "0")
            throw new FormatException("The counts repeat only with fixed runtime settings. Run eng/counts.");
        var recorded = File.ReadLines(path).Skip(1).Select(Row.Parse).ToDictionary(static row => row.Name, StringComparer.Ordinal);
        List<string> lines = [$"{"workload",-24}{string.Concat(MeteredCluster.CounterNames.Select(static name => $"{name,11}"))} | reason"];
        Console.WriteLine($"      {lines[0]}");
        var failed = 0;
        foreach (var workload in Workload.All)
        {
            var (before, now) = (recorded.GetValueOrDefault(workload.Name), new Row(workload.Name, Measure(workload), reason ?? ""));
            var rises = before is null ? "no counts are recorded" : DescribeChanges(before, now, sign: 1);
            var falls = before is null ? "" : DescribeChanges(before, now, sign: -1);
            var hasFailed = rises.Length > 0 && reason is null;
            failed += hasFailed ? 1 : 0;
            Console.WriteLine($"{(hasFailed ? "FAIL" : "ok"),-6}{now with { Reason = $"{rises} {falls}".Trim() }}");

            // A row within the tolerance keeps its counts, so that small rises add up until they fail.
            lines.Add($"{(rises.Length + falls.Length > 0 ? now : before)}");
        }

        if (reason is not null)
            File.WriteAllText(path, string.Join('\n', lines) + '\n');
        if (failed > 0)
            Console.WriteLine("Remove the additional work, or accept it with: eng/counts --record 'REASON'");
        Console.WriteLine($"{Workload.All.Count - failed} passed, {failed} failed");
        return failed > 0 ? 1 : 0;
    }

    private static string DescribeChanges(Row before, Row now, int sign) => string.Join(", ",
        from i in Enumerable.Range(0, now.Counts.Length)
        let least = i == 0 ? 4 : 0.005 // a single background event must not fail a count that is close to zero
        where sign * (now.Counts[i] - before.Counts[i]) > Math.Max(least, Tolerance * before.Counts[i])
        select $"{MeteredCluster.CounterNames[i]} {(sign > 0 ? "rose" : "fell")} from {before.Counts[i]}");

    private static double[] Measure(Workload workload)
    {
        using var cluster = new MeteredCluster { Instances = workload.Instances };
        return cluster.Run(new NetworkOptions(), async () =>
        {
            var caller = workload.Open(cluster);
            await cluster.DelayAsync(TimeSpan.FromSeconds(40));

            // A garbage collection trims the array pools, depending on the real time and on the machine's free memory.
            GC.TryStartNoGCRegion(workload.MaxAllocatedBytes);
            GC.WaitForPendingFinalizers();
            await RunCallersAsync(workload.Count / 2); // fills the pools and creates all keys
            var before = cluster.ReadCounters();
            await RunCallersAsync(workload.Count);
            var after = cluster.ReadCounters();
            if (GCSettings.LatencyMode != GCLatencyMode.NoGCRegion)
                throw new InvalidOperationException($"The workload {workload.Name} must allocate less than {workload.MaxAllocatedBytes >> 20} MiB.");
            GC.EndNoGCRegion();
            return after.Zip(before, (end, start) => (double)(end - start) / workload.Count / workload.Callers).ToArray();

            Task RunCallersAsync(int count) => Task.WhenAll(Enumerable.Range(0, workload.Callers).Select(i => caller(i, count)));
        });
    }

    private sealed record Row(string Name, double[] Counts, string Reason)
    {
        public static Row Parse(string line)
        {
            var parts = line.Split('|', 2, StringSplitOptions.TrimEntries);
            var cells = parts[0].Split(' ', StringSplitOptions.RemoveEmptyEntries);
            return parts is [_, { Length: > 0 } reason] && cells.Length == 1 + MeteredCluster.CounterNames.Count
                ? new Row(cells[0], [.. cells.Skip(1).Select(static cell => double.Parse(cell, CultureInfo.InvariantCulture))], reason)
                : throw new FormatException($"A recorded row must have a name, all counts and a reason: {line}");
        }

        public override string ToString() => $"{Name,-24}{Counts[0],11:F0}{string.Concat(Counts.Skip(1).Select(static count => $"{count,11:F3}"))} | {Reason}";
    }
}
