using Mosaik.Jobs.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Proposes the occurrences of a schedule. Every replica that declares the job does so, and the state machine accepts each occurrence once.
/// The queue stores no schedule, so a release that no longer declares the job stops it.
/// </summary>
/// <param name="driver">The queue.</param>
/// <param name="name">The name of the recurring job.</param>
/// <param name="definition">The text of its schedule.</param>
/// <param name="nextAfter">Returns the first occurrence after a time, or null if there is none.</param>
/// <param name="bodyOf">Returns the job for an occurrence.</param>
internal sealed class RecurringJob(
    JobDriver driver, string name, string definition, Func<DateTimeOffset, DateTimeOffset?> nextAfter, Func<DateTimeOffset, byte[]> bodyOf)
{
    private const long PauseMs = 200, MaxSleepMs = 10_000;

    private readonly ScheduleCore _schedule = new(name, definition);
    private bool _isDeclared;

    /// <summary>Runs until it is canceled or the queue is closed.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var timer = new Signal(driver.Context.Scheduler, driver.Context.TimeProvider);
        while (!driver.IsClosed)
        {
            var sleep = PauseMs;
            try
            {
                if (driver.Group.IsOnline)
                    sleep = await StepAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (Exception error) when (error is not OutOfMemoryException && !cancellationToken.IsCancellationRequested)
            {
                // This includes the application's factory, which would otherwise stop the schedule on all replicas.
                JobsLog.OccurrenceDelayed(driver.Logger, error, driver.Name, name);
                sleep = MaxSleepMs;
            }

            await timer.WaitAsync(TimeSpan.FromMilliseconds(sleep), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the milliseconds until the next step.</summary>
    private async Task<long> StepAsync(CancellationToken cancellationToken)
    {
        var (last, wall) = (driver.Read(table => table.FindSchedule(name)), driver.WallTime);
        if (last is null || !_isDeclared)
        {
            await driver.OperateAsync(new Operation(Verb.AddSchedule, name, 0, definition), cancellationToken).ConfigureAwait(false);
            _isDeclared = true;
            return 1;
        }

        var after = _schedule.StartOf(last, wall, driver.Context.Now);
        if (nextAfter(DateTimeOffset.FromUnixTimeMilliseconds(after)) is not { } next)
            return MaxSleepMs;
        var at = next.ToUnixTimeMilliseconds();
        if (at - wall is > 0 and var remaining)
            return Math.Min(remaining, MaxSleepMs);
        var occurrence = _schedule.Propose(last, at, wall, driver.Group.Time.NextStamp);
        await driver.EnqueueAsync(new NewJob(bodyOf(next), 0, occurrence), cancellationToken).ConfigureAwait(false);

        // The occurrence is ignored if it is not yet due by the leader's clock.
        return Math.Clamp(at - driver.Read(static table => table.Time), 1, MaxSleepMs);
    }
}
