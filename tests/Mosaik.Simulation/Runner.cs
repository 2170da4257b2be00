using System.Diagnostics;
using System.Globalization;

namespace Mosaik.Simulation;

/// <summary>Runs seeds, prints failures, and checks that runs are deterministic.</summary>
internal static class Runner
{
    private const int ViolationExitCode = 1;
    private const int NondeterminismExitCode = 2;
    private const int MaxReplayedSeeds = 5;
    private const int SeedsPerReplay = 50;
    private const long LargeWorldBytes = 512 * 1024 * 1024;

    /// <summary>
    /// Runs seeds of every world and the replay test; the last line counts them: "N passed, N failed".
    /// </summary>
    public static int RunAll(ulong from, int count, int threads)
    {
        if (Worlds.All.FirstOrDefault(world => world.SeedsAmongAll(count) == 0) is { } unused)
            throw new InvalidOperationException($"The world {unused.Name} would get no seed.");
        var replayedSeeds = Math.Clamp(count / SeedsPerReplay, 1, MaxReplayedSeeds);
        WorldTally[] worlds = [.. Worlds.All.Select(world => new WorldTally(world, from, Math.Max(world.SeedsAmongAll(count), replayedSeeds), replayedSeeds))];
        WorldTally[] all = [.. worlds, .. RegressionSeeds.Except(worlds)];

        // One other process replays all worlds, because a process per world would spend most of its time in the JIT compiler.
        string[] otherTraces = [];
        Workers.Run(threads, all.SelectMany(static world => Seeds(world)).Prepend(() => otherTraces = GetTracesFromOtherProcess("all", from, replayedSeeds)));
        int[] replays = [.. worlds.Select((world, i) => CompareTraces(world.World, from, world.TraceHashes, [.. otherTraces.Skip(i * replayedSeeds)]))];
        foreach (var world in worlds)
            Console.WriteLine(world);
        Console.WriteLine("Seeds per world, with regression seeds: " + string.Join(", ", all.GroupBy(static tally => tally.World.Name, StringComparer.Ordinal)
            .Select(static tallies => string.Create(CultureInfo.InvariantCulture, $"{tallies.Key} {tallies.Sum(static tally => tally.Count)}"))));
        var violations = all.Sum(static world => world.Violations);
        var failed = violations + replays.Count(static code => code != 0);
        Console.WriteLine($"{all.Sum(static world => world.Count) + replays.Length - failed} passed, {failed} failed");
        return replays.Max() is > 0 and var code ? code : violations > 0 ? ViolationExitCode : 0;
    }

    /// <summary>
    /// Runs <paramref name="count"/> seeds from <paramref name="from"/> on; the last line sums them up.
    /// </summary>
    public static int Run(IWorld world, ulong from, int count, int threads, bool showsEach)
    {
        var tally = new WorldTally(world, from, count);
        Workers.Run(threads, Seeds(tally, showsEach ? static (result, took) => Console.WriteLine(FormatStatistics(result, took)) : null));
        Console.WriteLine(tally);
        return tally.Violations == 0 ? 0 : ViolationExitCode;
    }

    private static IEnumerable<Action> Seeds(WorldTally world, Action<RunResult, TimeSpan>? seen = null) =>
        Enumerable.Range(0, world.Count).Select(i => (Action)(() =>
        {
            world.Run(i, seen);
            CollectLargeWorld();
        }));

    /// <summary>Forces a collection. Otherwise the garbage of a thousand nodes would still occupy memory while the next run grows.</summary>
    private static void CollectLargeWorld()
    {
        if (GC.GetTotalMemory(forceFullCollection: false) > LargeWorldBytes)
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive);
    }

    /// <summary>Runs one seed again. The last line has the hash of its trace.</summary>
    public static int Replay(IWorld world, ulong seed, RunOptions options)
    {
        var result = world.Run(seed, options);
        foreach (var note in result.Notes)
            Console.WriteLine(note);
        if (result.Violation is not null)
            Console.WriteLine(Describe(world, result));
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"seed=0x{seed:x} steps={result.Steps} t={result.VirtualTime.TotalSeconds:f3}s faults: {result.Faults}"));
        Console.WriteLine(TraceLine(result.TraceHash));
        return result.Violation is null ? 0 : ViolationExitCode;
    }

    /// <summary>Runs each seed in this process and in another, which has different hash seeds, and compares the traces.</summary>
    public static int CheckDeterminism(IWorld world, ulong from, int count)
    {
        var tally = new WorldTally(world, from, count, tracedCount: count);
        Workers.Run(threads: 1, Seeds(tally));
        return CompareTraces(world, from, tally.TraceHashes, GetTracesFromOtherProcess(world.Name, from, count));
    }

    private static int CompareTraces(IWorld world, ulong from, ulong[] hashes, string[] others)
    {
        for (var i = 0; i < hashes.Length; i++)
        {
            var own = TraceLine(hashes[i]);
            var other = others.ElementAtOrDefault(i);
            if (own == other)
                continue;
            Console.WriteLine($"NONDETERMINISM world={world.Name} seed=0x{from + (ulong)i:x}: {own} / {other} (other process)");
            return NondeterminismExitCode;
        }
        Console.WriteLine($"world={world.Name} seeds={hashes.Length}: every trace is the same in another process");
        return 0;
    }

    /// <summary>Prints the traces of seeds, one a line, for the process that compares them.</summary>
    public static int PrintTraces(IWorld world, ulong from, int count)
    {
        // The comparing process runs the seeds in ascending order, so this order reveals state that one run leaves for the next.
        var hashes = new ulong[count];
        for (var i = count - 1; i >= 0; i--)
            hashes[i] = world.Run(from + (ulong)i, RunOptions.Default).TraceHash;
        foreach (var hash in hashes)
            Console.WriteLine(TraceLine(hash));
        return 0;
    }

    /// <summary>The message of a failing seed, with the command that replays it.</summary>
    public static string Describe(IWorld world, RunResult result)
    {
        var violation = result.Violation!;   // only failing runs are described
        return string.Create(CultureInfo.InvariantCulture, $"""
            FAIL world={world.Name} plan={world.Plan} seed=0x{result.Seed:x} step={result.Steps} t={result.VirtualTime.TotalSeconds:f3}s invariant={violation.Invariant}
              {violation.Detail}
              faults so far: {result.Faults}
              last events: {string.Join(Environment.NewLine + "    ", violation.Recent.Prepend(""))}
              trace {result.TraceHash:x16} at step {result.Steps}
              replay: dotnet run -c Checked --project tests/Mosaik.Simulation -- replay {world.Name} 0x{result.Seed:x} --plan {world.Plan} --until {result.Steps} --log
            """);
    }

    private static string FormatStatistics(RunResult result, TimeSpan took)
    {
        using var self = Process.GetCurrentProcess();
        return string.Create(CultureInfo.InvariantCulture,
            $"seed={result.Seed} {string.Join("; ", result.Notes)}; t={result.VirtualTime.TotalSeconds:f0}s steps={result.Steps} "
            + $"seconds={took.TotalSeconds:f2} of the process: processor={self.TotalProcessorTime.TotalSeconds:f1} s "
            + $"collecting={GC.GetTotalPauseDuration().TotalSeconds:f1} s allocated={GC.GetTotalAllocatedBytes() / 1_000_000} MB "
            + $"survived={GC.GetGCMemoryInfo(GCKind.FullBlocking).HeapSizeBytes / 1_000_000} MB collections={GC.CollectionCount(0)}/{GC.CollectionCount(2)} "
            + $"peak={self.PeakWorkingSet64 / 1_000_000} MB");
    }

    private static string TraceLine(ulong hash) => $"trace {hash:x16}";

    private static string[] GetTracesFromOtherProcess(string world, ulong from, int count)
    {
        var host = Environment.ProcessPath
            ?? throw new InvalidOperationException("the path of this process is unknown");
        var start = new ProcessStartInfo(host) { RedirectStandardOutput = true };
        if (Path.GetFileNameWithoutExtension(host) == "dotnet")
            start.ArgumentList.Add(typeof(Runner).Assembly.Location);
        foreach (var argument in (string[])["traces", world, $"0x{from:x}", $"{count}"])
            start.ArgumentList.Add(argument);
        using var process = Process.Start(start)
            ?? throw new InvalidOperationException("the second process did not start");
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return output.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
    }
}
