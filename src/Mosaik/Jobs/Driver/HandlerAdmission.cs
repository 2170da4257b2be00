using Mosaik.Jobs.Protocol;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Makes the handlers of other queues wait, in call order, until the node's quotas have room for their jobs. A refused handler starts again, so
/// a handler whose jobs exceed the reserve would otherwise repeat its other work many times. Thread-safe.
/// </summary>
internal sealed class HandlerAdmission(JobDriver queue)
{
    private const int MaxPauseMs = 250;

    private readonly Turns _turns = new(queue.Context.Scheduler);
    private TimeSpan _lastProgressAt;
    private int _waiterCount;

    /// <summary>The time after which the current handler must not wait, because its timeout would use up an attempt. Null means no limit.</summary>
    public static AsyncLocal<TimeSpan?> WaitsUntil { get; } = new();

    public async ValueTask<int> EnqueueAsync(long bytes, NewJob job, JobDetails details, CancellationToken cancellationToken)
    {
        var turn = Volatile.Read(ref _waiterCount) == 0 && TryReserve(bytes) ? null : await WaitAndReserveAsync(bytes, cancellationToken).ConfigureAwait(false);
        try
        {
            var reply = queue.EnqueueAsync(job, details, cancellationToken); // reports all errors through its task
            if (turn is not null)
                StopWaiting(turn);
            return await reply.ConfigureAwait(false);
        }
        finally
        {
            queue.Group.Quota.Release(bytes);
        }
    }

    private bool TryReserve(long bytes) => queue.Group.Quota.TryReserve(bytes, queue.GetCallerReserve());

    private void StopWaiting(IDisposable? turn)
    {
        Interlocked.Decrement(ref _waiterCount);
        turn?.Dispose();
    }

    private async Task<IDisposable> WaitAndReserveAsync(long bytes, CancellationToken cancellationToken)
    {
        var (context, startedAt) = (queue.Context, queue.Context.Now);
        var limit = TimeMath.Max((WaitsUntil.Value - startedAt) ?? TimeSpan.FromDays(1), TimeSpan.FromMilliseconds(1));
        using var deadline = new Deadline(context.TimeProvider, limit, "The enqueue", cancellationToken: cancellationToken);
        IDisposable? turn = null;
        Interlocked.Increment(ref _waiterCount);
        try
        {
            turn = await _turns.WaitAsync(deadline.Token).ConfigureAwait(false);
            for (var pauseMs = 2; !TryReserve(bytes); pauseMs = Math.Min(2 * pauseMs, MaxPauseMs))
            {
                if (context.Now - TimeMath.Max(startedAt, _lastProgressAt) >= queue.Options.WriteTimeout)
                    throw queue.Group.Quota.ReportQuotaExceeded(bytes);
                context.Budget.RequestCheck?.Invoke(); // the last measurement may be outdated
                await new Signal(context.Scheduler, context.TimeProvider).WaitAsync(TimeSpan.FromMilliseconds(pauseMs), deadline.Token).ConfigureAwait(false);
            }

            _lastProgressAt = context.Now;
            return turn;
        }
        catch (Exception error)
        {
            StopWaiting(turn);
            if (error is OperationCanceledException && deadline.IsExpired)
                throw queue.Group.Quota.ReportQuotaExceeded(bytes);
            throw;
        }
    }
}
