using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Primitives;
using Mosaik.Services.Driver.Sessions;
using Mosaik.Services.Protocol.Sessions;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>
/// The client session that submits this node's table transactions, in order and in batches. Each transaction is a <see cref="Proposal"/>:
/// its read conditions and its writes. Every batch also renews the lease that keeps this process's ephemeral rows alive.
/// </summary>
internal sealed class TableWriter(TableDriver driver, CollectionInstance instance, GroupsContext context) : SessionDriver<byte[], Unit>(context)
{
    public const int MaxBatchBytes = 256 * 1024;

    private static readonly Proposal NoOp = new([], []);

    private CommandNumber _commandNumber;
    private int _proposalCount;
    private Term _sentInTerm;
    private TimeSpan _renewLeaseAt;
    private bool _isRetrying, _needsLease;

    /// <summary>
    /// A sentinel proposal for <see cref="TableCommand.Clear"/>. It is queued in order with the transactions, but is sent as a separate
    /// command.
    /// </summary>
    public static Proposal ClearSentinel { get; } = new([], []);

    public TimeSpan LastCommitLatency { get; private set; }

    protected override TimeSpan NextBatchAt => Calls.WaitingCount > 0 ? TimeSpan.Zero : _needsLease ? _renewLeaseAt : TimeSpan.MaxValue;

    private SessionCore<PendingCall> Calls => field ??= new(Fail);

    /// <summary>
    /// Whether progress has stopped: the group is offline or sealed (read-only), or the batch in flight is being retried or was sent in an
    /// earlier term. Calls time out only while stalled, and not while they wait behind batches that are committing normally.
    /// </summary>
    private bool IsStalled => !Group.IsOnline || Group.IsSealed || (IsSending && (_isRetrying || Group.When.Status.Current.Core.Term != _sentInTerm));

    /// <summary>Submits a transaction. Returns null if it was rejected, 0 if it changed nothing, and otherwise its revision.</summary>
    /// <remarks>
    /// <paramref name="historyDiscarded"/> cancels the call if the table's log is replaced, which invalidates the revisions that were read.
    /// Obtain it from <see cref="TableDriver.HistoryDiscarded"/> before reading any row. With a <paramref name="chain"/> (dependent
    /// transactions that commit together), the chain's proposals are sent, and <paramref name="proposal"/> must list all their conditions
    /// and writes.
    /// </remarks>
    public ValueTask<ulong?> SubmitAsync(Proposal proposal, TransactionChain? chain, TimeSpan timeout, CancellationToken historyDiscarded, CancellationToken cancellationToken)
    {
        var hasRevisions = Array.Exists(proposal.Conditions, static condition => condition.Revision > 0);
        var call = new PendingCall(proposal, chain, Context.Scheduler, cancellationToken, hasRevisions ? historyDiscarded : default) { StartedAt = Context.Now, Timeout = timeout };
        lock (SyncRoot)
        {
            Calls.Add(call);
            if (IsClosed)
                OnClosed();
            else if (Calls.WaitingCount == 1 && (!IsSending || IsStalled))
                Wake();
        }

        return call.Outcome.WaitAsync(cancellationToken);
    }

    /// <summary>Activates the feature level that lets transactions enqueue jobs (the outbox). Throws the same exceptions as a write.</summary>
    public async ValueTask ActivateOutboxAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Group.ActivateFeatureLevelAsync(TableOutbox.RequiredFeatureLevel, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is GroupOfflineException or GroupTerminatedException or ObjectDisposedException)
        {
            throw TranslateError(error);
        }
    }

    protected override TimeSpan Advance()
    {
        if (driver.HasOutboxJobs)
            driver.Outbox.StartForwarder();
        var next = driver.RunExpiration(out _needsLease);
        lock (SyncRoot)
        {
            Calls.PostponeTimeouts(Group.Loop.TimeoutsStartAt);
            return IsStalled ? TimeMath.Min(next, Calls.ExpireRequests(Context.Now)) : next;
        }
    }

    protected override async ValueTask SendAsync()
    {
        var (startedAt, commandNumber) = (Context.Now, driver.ReadLocked(core => core.Sessions.CreateCommandNumber(driver.SessionId, _commandNumber.Number + 1)));
        PendingCall? clearCall = null;
        lock (SyncRoot)
        {
            (_commandNumber, _sentInTerm, _renewLeaseAt) = (commandNumber, Group.When.Status.Current.Core.Term, startedAt + (TableLimits.LeaseDuration / 10));
            _proposalCount = 0;
            for (long bytes = 0, rows = 0; Calls.NextRequest is { Proposal: var next } nextCall && _proposalCount + nextCall.Proposals.Length <= TableLimits.MaxBatchProposals;)
            {
                (bytes, rows) = (bytes + next.CountBytes(), rows + next.CountReadRows() + next.Writes.Length);
                if (Calls.BatchCount > 0 && (bytes > MaxBatchBytes || rows > TableLimits.MaxTransactionRows || clearCall is not null || ReferenceEquals(next, ClearSentinel)))
                    break;
                clearCall = ReferenceEquals(next, ClearSentinel) ? nextCall : null;
                var previousBatchCount = Calls.BatchCount;
                Calls.MoveNextToBatch();
                if (Calls.BatchCount > previousBatchCount)
                    (nextCall.FirstProposalIndex, _proposalCount) = (_proposalCount, _proposalCount + nextCall.Proposals.Length);
            }
        }

        try
        {
            // Unlike batches, clear commands are not deduplicated, so retry a clear only if it is known not to have been executed.
            var options = clearCall is null ? RetryUntilAppliedOptions : RetryUntilAppliedOptions with { Retry = RetryPolicy.IfNotExecuted, Timeout = clearCall.Timeout };
            var command = BuildCommand(isRetry: false).EncodeWithTimestampPlaceholder();
            await Group.ExecuteEncodedWhileOpenAsync(command, command, options).ConfigureAwait(false);
            var reply = clearCall is not null ? null : driver.ReadLocked(core => core.Sessions.FindReply(commandNumber)) ?? throw CreateOfflineException(OfflineOutcome.Unknown, OfflineReason.Overwritten);
            LastCommitLatency = Context.Now - startedAt;
            lock (SyncRoot)
            {
                Calls.PostponeTimeouts(startedAt + LastCommitLatency);
                Calls.CompleteBatch((call, _) => call.Outcome.TrySetResult(reply is null ? 0 : call.ReadOutcome(reply)));
            }
        }
        catch (Exception error)
        {
            lock (SyncRoot)
                Calls.CompleteBatch((call, _) => call.Outcome.TrySetException(TranslateError(error)));
        }
    }

    protected override byte[][] RebuildBatch()
    {
        var batch = BuildCommand(isRetry: true);
        Wake();
        return [batch.Encode()];
    }

    protected override void OnClosed() => Calls.ExpireRequests(TimeSpan.MaxValue);

    private TableCommand BuildCommand(bool isRetry)
    {
        lock (SyncRoot)
        {
            _isRetrying = isRetry;
            var proposals = new Proposal[_proposalCount];
            Array.Fill(proposals, NoOp);
            foreach (var activeCall in Calls.BuildBatch<PendingCall?>(static call => call.Chain?.IsAnyTransactionCanceled() == true ? null : call, null))
                activeCall?.Proposals.CopyTo(proposals, activeCall.FirstProposalIndex);
            var batch = new TableCommand.Batch(_commandNumber, proposals);
            return proposals is [var singleProposal] && ReferenceEquals(singleProposal, ClearSentinel) ? new TableCommand.Clear()
                : batch.HasJobs() ? new TableCommand.BatchWithJobs(_commandNumber, proposals)
                : batch;
        }
    }

    private void Fail(PendingCall call, OfflineOutcome outcome) => call.Outcome.TrySetException(TranslateError(
        call.CallerToken.IsCancellationRequested ? new OperationCanceledException(call.CallerToken)
        : IsClosed ? new GroupTerminatedException(Group.Id, "the table was closed.", Failure, outcome)
        : CreateOfflineException(outcome, call.IsCanceled ? OfflineReason.Overwritten : null)));

    private Exception TranslateError(Exception error) => error switch
    {
        GroupOfflineException offline => new CollectionOfflineException<Unit>(instance.StoreId, default, offline),
        GroupTerminatedException termination => new CollectionClosedException(instance.StoreId, termination),
        ObjectDisposedException => new CollectionClosedException(instance.StoreId),
        _ => error,
    };

    private sealed class PendingCall(Proposal proposal, TransactionChain? chain, TaskScheduler scheduler, CancellationToken callerToken, CancellationToken historyDiscarded) : SessionRequest
    {
        public Proposal Proposal { get; } = proposal;

        public TransactionChain? Chain { get; } = chain;

        public Proposal[] Proposals { get; } = chain?.CreateProposals() ?? [proposal];

        public int FirstProposalIndex { get; set; }

        public CancellationToken CallerToken => callerToken;

        public Completion<ulong?> Outcome { get; } = new(scheduler);

        public override bool IsCompleted => Outcome.IsCompleted;

        public override bool IsCanceled => callerToken.IsCancellationRequested || historyDiscarded.IsCancellationRequested;

        public ulong? ReadOutcome(byte[] reply) => Chain is null ? TableCore.ReadOutcome(reply, FirstProposalIndex) : Chain.Complete(reply, FirstProposalIndex);
    }
}
