using System.Diagnostics;
using System.Globalization;

namespace Mosaik.Simulation;

/// <summary>Aggregates the results of one world's seeds across threads.</summary>
internal sealed class WorldTally(IWorld world, ulong from, int count, int tracedCount = 0)
{
    private const int FailuresPrinted = 10;
    private readonly Lock _gate = new();
    private readonly FaultCounters _faults = new();
    private long _steps;
    private TimeSpan _virtualTime;
    private TimeSpan _took;

    public IWorld World => world;

    /// <summary>How many seeds are to be run.</summary>
    public int Count => count;

    /// <summary>The trace hashes of the first seeds, for the check of determinism.</summary>
    public ulong[] TraceHashes { get; } = new ulong[tracedCount];

    /// <summary>How many seeds have broken an invariant.</summary>
    public long Violations { get; private set; }

    public bool Includes(string name, ulong seed) => name == world.Name && seed >= from && seed - from < (ulong)count;

    /// <summary>Runs one seed.</summary>
    /// <param name="index">The zero-based offset from the first seed.</param>
    /// <param name="seen">Receives the result and the elapsed time.</param>
    public void Run(int index, Action<RunResult, TimeSpan>? seen)
    {
        var watch = Stopwatch.StartNew();
        var result = world.Run(from + (ulong)index, RunOptions.Default);
        watch.Stop();
        lock (_gate)
        {
            seen?.Invoke(result, watch.Elapsed);
            if (index < TraceHashes.Length)
                TraceHashes[index] = result.TraceHash;
            _faults.Add(result.Faults);
            _steps += result.Steps;
            _virtualTime += result.VirtualTime;
            _took += watch.Elapsed;
            if (result.Violation is not null && ++Violations <= FailuresPrinted)
                Console.WriteLine(Runner.Describe(world, result));
        }
    }

    /// <summary>Returns the summary line. Seconds are summed over all threads, so events per second is the rate of one thread.</summary>
    public override string ToString()
    {
        var seconds = _took.TotalSeconds;
        return string.Create(CultureInfo.InvariantCulture,
            $"world={world.Name} plan={world.Plan} seeds={count} from={from} violations={Violations} events={_steps} "
            + $"virtual={_virtualTime.TotalHours:f2}h seconds={seconds:f1} faults: {_faults} events/s={_steps / seconds:f0}");
    }
}
