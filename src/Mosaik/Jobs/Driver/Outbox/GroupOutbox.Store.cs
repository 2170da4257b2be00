using System.Collections.Immutable;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Networking.Driver;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver.Outbox;

// Gives the forwarder and job control access to the rows. Any thread may call these methods.
internal sealed partial class GroupOutbox : IOutboxStore
{
    private static readonly RetrySettings Retry = new(RetrySettings.DefaultTimeout, RetryPolicy.Idempotent, IsCumulative: false);

    private readonly FollowerForwardingCore _followerForwarding = new();

    public string Name => $"the group {_group.GroupId:N}";

    public bool SharesQuota => true;

    public TimeSpan PollInterval => TimeSpan.FromSeconds(1);

    private GroupStatus Status => _group.Status.Current;

    // An offline replica may hold jobs that were forwarded long ago. A migration seals its source, and takes over the jobs.
    private bool HasCurrentRows => Status is { IsOnline: true, Core.IsSealed: false };

    private CancellationToken HistoryDiscarded => Volatile.Read(ref _historyDiscarded).Token;

    public void Start(GroupDriver group)
    {
        _group = group;
        NodeOutboxes.Of(group.Context.NodeContext).Add(this);
        _ = group.Context.Scheduler.Start(RunAsync); // the forwarder reports its own failures
    }

    public bool IsAddressedTo(string address, JobDriver queue) => address == queue.Name;

    public string ExplainUnknownAddress(string address, IEnumerable<JobDriver> queues) =>
        "The queue is not open on this node. Keep it open for as long as the group.";

    // A queue must not wait for an offline group that has no job for it.
    public IEnumerable<string> GetAddresses(JobDriver queue) =>
        _queues.ContainsKey(queue.Name) && Status.Core is { ActiveLevel: >= OutboxHeader.BaseLevel, IsSealed: false } && (Status.IsOnline || !GetRows(queue.Name).IsEmpty)
            ? [queue.Name]
            : [];

    public async ValueTask<Dictionary<string, long>> GetOldestRowTimesAsync(CancellationToken cancellationToken)
    {
        if (!await HasCurrentRowsAsync(cancellationToken).ConfigureAwait(false))
            return [with(StringComparer.Ordinal)];

        // An empty acknowledgement records the backlog if the queue is full or the commands have no jobs. The next poll repeats a lost one.
        foreach (var queue in Status.IsLeader ? Read(static core => core.UnrecordedQueues) : [])
        {
            if (Read(core => core.Find(queue)) is var (cursor, _))
                _group.CallQueue.Add(CreateCall(new OutboxAck(queue, cursor, [], cursor.Token, FollowsCursor: true), []));
        }

        return Read(static core => core.GetOldestJobTimes());
    }

    public async ValueTask<OutboxPage?> ReadAsync(string queue, int maxRows, CancellationToken cancellationToken) =>
        !await HasCurrentRowsAsync(cancellationToken).ConfigureAwait(false) ? null : Read(core =>
            core.Read(queue, maxRows) is { } page && (Status.IsLeader || _followerForwarding.ShouldForward(queue, page.Rows[0].Id, _group.Context.Now)) ? page : null);

    public ValueTask<OutboxPage?> ReadAsync(string queue, HashSet<UInt128> ids, CancellationToken cancellationToken) => new(Select(queue, ids));

    public ValueTask<List<UInt128>> ListAsync(string queue, int maxRows, CancellationToken cancellationToken) =>
        new(GetRows(queue).Take(maxRows).Select(static row => row.Id).ToList());

    public ValueTask<List<RowSummary>> FindAllAsync(string queue, string jobId, CancellationToken cancellationToken) => new(RowSummary.FindAll(GetRows(queue), jobId));

    public async ValueTask CatchUpAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var context = _group.Context;
        using var deadline = new Deadline(context.TimeProvider, timeout, "The read", cancellationToken: cancellationToken);
        var call = new StrongQueryCall(OutboxHeader.Marker.ToArray(), context.Scheduler);
        call.EnableRetries(Retry with { Timeout = timeout }, context.Now, deadline.Token);
        _group.CallQueue.Add(call);
        try
        {
            if (await call.Result.WaitAsync(deadline.Token).ConfigureAwait(false) is not { Outcome: QueryOutcome.Answered, Position: var index })
                throw CreateOfflineError(new(OfflineOutcome.NotSubmitted, OfflineReason.NoLeader));
            await _group.Status.WaitAsync(status => status.Committed.Index >= index, deadline.Token).ConfigureAwait(false);
            if (!_hasCheckedReplay)
                await _group.Loop.RunAsync(CheckReplay).ConfigureAwait(false); // an exception on the loop stops the group on this node
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            throw CreateOfflineError(new(OfflineOutcome.NotSubmitted, OfflineReason.QueryTimeout));
        }

        void CheckReplay()
        {
            ThrowIfReplayLacksJobs();
            _hasCheckedReplay = true;
        }
    }

    public async ValueTask<bool> AcknowledgeAsync(OutboxAck ack, CancellationToken cancellationToken)
    {
        using var historyEnd = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, HistoryDiscarded);
        var rows = FindRows();
        if (rows.Length < ack.Ids.Length) // another member has sent the batch, and this member may not have applied its commands yet
        {
            await CatchUpAsync(Retry.Timeout, historyEnd.Token).ConfigureAwait(false);
            rows = FindRows();
        }

        var call = CreateCall(ack, rows);
        call.EnableRetries(Retry, _group.Context.Now, deduplicatedCall: null, historyEnd.Token);
        historyEnd.Token.ThrowIfCancellationRequested();
        _group.CallQueue.Add(call);
        if ((await call.Result.WaitAsync(historyEnd.Token).ConfigureAwait(false)).Failure is { } failure)
            throw CreateOfflineError(failure);
        if (!Read(core => core.WasRestoreDetected(ack)))
            return false;
        FindOpenQueue(ack.Queue)?.ReportRestoreMismatch($"the queue and {Name} disagree about the last forwarded jobs");
        return true;

        OutboxRow[] FindRows() => Select(ack.Queue, [.. ack.Ids])?.Rows ?? [];
    }

    public async Task PrepareToLeaveAsync()
    {
        await FlushAsync(closingQueue: null).ConfigureAwait(false);
        if (!Status.Core.IsSealed)
            _forwarder.ReportRemainingJobs(_group, Read(static core => core.GetWaitingRows()));
    }

    // A follower leaves the rows to the leader, which flushes them before it closes.
    public Task FlushAsync(JobDriver? closingQueue) =>
        _forwarder.FlushAsync(() => Read(static core => core.GetWaitingRows()), () => HasCurrentRows && Status.IsLeader, closingQueue);

    // A member is online before it has replayed its log, whose later acknowledgements may still correct the rows.
    private async ValueTask<bool> HasCurrentRowsAsync(CancellationToken cancellationToken)
    {
        if (HasCurrentRows && !_hasCheckedReplay)
            await CatchUpAsync(Retry.Timeout, cancellationToken).ConfigureAwait(false);
        return HasCurrentRows && _hasCheckedReplay;
    }

    private CommandCall CreateCall(OutboxAck ack, OutboxRow[] rows)
    {
        var time = FindOpenQueue(ack.Queue)?.QuorumUnixTimeMs ?? _group.Context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds();
        var entry = CommandEncoder.EncodeAcknowledgement(new ForwardedRows(ack, time, rows, Read(core => core.GetBacklog(ack.Queue, rows))).Encode(), _group.Options);
        return new([entry], entry.Length, SubmitMode.WaitForCommit, _group.Context.Scheduler);
    }

    private JobDriver? FindOpenQueue(string name) => _services.GetInstances<QueueInstance>().Find(open => IsAddressedTo(name, open.Driver))?.Driver;

    private OutboxPage? Select(string queue, HashSet<UInt128> ids) => OutboxRows.Select(queue, Read(core => core.Find(queue)), ids);

    private ImmutableList<OutboxRow> GetRows(string queue) => Read(core => core.Find(queue))?.Rows ?? [];

    private GroupOfflineException<Unit> CreateOfflineError(CommandFailure failure) =>
        new(_group.GroupId, [], failure.Outcome, UnavailabilityText.GetRootReason(failure.Reason, Status.Core), assigned: null, UnavailabilityText.Describe(Status.Core));

    private async Task RunAsync()
    {
        await _forwarder.RunUntilClosedAsync(_group.Completion.WaitAsync().AsTask(), () => HistoryDiscarded).ConfigureAwait(false);
        NodeOutboxes.Of(_group.Context.NodeContext).Remove(this);
    }
}
