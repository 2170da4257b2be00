using System.Diagnostics;
using System.Globalization;

namespace Mosaik.Simulation;

/// <summary>Adds up what the seeds of one world did, whichever threads run them.</summary>
internal sealed class WorldTally(IWorld world, ulong from, int count)
{
    private const int FailuresPrinted = 10;
    private readonly Lock _gate = new();
    private readonly FaultCounters _faults = new();
    private long _steps;
    private TimeSpan _virtualTime;
    private TimeSpan _took;

    /// <summary>The world.</summary>
    public IWorld World => world;

    /// <summary>How many seeds are to be run.</summary>
    public int Count => count;

    /// <summary>How many of them have broken an invariant.</summary>
    public long Violations { get; private set; }

    /// <summary>Runs one of them.</summary>
    /// <param name="index">Its place, from 0.</param>
    /// <param name="seen">Is told of the result.</param>
    public void Run(int index, Action<RunResult, TimeSpan>? seen)
    {
        var watch = Stopwatch.StartNew();
        var result = world.Run(from + (ulong)index, RunOptions.Default);
        watch.Stop();
        lock (_gate)
        {
            seen?.Invoke(result, watch.Elapsed);
            _faults.Add(result.Faults);
            _steps += result.Steps;
            _virtualTime += result.VirtualTime;
            _took += watch.Elapsed;
            if (result.Violation is not null && ++Violations <= FailuresPrinted)
                Console.WriteLine(Runner.Describe(world, result));
        }
    }

    /// <summary>One line for all of them. Seconds and events per second are those of one thread.</summary>
    public override string ToString()
    {
        var seconds = _took.TotalSeconds;
        return string.Create(CultureInfo.InvariantCulture,
            $"world={world.Name} plan={world.Plan} seeds={count} from={from} violations={Violations} events={_steps} "
            + $"virtual={_virtualTime.TotalHours:f2}h seconds={seconds:f1} faults: {_faults} events/s={_steps / seconds:f0}");
    }
}
