using Mosaik.Testing;

namespace Mosaik.Simulation;

/// <summary>A discrete event loop in virtual time. Events with the same time run in the order in which they were scheduled.</summary>
/// <remarks>
/// A run stops when its condition is met, at a violation, or after a million events without time advancing. All randomness comes from named
/// streams of one seed, so that an extra draw in one stream does not affect the others.
/// </remarks>
internal sealed class EventLoop
{
    private const int LivelockSteps = 1_000_000;
    private readonly PriorityQueue<Action, (long Ticks, long Sequence)> _queue = new();
    private readonly RunOptions _options;
    private long _sequence;
    private long _stepsAtThisTime;

    public EventLoop(ulong seed, RunOptions options)
    {
        _options = options;
        Random = new SimulationRandom(seed);
    }

    /// <summary>The root of all randomness.</summary>
    public SimulationRandom Random { get; }

    /// <summary>The global virtual time. Nodes have their own clocks.</summary>
    public TimeSpan Now { get; private set; }

    /// <summary>Events handled.</summary>
    public long Step { get; private set; }

    /// <summary>The event trace, whose hash identifies the run.</summary>
    public EventTrace Trace { get; } = new();

    /// <summary>The counts of injected faults.</summary>
    public FaultCounters Faults { get; } = new();

    /// <summary>Whether logging is enabled.</summary>
    public bool IsLogging => _options.Log is not null;

    /// <summary>Schedules an event. A time in the past means now.</summary>
    public void Schedule(TimeSpan at, Action action) =>
        _queue.Enqueue(action, (Math.Max(at.Ticks, Now.Ticks), _sequence++));

    /// <summary>Adds an event to the trace and the log.</summary>
    public void Record(int node, string kind, ulong argument = 0, ReadOnlySpan<byte> bytes = default)
    {
        Trace.Add(Step, Now, node, kind, argument, bytes);
        if (IsLogging)
            Log($"n{node} {kind} {argument:x} ({bytes.Length} B)");
    }

    /// <summary>Writes a log line. Check <see cref="IsLogging"/> before building the text.</summary>
    public void Log(string line) => _options.Log?.WriteLine($"{Step,8} {Now.TotalSeconds,12:f6} {line}");

    /// <summary>Runs until the queue is empty, the condition holds, or the step limit is reached.</summary>
    public void Run(Func<bool> isOver)
    {
        while (!isOver() && _queue.TryDequeue(out var action, out var key))
        {
            if (Step >= _options.Until)
                return;
            _stepsAtThisTime = key.Ticks > Now.Ticks ? 0 : _stepsAtThisTime + 1;
            if (_stepsAtThisTime > LivelockSteps)
                throw new InvariantViolationException("LIVELOCK", $"{LivelockSteps} events and time does not advance");
            Now = TimeSpan.FromTicks(key.Ticks);
            Step++;
            action();
        }
    }
}
