using System.Collections.Immutable;
using Mosaik.Groups.Driver;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver.Outbox;

// Delays a graceful close while the forwarder delivers the rows of a Raft group. Otherwise they would wait for the group's next member.
internal sealed partial class OutboxForwarder
{
    private static readonly TimeSpan FlushStallTime = TimeSpan.FromSeconds(1), FlushCheckInterval = TimeSpan.FromMilliseconds(5);

    private int _hasReportedRemainingJobs;

    /// <summary>Waits until the current rows have been forwarded, while that makes progress. Later rows do not extend the wait.</summary>
    /// <param name="readRows">Returns the rows of each address that has any.</param>
    /// <param name="canForward">Returns whether this member is able to forward rows.</param>
    /// <param name="closingQueue">The only queue to wait for, or null for all queues.</param>
    public Task FlushAsync(Func<List<(string Queue, ImmutableList<OutboxRow> Rows)>> readRows, Func<bool> canForward, JobDriver? closingQueue)
    {
        var deadline = _context.Now + _outboxes.FlushTimeout;
        var queues = closingQueue is null ? services.GetInstances<QueueInstance>().ConvertAll(static open => open.Driver) : [closingQueue];
        return Task.WhenAll(
            from backlog in readRows()
            from queue in queues
            where store.IsAddressedTo(backlog.Queue, queue)
            select FlushQueueAsync(backlog.Queue, [.. backlog.Rows.Select(static row => row.Id)], queue));

        async Task FlushQueueAsync(string address, HashSet<UInt128> ids, JobDriver queue)
        {
            OnCommitted(address);
            var timer = new Signal(_context.Scheduler, _context.TimeProvider);
            (UInt128? Id, TimeSpan Since) oldest = (null, _context.Now);
            while (canForward() && queue.Group.IsOnline && !HasFailed(address)
                && readRows().Find(backlog => backlog.Queue == address).Rows is [var row, ..] && ids.Contains(row.Id))
            {
                if (row.Id != oldest.Id)
                    oldest = (row.Id, _context.Now);
                if (_context.Now >= deadline || _context.Now - oldest.Since >= FlushStallTime)
                    return;
                await timer.WaitAsync(FlushCheckInterval, CancellationToken.None).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Logs the jobs that the last member leaves behind. A shutdown prepares to leave several times, but logs only once.</summary>
    public void ReportRemainingJobs(GroupDriver group, List<(string Queue, ImmutableList<OutboxRow> Rows)> backlogs)
    {
        if (backlogs.Count == 0 || !group.Status.Current.HasState || group.Bonds.Count > 0 || Interlocked.Exchange(ref _hasReportedRemainingJobs, 1) != 0)
            return;
        foreach (var (address, rows) in backlogs)
            JobsLog.JobsRemain(logger, store.Name, rows.Count, address);
    }

    private bool HasFailed(string address)
    {
        lock (_lock)
            return _core.HasFailed(address);
    }
}
