using System.Buffers.Binary;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>
/// Moves the jobs of one outbox to the queues that are open on this node (docs/protocol/outbox.md). Any number of forwarders may run at the
/// same time, and each may stop at any point. Each queue has its own task, so that an unavailable queue does not delay the other queues.
/// </summary>
internal sealed class OutboxForwarder(IOutboxStore store, ServiceRegistry services, ILogger logger)
{
    private readonly GroupsContext _context = services.Groups.Context;
    private readonly Signal _signal = new(services.Groups.Context.Scheduler, services.Groups.Context.TimeProvider);
    private readonly Lock _lock = new();
    private readonly ForwarderCore _core = new(store.PollInterval, services.Groups.Context.Now);

    /// <summary>Returns a queue's name followed by an id prefix. The id prevents delivery to a queue with another format or secret.</summary>
    public static string FormatAddress(JobDriver queue, UniqueId id) => $"{queue.Name}@{Convert.ToHexStringLower(id.AsSpan()[..8])}";

    public static UInt128 CreateId(GroupsContext context)
    {
        Span<byte> bytes = stackalloc byte[16];
        context.Random.Fill(bytes);
        return BinaryPrimitives.ReadUInt128LittleEndian(bytes);
    }

    /// <summary>Starts forwarding to a queue after this process has committed rows for the queue.</summary>
    public void OnCommitted(string queue)
    {
        lock (_lock)
            _core.OnCommitted(queue);
        _signal.Set();
    }

    public async Task RunAsync(CancellationToken stop)
    {
        using var findings = _context.Discovery.Driver.Node.Findings.Register(GetFindings);
        using var wakeOnStop = stop.Register(_signal.Set);
        List<Task> tasks = [];
        while (!stop.IsCancellationRequested)
        {
            if (_context.Now >= _core.NextPollAt)
                await PollAsync(stop).ConfigureAwait(false);
            List<(string Queue, string? Blocker)> due;
            lock (_lock)
                due = _core.TakeDue();
            tasks.RemoveAll(static task => task.IsCompleted);
            tasks.AddRange(due.Select(next => DrainAsync(next.Queue, next.Blocker, stop)));
            await _signal.WaitAsync(TimeMath.Max(_core.NextPollAt - _context.Now, TimeSpan.Zero), CancellationToken.None).ConfigureAwait(false);
        }

        await Task.WhenAll(tasks).ConfigureAwait(false);
    }

    private async Task PollAsync(CancellationToken stop)
    {
        try
        {
            var oldest = await store.ListAsync(stop).ConfigureAwait(false);
            lock (_lock)
                _core.OnPolled(oldest, _context.Now, _context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds());
        }
        catch (Exception error)
        {
            var obstacle = Report(error, _core.PollObstacle, stop);
            lock (_lock)
                _core.OnPollFailed(obstacle, _context.Now);
        }
    }

    private async Task DrainAsync(string address, string? obstacle, CancellationToken stop)
    {
        try
        {
            var queues = services.List<QueueInstance>().ConvertAll(static open => open.Driver);

            // A retry starts with one job, because even a rejected batch is written to the queue's log.
            obstacle = queues.Find(open => store.IsAddressedTo(address, open)) is { } queue
                ? await ForwardAsync(queue, address, obstacle is null ? OutboxBatch.MaxJobs : 1, stop).ConfigureAwait(false)
                : store.ExplainUnknownAddress(address, queues);
        }
        catch (Exception error)
        {
            obstacle = Report(error, obstacle, stop);
        }

        lock (_lock)
            _core.OnDrained(address, obstacle);
        _signal.Set();
    }

    /// <summary>Forwards batches. Returns null when no rows are left, and otherwise the reason why the rows have to wait.</summary>
    private async Task<string?> ForwardAsync(JobDriver queue, string address, int maxRows, CancellationToken stop)
    {
        for (; await store.ReadAsync(address, maxRows, stop).ConfigureAwait(false) is { } page; maxRows = OutboxBatch.MaxJobs)
        {
            var receipt = await queue.ForwardAsync(page.CreateBatch(_context.Random.NextUInt64(), queue.WallTime), store.SharesQuota, stop).ConfigureAwait(false);
            if (page.CreateAck(receipt) is not { } ack)
                return "The queue is full, or a consumer group that subscribes to the oldest job has reached its quota.";
            if (await store.AcknowledgeAsync(ack, stop).ConfigureAwait(false))
                OutboxLog.HistoriesDiffer(logger, store.Name, queue.Name);
        }

        return null;
    }

    /// <summary>
    /// Logs a failure unless it repeats the previous one. The returned text omits the exception's message, because every node can read
    /// findings.
    /// </summary>
    private string Report(Exception error, string? previous, CancellationToken stop)
    {
        var obstacle = $"The last attempt failed with {error.GetType().Name.Split('`')[0]}; log event 9150 has the details.";
        if (obstacle != previous && !stop.IsCancellationRequested)
            OutboxLog.ForwardingFailed(logger, error, store.Name);
        return obstacle;
    }

    private Finding[] GetFindings()
    {
        lock (_lock)
        {
            return [.. _core.FindStuck(_context.Now).Select(stuck => new Finding(
                "outbox-stuck", FindingLevel.Degraded,
                $"The outbox of {store.Name} {(stuck.Queue is null ? "cannot be read" : $"has overdue jobs for the work queue {SettingText.Visible(stuck.Queue)}")}.",
                FormattableString.Invariant($"The delay is {stuck.Age.TotalSeconds:F0} s. {stuck.Blocker ?? "Forwarding is slow, or is waiting for a reply."}"),
                "Committed jobs are kept, but do not run.",
                "Make sure that a node can reach both the outbox and the queue, and that the queue has a quorum and free space."))];
        }
    }
}
