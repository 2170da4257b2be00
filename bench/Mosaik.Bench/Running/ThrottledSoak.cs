using System.Diagnostics;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Workloads.Disks;

namespace Mosaik.Bench.Running;

/// <summary>Runs three replicas of a stored map at full load, each limited to half a core, and fails if they hold an election.</summary>
/// <remarks>The limit works like a container's, but needs no privileges: a process that has used its quota is frozen until the period ends.</remarks>
internal static class ThrottledSoak
{
    private const int ReportSeconds = 10;
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(100), Quota = Period / 2, PollInterval = Period / 20;

    public static async Task<int> RunAsync(int seconds)
    {
        var addresses = ClusterSide.FreeAddresses(3);
        var nodes = Array.ConvertAll(addresses, static _ => NodeProcess.Launch(StoredMapMember.Role, core: null));
        using var stop = new CancellationTokenSource();
        var throttles = Array.ConvertAll(nodes, node => Task.Factory.StartNew(
            () => Throttle(node.Process, stop.Token), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
        try
        {
            await Task.WhenAll(nodes.Select((node, i) =>
                node.StartAsync(new NodeStart(addresses[i], string.Join(' ', addresses), 1, 0) { Variant = "inflight=64,size=1024" })));
            var term = TermOf(await MeasureAsync(0.001));
            var isStable = true;
            for (var passed = 0; passed < seconds && isStable; passed += ReportSeconds)
            {
                var measured = await MeasureAsync(ReportSeconds);
                var (rate, cores) = (measured.Sum(static m => m.Operations / m.Seconds), measured.Max(static m => m.Resources.CpuSeconds / m.Seconds));
                Console.WriteLine($"{passed + ReportSeconds} s: term {TermOf(measured)}, {rate:F0} writes/s, at most {cores:F2} cores per replica");
                isStable = TermOf(measured) == term && rate > 0;
            }

            Console.WriteLine(isStable ? "1 passed, 0 failed" : $"The leader of term {term} was replaced or has stalled.\n0 passed, 1 failed");
            return isStable ? 0 : 1;
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(throttles);
            await Task.WhenAll(nodes.Select(static node => node.DisposeAsync().AsTask()));
        }

        Task<MeasureResult[]> MeasureAsync(double window) => Task.WhenAll(nodes.Select(node => node.MeasureAsync(new MeasureRequest(0, window, 0))));
    }

    private static long TermOf(MeasureResult[] measured) => (long)measured.Max(static m => m.Details![StoredMapMember.Term]); // the role reports it

    private static void Throttle(Process process, CancellationToken stop)
    {
        for (var allowed = TimeSpan.Zero; !stop.IsCancellationRequested && !process.HasExited;)
        {
            // An overdraft is charged to the next period, and unused quota expires.
            allowed = new TimeSpan(Math.Min(allowed.Ticks, process.TotalProcessorTime.Ticks)) + Quota;
            var period = Stopwatch.StartNew();
            while (period.Elapsed < Period && process.TotalProcessorTime < allowed)
                Thread.Sleep(PollInterval);
            if (Period - period.Elapsed is not { Ticks: > 0 } left)
                continue;
            Signals.Freeze(process);
            Thread.Sleep(left);
            Signals.Resume(process);
        }
    }
}
