using System.Diagnostics;
using System.Globalization;

namespace Mosaik.Bench.Running;

/// <summary>Measures interference during a benchmark round: CPU time used by other processes, and time stolen by the hypervisor.</summary>
/// <remarks>
/// The load average is unsuitable because it includes the benchmark: with two busy processes on two cores, every round after the first
/// would be rejected. Instead, the CPU time of this process and its children is subtracted from the system's total. Interrupts are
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
    /// <returns>The steal time in percent, and why the round is noisy (null if it is not).</returns>
    public (double StealPercent, string? Reason) Stop()
    {
        var after = Read();
        var seconds = Stopwatch.GetElapsedTime(_start).TotalSeconds;
        var otherCores = (after.Busy - _before.Busy - (after.Own - _before.Own)) / TicksPerSecond / seconds;
        var steal = 100.0 * (after.Steal - _before.Steal) / Math.Max(1, after.Total - _before.Total);
        return (steal, otherCores > MaxOtherCores ? "load" : steal > MaxStealPercent ? "steal" : null);
    }

    private static Ticks Read()
    {
        if (!OperatingSystem.IsLinux())
            return default;
        // user nice system idle iowait irq softirq steal
        var all = Numbers(File.ReadLines("/proc/stat").First(), skip: 1);
        return new Ticks(all[0] + all[1] + all[2], Directory.EnumerateDirectories("/proc").Sum(ReadBenchmarkTicks), all[7], all.Sum());
    }

    /// <summary>Returns the CPU time of a process if it is the benchmark or one of its children, and otherwise 0.</summary>
    private static long ReadBenchmarkTicks(string directory)
    {
        if (!int.TryParse(Path.GetFileName(directory), CultureInfo.InvariantCulture, out var id))
            return 0;
        try
        {
            // The process name may contain spaces. The parent is field 4, and utime, stime, cutime and cstime are fields 14 to 17.
            var stat = File.ReadAllText(Path.Combine(directory, "stat"));
            var fields = stat[(stat.LastIndexOf(')') + 1)..];
            return id == Environment.ProcessId || Numbers(fields, skip: 1)[0] == Environment.ProcessId ? Numbers(fields, skip: 11)[..4].Sum() : 0;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The process has exited since the listing, or belongs to another user.
            return 0;
        }
    }

    private static long[] Numbers(string line, int skip) =>
    [
        .. line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[skip..].Take(10)
            .Select(static f => long.Parse(f, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture)),
    ];

    private readonly record struct Ticks(long Busy, long Own, long Steal, long Total);
}
