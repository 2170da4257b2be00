using System.Buffers.Binary;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>
/// Moves jobs from a transactional outbox, where an application commits them as rows, to the work queues that are open on this node
/// (docs/protocol/outbox.md). The forwarder reads rows, sends them to their queue as a batch, and records the queue's answer in the outbox.
/// Any number of forwarders may run, and each may stop at any point.
/// </summary>
/// <remarks>
/// <see cref="ForwarderCore"/> decides when to poll and which queues are due. Each queue has its own task, so that an unavailable queue does
/// not delay the others. A string that identifies a queue is its address (<see cref="FormatAddress"/>).
/// </remarks>
internal sealed partial class OutboxForwarder(IOutboxStore store, ServiceRegistry services, ILogger logger)
{
    private readonly GroupsContext _context = services.Groups.Context;
    private readonly Signal _signal = new(services.Groups.Context.Scheduler, services.Groups.Context.TimeProvider);
    private readonly NodeOutboxes _outboxes = NodeOutboxes.Of(services.Groups.Context);
    private readonly Lock _lock = new();
    private readonly ForwarderCore _core = new(store.PollInterval, services.Groups.Context.Now);

    /// <summary>Returns a queue's name followed by an id prefix. The id prevents delivery to a queue with another format or secret.</summary>
    public static string FormatAddress(JobDriver queue, UniqueId id) => $"{queue.Name}@{Convert.ToHexStringLower(id.AsSpan()[..8])}";

    public static UInt128 CreateRandomId(GroupsContext context)
    {
        Span<byte> bytes = stackalloc byte[16];
        context.Random.Fill(bytes);
        return BinaryPrimitives.ReadUInt128LittleEndian(bytes);
    }

    /// <summary>Starts forwarding to a queue after this process has committed rows for the queue.</summary>
    public void OnCommitted(string queue)
    {
        bool isDue;
        lock (_lock)
            isDue = _core.OnRowsCommitted(queue);
        if (isDue)
            _signal.Set();
    }

    public async Task RunAsync(CancellationToken stopToken)
    {
        using var findings = _context.Discovery.Driver.Node.Findings.Register(GetFindings);
        using var wakeOnStop = stopToken.Register(_signal.Set);
        List<Task> tasks = [];
        while (!stopToken.IsCancellationRequested)
        {
            if (_context.Now >= _core.NextPollAt)
                await PollAsync(stopToken).ConfigureAwait(false);
            List<(string Address, string? LastFailure)> dueQueues;
            lock (_lock)
                dueQueues = _core.TakeDueQueues();
            tasks.RemoveAll(static task => task.IsCompleted);
            tasks.AddRange(dueQueues.Select(dueQueue => DrainAsync(dueQueue.Address, dueQueue.LastFailure, stopToken)));
            await _signal.WaitAsync(TimeMath.Max(_core.NextPollAt - _context.Now, TimeSpan.Zero), CancellationToken.None).ConfigureAwait(false);
        }

        await Task.WhenAll(tasks).ConfigureAwait(false);
    }

    /// <summary>Forwards the outbox of a Raft group until the group has stopped on this node.</summary>
    public async Task RunUntilClosedAsync(Task groupCompletion, Func<CancellationToken> getHistoryDiscarded)
    {
        using var stopSource = new CancellationTokenSource();
        var forwarderTask = RunInEachHistoryAsync(getHistoryDiscarded, stopSource.Token);
        await groupCompletion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // the group reports its own failure
        stopSource.Cancel();
        await forwarderTask.ConfigureAwait(false);
    }

    // A restore cancels the requests in flight. A retried batch could enqueue a job of a discarded transaction, and a retried
    // acknowledgement could delete a job that the restored queue lacks.
    private async Task RunInEachHistoryAsync(Func<CancellationToken> getHistoryDiscarded, CancellationToken stopToken)
    {
        while (!stopToken.IsCancellationRequested)
        {
            using var historyEnd = CancellationTokenSource.CreateLinkedTokenSource(stopToken, getHistoryDiscarded());
            await RunAsync(historyEnd.Token).ConfigureAwait(false);
        }
    }

    private async Task PollAsync(CancellationToken stopToken)
    {
        try
        {
            var oldestRowTimes = await store.GetOldestRowTimesAsync(stopToken).ConfigureAwait(false);
            if (oldestRowTimes.Count == 0)
                _outboxes.ForgetRows(store); // another forwarder may have drained a backlog
            lock (_lock)
                _core.OnPolled(oldestRowTimes, _context.Now, _context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds());
        }
        catch (Exception error)
        {
            var failure = ReportFailure(error, _core.PollFailureReason, stopToken);
            lock (_lock)
                _core.OnPollFailed(failure, _context.Now);
        }
    }

    private async Task DrainAsync(string address, string? lastFailure, CancellationToken stopToken)
    {
        string? failure;
        JobDriver? queue = null;
        try
        {
            var queues = services.GetInstances<QueueInstance>().ConvertAll(static openQueue => openQueue.Driver);
            queue = queues.Find(openQueue => store.IsAddressedTo(address, openQueue));
            if (queue is null)
                failure = store.ExplainUnknownAddress(address, queues);
            else if (await _outboxes.GetLane(store, address, _context).DrainAsync(queue, lastFailure is not null, stopToken).ConfigureAwait(false))
                failure = null;
            else
                failure = "The queue is full, or a consumer group that subscribes to the oldest job has reached its quota.";
        }
        catch (Exception error) when (error is GroupTerminatedException || queue is { IsClosing: true })
        {
            // A stop is no fault, because the next forwarder completes the batch exactly once. A group that has failed reports that itself.
            failure = "The outbox or the queue has been closed on this node.";
        }
        catch (Exception error)
        {
            failure = ReportFailure(error, lastFailure, stopToken);
        }

        lock (_lock)
            _core.OnAttemptFinished(address, failure);
        _signal.Set();
    }

    /// <summary>Describes a failure, and logs it unless it is a repeat. All nodes can read the text, so it omits the exception's message.</summary>
    private string ReportFailure(Exception error, string? lastFailure, CancellationToken stopToken)
    {
        var failure = $"The last attempt failed with {error.GetType().Name.Split('`')[0]}; log event 9150 has the details.";
        if (failure != lastFailure && error is not GroupTerminatedException && !stopToken.IsCancellationRequested)
            JobsLog.ForwardingFailed(logger, error, store.Name);
        return failure;
    }

    private Finding[] GetFindings()
    {
        lock (_lock)
            return [.. _core.FindStuckQueues(_context.Now).Select(stuck => CreateFinding(stuck.Queue, stuck.Age, stuck.Blocker))];
    }

    /// <summary>Creates a finding (a problem in the node's health report). A null queue means that polling the outbox fails.</summary>
    private Finding CreateFinding(string? queue, TimeSpan delay, string? lastFailure)
    {
        var problem = queue is null ? "cannot be read" : $"has overdue jobs for the work queue {SettingText.Visible(queue)}";
        var reason = lastFailure ?? "Forwarding is slow, or is waiting for a reply.";
        return new Finding(
            "outbox-stuck", FindingLevel.Degraded, $"The outbox of {store.Name} {problem}.",
            Cause: FormattableString.Invariant($"The delay is {delay.TotalSeconds:F0} s. {reason}"),
            Impact: "Committed jobs are kept, but do not run.",
            Fix: "Make sure that a node can reach both the outbox and the queue, and that the queue has a quorum and free space.");
    }
}
