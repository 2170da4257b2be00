using System.Diagnostics;
using System.Globalization;

namespace Mosaik.Bench.Running;

/// <summary>Measures interference during a benchmark round: CPU time used by other processes, and time stolen by the hypervisor.</summary>
/// <remarks>
/// The load average is unsuitable because it includes the benchmark: with two busy processes on two cores, every round after the first
/// would be rejected. Instead, the CPU time of this process and its reaped children is subtracted from the system's total. Interrupts are
/// excluded, because the benchmark's own packets cause most of them.
/// </remarks>
internal sealed class MachineNoise
{
    /// <summary>A round is noisy if other processes use more cores than this.</summary>
    private const double MaxOtherCores = 0.5;

    private const double MaxStealPercent = 1;

    // The unit of /proc, USER_HZ, is 100 on every Linux.
    private const double TicksPerSecond = 100;

    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly Ticks _before = Read();

    /// <summary>Finishes the measurement.</summary>
    /// <param name="sharedCpuSeconds">The CPU time of the benchmark's processes that keep running after the round.</param>
    /// <returns>The steal time in percent, and why the round is noisy (null if it is not).</returns>
    public (double StealPercent, string? Reason) Stop(double sharedCpuSeconds)
    {
        var after = Read();
        var seconds = Stopwatch.GetElapsedTime(_start).TotalSeconds;
        var otherCores = (((after.Busy - _before.Busy - (after.Own - _before.Own)) / TicksPerSecond) - sharedCpuSeconds) / seconds;
        var steal = 100.0 * (after.Steal - _before.Steal) / Math.Max(1, after.Total - _before.Total);
        return (steal, otherCores > MaxOtherCores ? "load" : steal > MaxStealPercent ? "steal" : null);
    }

    private static Ticks Read()
    {
        if (!OperatingSystem.IsLinux())
            return default;
        // user nice system idle iowait irq softirq steal
        var all = Numbers(File.ReadLines("/proc/stat").First(), skip: 1);
        // utime, stime, cutime and cstime are fields 14 to 17. Skip the process name first, because it may contain spaces.
        var stat = File.ReadAllText("/proc/self/stat");
        var self = Numbers(stat[(stat.LastIndexOf(')') + 1)..], skip: 11);
        return new Ticks(all[0] + all[1] + all[2], self[0] + self[1] + self[2] + self[3], all[7], all.Sum());
    }

    private static long[] Numbers(string line, int skip) =>
    [
        .. line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[skip..].Take(10)
            .Select(static f => long.Parse(f, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture)),
    ];

    private readonly record struct Ticks(long Busy, long Own, long Steal, long Total);
}
