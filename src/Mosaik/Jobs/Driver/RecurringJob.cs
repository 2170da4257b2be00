using Mosaik.Jobs.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Enqueues a job for each occurrence of a schedule. Every replica that declares the recurring job submits each occurrence, and the state
/// machine accepts only the first submission. The queue does not evaluate schedules itself, so deploying a release that no longer declares
/// the job stops the job.
/// </summary>
/// <param name="driver">The work queue's driver.</param>
/// <param name="name">The name of the recurring job.</param>
/// <param name="definition">The schedule as a string, used to detect schedule changes.</param>
/// <param name="nextAfter">Returns the first occurrence after a time, or null if there is none.</param>
/// <param name="bodyOf">Returns the encoded job body for an occurrence.</param>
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
                // Also catch exceptions from the application's payload factory, because they would otherwise stop the schedule on every
                // replica.
                JobsLog.OccurrenceDelayed(driver.Logger, error, driver.Name, name);
                sleep = MaxSleepMs;
            }

            await timer.WaitAsync(TimeSpan.FromMilliseconds(sleep), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Registers the schedule, or enqueues the next occurrence if it is due. Returns the delay before the next call, in milliseconds.
    /// </summary>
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

        // The queue ignores an occurrence that is not due yet on the leader's clock. In that case, wait for the remaining time and try
        // again.
        return Math.Clamp(at - driver.Read(static table => table.Time), 1, MaxSleepMs);
    }
}
