namespace Mosaik.Groups.Driver;

/// <summary>
/// Measures how long an application's state machine has worked in the current step of the group's loop. Only the loop uses this class.
/// </summary>
/// <remarks>
/// Reading the clock can cost as much as applying a command, so fast commands are applied in <i>runs</i> between two readings. The length of
/// a run doubles while runs are fast, and starts at one again after a slow run or a pause.
/// </remarks>
/// <param name="time">The node's clock.</param>
/// <param name="electionTimeout">The group's election timeout, of which a step may take a twentieth.</param>
internal sealed class StepBudget(TimeProvider time, TimeSpan electionTimeout)
{
    private const int MaxRunLength = 32;

    private readonly long _stepLimit = (long)(electionTimeout.TotalSeconds / 20 * time.TimestampFrequency);
    private readonly long _fastRunLimit = time.TimestampFrequency / 1000;
    private long? _stepStartedAt;
    private long _runStartedAt;
    private int _runLength;

    /// <summary>The timestamp that <see cref="IsOver"/> has read last.</summary>
    public long CheckedAt { get; private set; }

    public void BeginStep() => _stepStartedAt = null;

    /// <summary>Whether the step's time is over. The time starts with the step's first call, so that every step makes progress.</summary>
    public bool IsOver()
    {
        CheckedAt = time.GetTimestamp();
        return CheckedAt - (_stepStartedAt ??= CheckedAt) > _stepLimit;
    }

    /// <summary>Returns how many commands may be applied before the next call of <see cref="IsOver"/>.</summary>
    public int BeginRun()
    {
        _runLength = CheckedAt - _runStartedAt < _fastRunLimit ? Math.Clamp(2 * _runLength, 1, MaxRunLength) : 1;
        _runStartedAt = CheckedAt;
        return _runLength;
    }
}
