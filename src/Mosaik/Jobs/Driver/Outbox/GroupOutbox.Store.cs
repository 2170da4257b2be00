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
        "The queue is not open on this node. Keep it open for as long as the group, and list it in the state machine's WorkQueues.";

    // A queue must not wait for an offline group that has no job for it.
    public IEnumerable<string> GetAddresses(JobDriver queue) =>
        _queues.ContainsKey(queue.Name) && Status.Core is { ActiveLevel: >= OutboxHeader.Level, IsSealed: false } && (Status.IsOnline || !GetRows(queue.Name).IsEmpty)
            ? [queue.Name]
            : [];

    public ValueTask<Dictionary<string, long>> GetOldestRowTimesAsync(CancellationToken cancellationToken) =>
        new(HasCurrentRows ? Read(static core => core.GetOldestJobTimes()) : [with(StringComparer.Ordinal)]);

    public ValueTask<OutboxPage?> ReadAsync(string queue, int maxRows, CancellationToken cancellationToken) => new(Read(core =>
        HasCurrentRows && core.Read(queue, maxRows) is { } page && (Status.IsLeader || _followerForwarding.ShouldForward(queue, page.Rows[0].Id, _group.Context.Now))
            ? page
            : null));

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
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            throw CreateOfflineError(new(OfflineOutcome.NotSubmitted, OfflineReason.QueryTimeout));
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

        var queue = _services.GetInstances<QueueInstance>().Find(open => IsAddressedTo(ack.Queue, open.Driver))?.Driver;
        var time = queue?.QuorumUnixTimeMs ?? _group.Context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds();
        var entry = CommandEncoder.EncodeAcknowledgement(new ForwardedRows(ack, time, rows).Encode(), _group.Options);
        var call = new CommandCall([entry], entry.Length, SubmitMode.WaitForCommit, _group.Context.Scheduler);
        call.EnableRetries(Retry, _group.Context.Now, deduplicatedCall: null, historyEnd.Token);
        historyEnd.Token.ThrowIfCancellationRequested();
        _group.CallQueue.Add(call);
        if ((await call.Result.WaitAsync(historyEnd.Token).ConfigureAwait(false)).Failure is { } failure)
            throw CreateOfflineError(failure);
        if (!Read(core => core.WasRestoreDetected(ack)))
            return false;
        queue?.ReportRestoreMismatch($"the queue and {Name} disagree about the last forwarded jobs");
        return true;

        OutboxRow[] FindRows() => Select(ack.Queue, [.. ack.Ids])?.Rows ?? [];
    }

    private OutboxPage? Select(string queue, HashSet<UInt128> ids) => OutboxRows.Select(queue, Read(core => core.Find(queue)), ids);

    private ImmutableList<OutboxRow> GetRows(string queue) => Read(core => core.Find(queue))?.Rows ?? [];

    private GroupOfflineException<Unit> CreateOfflineError(CommandFailure failure) =>
        new(_group.GroupId, [], failure.Outcome, failure.Reason, assigned: null, UnavailabilityText.Describe(Status.Core));

    private async Task RunAsync()
    {
        await _forwarder.RunUntilClosedAsync(_group.Completion, () => HistoryDiscarded).ConfigureAwait(false);
        NodeOutboxes.Of(_group.Context.NodeContext).Remove(this);
    }
}
