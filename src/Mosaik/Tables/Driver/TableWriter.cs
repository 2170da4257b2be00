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
/// The client session that submits this node's table transactions, in order and in batches. Every batch also renews the lease that keeps
/// this process's ephemeral rows alive.
/// </summary>
internal sealed class TableWriter(TableDriver driver, CollectionInstance instance, GroupsContext context) : SessionDriver<byte[], Unit>(context)
{
    public const int BatchBytes = 256 * 1024;

    private static readonly Proposal NoOp = new([], []);

    private CommandNumber _number;
    private int _proposalCount;
    private Term _sentIn;
    private TimeSpan _renewAt;
    private bool _isRetrying, _needsLease;

    /// <summary>
    /// A sentinel proposal for <see cref="TableCommand.Clear"/>. It is queued in order with the transactions, but is sent as a separate
    /// command.
    /// </summary>
    public static Proposal ClearAll { get; } = new([], []);

    public TimeSpan RoundTrip { get; private set; }

    protected override TimeSpan NextBatchAt => Calls.WaitingCount > 0 ? TimeSpan.Zero : _needsLease ? _renewAt : TimeSpan.MaxValue;

    private SessionCore<Call> Calls => field ??= new(Fail);

    /// <summary>
    /// Whether progress has stopped: the group is offline or sealed (read-only), or the batch in flight is being retried or was sent in an
    /// earlier term. Calls time out only while stalled, and not while they wait behind batches that are committing normally.
    /// </summary>
    private bool IsStalled => !Group.IsOnline || Group.IsSealed || (IsSending && (_isRetrying || Group.When.Status.Current.Core.Term != _sentIn));

    /// <summary>Submits a transaction. Returns null if it was rejected, 0 if it changed nothing, and otherwise its revision.</summary>
    /// <remarks>
    /// The caller must obtain <paramref name="discarded"/> from <see cref="TableDriver.HistoryDiscarded"/> before the transaction reads any row.
    /// With a <paramref name="chain"/>, the chain's proposals are sent, and <paramref name="proposal"/> must list all their conditions and writes.
    /// </remarks>
    public ValueTask<ulong?> SubmitAsync(Proposal proposal, TransactionChain? chain, TimeSpan timeout, CancellationToken discarded, CancellationToken cancellationToken)
    {
        var hasRevisions = Array.Exists(proposal.Conditions, static condition => condition.Revision > 0);
        var call = new Call(proposal, chain, Context.Scheduler, cancellationToken, hasRevisions ? discarded : default) { StartedAt = Context.Now, Timeout = timeout };
        lock (Gate)
        {
            Calls.Add(call);
            if (IsClosed)
                OnClosed();
            else if (Calls.WaitingCount == 1 && (!IsSending || IsStalled))
                Wake();
        }

        return call.Outcome.WaitAsync(cancellationToken);
    }

    /// <summary>Activates the feature level that a transaction with jobs needs. Throws the same exceptions as a write.</summary>
    public async ValueTask ActivateOutboxAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Group.ActivateFeatureLevelAsync(TableOutbox.FeatureLevel, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is GroupOfflineException or GroupTerminatedException or ObjectDisposedException)
        {
            throw TranslateError(error);
        }
    }

    protected override TimeSpan Advance()
    {
        if (driver.HasJobs)
            driver.Outbox.StartForwarder();
        var next = driver.RunExpiration(out _needsLease);
        lock (Gate)
        {
            Calls.Postpone(Group.Loop.TimeoutsStartAt);
            return IsStalled ? TimeMath.Min(next, Calls.Expire(Context.Now)) : next;
        }
    }

    protected override async ValueTask SendAsync()
    {
        var (start, number) = (Context.Now, driver.Read(core => core.Sessions.CreateCommandNumber(driver.Session, _number.Number + 1)));
        Call? clear = null;
        lock (Gate)
        {
            (_number, _sentIn, _renewAt) = (number, Group.When.Status.Current.Core.Term, start + (TableLimits.Lease / 10));
            _proposalCount = 0;
            for (long bytes = 0, rows = 0; Calls.Next is { Proposal: var next } head && _proposalCount + head.Proposals.Length <= TableLimits.BatchProposals;)
            {
                (bytes, rows) = (bytes + next.CountBytes(), rows + next.CountRead() + next.Writes.Length);
                if (Calls.BatchCount > 0 && (bytes > BatchBytes || rows > TableLimits.TransactionRows || clear is not null || ReferenceEquals(next, ClearAll)))
                    break;
                clear = ReferenceEquals(next, ClearAll) ? head : null;
                var taken = Calls.BatchCount;
                Calls.TakeNext();
                if (Calls.BatchCount > taken)
                    (head.Position, _proposalCount) = (_proposalCount, _proposalCount + head.Proposals.Length);
            }
        }

        try
        {
            // Unlike batches, clear commands are not deduplicated, so retry a clear only if it is known not to have been executed.
            var options = clear is null ? UntilApplied : UntilApplied with { Retry = RetryPolicy.IfNotExecuted, Timeout = clear.Timeout };
            await Group.ExecuteAsync(Build(isRetry: false).Encode(), options).ConfigureAwait(false);
            var reply = clear is not null ? null : driver.Read(core => core.Sessions.ReplyTo(number)) ?? throw Offline(OfflineOutcome.Unknown, OfflineReason.Overwritten);
            RoundTrip = Context.Now - start;
            lock (Gate)
            {
                Calls.Postpone(start + RoundTrip);
                Calls.Complete((call, _) => call.Outcome.TrySetResult(reply is null ? 0 : call.ReadOutcome(reply)));
            }
        }
        catch (Exception error)
        {
            lock (Gate)
                Calls.Complete((call, _) => call.Outcome.TrySetException(TranslateError(error)));
        }
    }

    protected override byte[][] Rebuild()
    {
        var batch = Build(isRetry: true);
        Wake();
        return [batch.Encode()];
    }

    protected override void OnClosed() => Calls.Expire(TimeSpan.MaxValue);

    private TableCommand Build(bool isRetry)
    {
        lock (Gate)
        {
            _isRetrying = isRetry;
            var proposals = new Proposal[_proposalCount];
            Array.Fill(proposals, NoOp);
            foreach (var live in Calls.Build<Call?>(static call => call.Chain?.IsWithdrawn() == true ? null : call, null))
                live?.Proposals.CopyTo(proposals, live.Position);
            var batch = new TableCommand.Batch(_number, proposals);
            return proposals is [var only] && ReferenceEquals(only, ClearAll) ? new TableCommand.Clear()
                : batch.HasJobs() ? new TableCommand.BatchWithJobs(_number, proposals)
                : batch;
        }
    }

    private void Fail(Call call, OfflineOutcome outcome) => call.Outcome.TrySetException(TranslateError(
        call.Token.IsCancellationRequested ? new OperationCanceledException(call.Token)
        : IsClosed ? new GroupTerminatedException(Group.Id, "the table was closed.", Failure, outcome)
        : Offline(outcome, call.IsCanceled ? OfflineReason.Overwritten : null)));

    private Exception TranslateError(Exception error) => error switch
    {
        GroupOfflineException offline => new CollectionOfflineException<Unit>(instance.StoreId, default, offline),
        GroupTerminatedException ended => new CollectionClosedException(instance.StoreId, ended),
        ObjectDisposedException => new CollectionClosedException(instance.StoreId),
        _ => error,
    };

    private sealed class Call(Proposal proposal, TransactionChain? chain, TaskScheduler scheduler, CancellationToken token, CancellationToken discarded) : SessionRequest
    {
        public Proposal Proposal { get; } = proposal;

        public TransactionChain? Chain { get; } = chain;

        public Proposal[] Proposals { get; } = chain?.CreateProposals() ?? [proposal];

        public int Position { get; set; }

        public CancellationToken Token => token;

        public Completion<ulong?> Outcome { get; } = new(scheduler);

        public override bool IsAnswered => Outcome.IsCompleted;

        public override bool IsCanceled => token.IsCancellationRequested || discarded.IsCancellationRequested;

        public ulong? ReadOutcome(byte[] reply) => Chain is null ? TableCore.OutcomeOf(reply, Position) : Chain.Complete(reply, Position);
    }
}
