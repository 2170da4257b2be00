using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Services.Driver.Sessions;
using Mosaik.Services.Protocol.Sessions;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Submits this node's table transactions to the Raft group, in order and in batches. A transaction is sent as a <see cref="Proposal"/>: its
/// writes, and the conditions that the rows it has read are unchanged.
/// </summary>
/// <remarks>
/// <para><see cref="SubmitAsync"/> queues a call. The base class's loop runs <see cref="Advance"/> whenever it wakes, and
/// <see cref="SendAsync"/> at <see cref="NextBatchAt"/>.</para>
/// <para>One batch is in flight at a time, and is retried until it is applied. The state machine deduplicates retries by command number. It
/// stores a reply with one outcome per proposal, which the writer then reads from the local replica.</para>
/// <para>Every batch, even an empty one, also renews this process's lease. Its ephemeral rows are suspended (hidden) if the lease expires.</para>
/// </remarks>
internal sealed partial class TableWriter(TableDriver driver, CollectionInstance instance, GroupsContext context) : SessionDriver<byte[], Unit>(context)
{
    public const int MaxBatchBytes = 256 * 1024;

    private const int RenewalsPerLeaseDuration = 10, BatchHeaderBytes = 64;

    private static readonly Proposal NoOp = new([], []);

    private readonly WriteOrder _order = new();
    private volatile SequenceCounter[] _sequences = []; // at most one for each table
    private CommandNumber _commandNumber;
    private int _batchProposalCount;
    private Term _sentInTerm;
    private TimeSpan _renewLeaseAt;
    private bool _isRetrying, _needsLease;

    /// <summary>
    /// A sentinel proposal for <see cref="TableCommand.Clear"/>. It is queued in order with the transactions, but is sent as a separate
    /// command.
    /// </summary>
    public static Proposal ClearSentinel { get; } = new([], []);

    public TimeSpan LastCommitLatency { get; private set; }

    protected override TimeSpan NextBatchAt => Calls.WaitingCount > 0 ? TimeSpan.Zero : NextRenewalAt;

    private TimeSpan NextRenewalAt => _needsLease ? _renewLeaseAt : TimeSpan.MaxValue;

    private SessionCore<PendingCall> Calls => field ??= new(Fail);

    private bool IsBatchStalled => IsSending && (_isRetrying || Group.When.Status.Current.Core.Term != _sentInTerm);

    /// <summary>
    /// Whether writes cannot make progress. Calls time out only then, not while they wait behind batches that commit normally.
    /// A sealed group is one that a migration has made read-only.
    /// </summary>
    private bool IsStalled => !Group.IsOnline || Group.IsSealed || IsBatchStalled;

    public static int GetMaxCommandBytes(CollectionOptions options) => Math.Min(options.MaxCommandBytes, RaftWire.MaxCommandBytes - BatchHeaderBytes);

    /// <summary>Submits a transaction. Returns null if it was rejected, 0 if it changed nothing, and otherwise its revision.</summary>
    /// <remarks>
    /// <para><paramref name="historyDiscarded"/> cancels the call if the table's log is replaced, which invalidates the revisions that were
    /// read. Obtain it from <see cref="TableDriver.HistoryDiscarded"/> before reading any row.</para>
    /// <para>A <paramref name="chain"/> holds dependent transactions that commit together. Its proposals are sent instead of
    /// <paramref name="proposal"/>, which must then combine all their conditions and writes, so that the call's size can be measured.</para>
    /// </remarks>
    public ValueTask<ulong?> SubmitAsync(
        Proposal proposal, TransactionChain? chain, TimeSpan timeout, CancellationToken historyDiscarded, CancellationToken cancellationToken)
    {
        var hasRevisions = Array.Exists(proposal.Conditions, static condition => condition.Revision > 0);
        var proposals = chain?.CreateProposals() ?? [proposal];
        var marks = CreateSequenceMarks(proposal);
        if (marks.Length > 0) // a chain can commit in part, so its marks do not depend on its last link
            proposals = [.. proposals, new(chain is null ? [WireKey.PredecessorApplied] : [], marks)];
        if (proposal.Marker != TurnMarker.None)
            proposals = [.. proposals, RetryTally.Encode(proposal.Marker)];
        var call = new PendingCall(proposal, chain, proposals, Context.Scheduler, cancellationToken, hasRevisions ? historyDiscarded : default)
        {
            StartedAt = Context.Now,
            Timeout = timeout,
        };

        // A retry has been admitted before, and the proposals without writes are the table's own, or belong to reads.
        var isSheddable = proposal is { Conflicts: 0, Marker: TurnMarker.None, Writes.Length: > 0 } && Group.IsSheddable(cancellationToken);
        lock (SyncRoot)
        {
            if (isSheddable && Calls.MustRefuse(call.StartedAt, driver.IsDatabase ? GetLane(proposal) : 0))
                return ValueTask.FromException<ulong?>(TranslateError(Shed()));
            var isFirstOfLane = !TryPause(call, marks) && AddToLane(call);
            if (IsClosed)
                OnClosed();
            else if (isFirstOfLane && (!IsSending || IsStalled))
                Wake(); // the loop must send the first waiting call, or watch its timeout
        }

        return call.Outcome.WaitAsync(cancellationToken);
    }

    /// <summary>Makes this node's writes mark the keys that a sequence must not issue.</summary>
    public void AddSequence(SequenceCounter sequence)
    {
        lock (SyncRoot)
            _sequences = [.. _sequences.Where(other => other.TableId != sequence.TableId), sequence];
    }

    /// <summary>Activates a feature level before the first command that needs the level. Fails as a write would.</summary>
    /// <remarks>Level 1 of a database has all commands.</remarks>
    public async ValueTask ActivateAsync(int level, CancellationToken cancellationToken)
    {
        try
        {
            await Group.ActivateFeatureLevelAsync(driver.IsDatabase ? 1 : level, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is GroupOfflineException or GroupTerminatedException or ObjectDisposedException)
        {
            throw TranslateError(error);
        }
    }

    public Exception TranslateError(Exception error) => error switch
    {
        GroupOfflineException offline => new CollectionOfflineException<Unit>(instance.StoreId, default, offline),
        GroupTerminatedException termination => new CollectionClosedException(instance.StoreId, termination),
        ObjectDisposedException => new CollectionClosedException(instance.StoreId),
        _ => error,
    };

    /// <summary>Starts forwarding committed jobs to their queues, expires rows, resumes or fails waiting calls, and returns when to run again.</summary>
    protected override TimeSpan Advance()
    {
        if (driver.HasOutboxJobs)
            driver.Outbox.StartForwarder();
        var next = TimeMath.Min(driver.ReclaimRows(), driver.RunExpiration(out _needsLease));
        lock (SyncRoot)
        {
            next = TimeMath.Min(next, ResumeCalls(Context.Now));
            Calls.PostponeTimeouts(Group.TimeoutsStartAt); // timeouts do not run while the bootstrap waits for an unresponsive peer
            return IsStalled ? TimeMath.Min(next, Calls.ExpireRequests(Context.Now)) : next;
        }
    }

    protected override async ValueTask SendAsync()
    {
        var startedAt = Context.Now;
        var commandNumber = driver.ReadLocked(core => core.Sessions.CreateCommandNumber(driver.SessionId, _commandNumber.Number + 1));
        PendingCall? clearCall;
        lock (SyncRoot)
        {
            _commandNumber = commandNumber;
            _sentInTerm = Group.When.Status.Current.Core.Term;
            _renewLeaseAt = startedAt + (TableLimits.LeaseDuration / RenewalsPerLeaseDuration);
            FillBatch(out clearCall);
        }

        try
        {
            // Unlike batches, clear commands are not deduplicated, so retry a clear only if it is known not to have been executed.
            var options = RetryUntilAppliedOptions;
            if (clearCall is not null)
                options = options with { Retry = RetryPolicy.IfNotExecuted, Timeout = clearCall.Timeout };
            var command = BuildCommand(isRetry: false).EncodeWithTimestampPlaceholder(); // the leader fills in the time
            await Group.ExecuteEncodedWhileOpenAsync(command, encoded: command, options).ConfigureAwait(false);

            var expectsReply = clearCall is null;
            var reply = expectsReply ? driver.ReadLocked(core => core.Sessions.FindReply(commandNumber)) : null;
            if (expectsReply && reply is null) // the local replica no longer has the reply, so the outcomes are unknown
                throw CreateOfflineException(OfflineOutcome.Unknown, OfflineReason.Overwritten);
            LastCommitLatency = Context.Now - startedAt;
            driver.RecordCommit(LastCommitLatency);
            lock (SyncRoot)
            {
                Calls.PostponeTimeouts(startedAt + LastCommitLatency); // a commit is progress, so the waiting calls' timeouts restart
                Calls.OnBatchExecuted(startedAt, startedAt + LastCommitLatency);
                Calls.CompleteBatch((call, _) => Complete(call, reply is null ? 0 : call.ReadOutcome(reply)));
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
        Wake(); // a retry counts as a stall, so the loop must now watch the timeouts
        return [batch.Encode()];
    }

    protected override void OnClosed()
    {
        ResumeCalls(now: TimeSpan.MaxValue);
        Calls.ExpireRequests(now: TimeSpan.MaxValue); // fails every call
    }

    /// <summary>Returns the only table that a transaction writes, or else 0. Batches take from these lanes in turn, so a busy table delays no other.</summary>
    private static ulong GetLane(Proposal proposal)
    {
        ulong lane = 0;
        foreach (var write in proposal.Writes)
        {
            var table = write.Kind == WriteKind.Enqueue ? lane : WireKey.ReadId(write.SortKey);
            if (lane != 0 && table != lane)
                return 0;
            lane = table;
        }

        return lane;
    }

    private RowWrite[] CreateSequenceMarks(Proposal proposal)
    {
        RowWrite[] marks = [];
        foreach (var sequence in _sequences)
        {
            if (sequence.CreateMark(DatabaseState.From(instance.PublishedState), proposal) is [_, ..] mark)
                marks = [.. marks, .. mark];
        }

        return marks;
    }

    /// <summary>Returns whether the call is the first of its lane.</summary>
    private bool AddToLane(PendingCall call)
    {
        var proposal = call.CombinedProposal;
        call.Place = driver.IsDatabase ? _order.Add(proposal, GetLane(proposal)) : null;
        return Calls.Add(call, call.Place?.Lane ?? 0);
    }

    private void Complete(PendingCall call, ulong? outcome)
    {
        if (driver.CreateRefusal(outcome) is { } refusal)
            call.Outcome.TrySetException(refusal);
        else
            call.Outcome.TrySetResult(outcome);
    }

    /// <summary>Fills the batch with waiting calls. A clear is sent alone, and is returned in <paramref name="clearCall"/>.</summary>
    private void FillBatch(out PendingCall? clearCall)
    {
        clearCall = null;
        _batchProposalCount = 0;
        long bytes = 0, rows = 0;
        while (Calls.SkipCanceled() is { } call && _batchProposalCount + call.ProposalsToSend.Length <= TableLimits.MaxBatchProposals)
        {
            if (call.Place?.IsBlocked() == true)
            {
                Calls.SkipLane();
                continue;
            }

            bytes += call.CombinedProposal.CountBytes();
            rows += call.CombinedProposal.CountReadRows() + TableState.FromPublishedState(instance.PublishedState).CountWrittenRows(call.CombinedProposal);
            var isClear = ReferenceEquals(call.CombinedProposal, ClearSentinel);
            var exceedsLimits = bytes > MaxBatchBytes || rows > TableLimits.MaxTransactionRows;
            var needsNewBatch = exceedsLimits || isClear || clearCall is not null;
            var previousBatchCount = Calls.BatchCount;
            if (needsNewBatch && previousBatchCount > 0)
                return;

            clearCall = isClear ? call : null;
            _order.Remove(call.CombinedProposal, call.Place);
            Calls.MoveNextToBatch();
            if (Calls.BatchCount == previousBatchCount)
                continue; // the call has just been canceled, and has failed instead
            call.FirstProposalIndex = _batchProposalCount;
            _batchProposalCount += call.ProposalsToSend.Length;
        }
    }

    /// <summary>Canceled and timed-out calls become no-ops, so that the other proposals keep their indexes whichever retry is applied.</summary>
    private TableCommand BuildCommand(bool isRetry)
    {
        lock (SyncRoot)
        {
            _isRetrying = isRetry;
            var proposals = new Proposal[_batchProposalCount];
            Array.Fill(proposals, NoOp);
            foreach (var activeCall in Calls.BuildBatch<PendingCall?>(static call => call.IsChainCanceled ? null : call, noOp: null))
                activeCall?.ProposalsToSend.CopyTo(proposals, activeCall.FirstProposalIndex);
            if (proposals is [var singleProposal] && ReferenceEquals(singleProposal, ClearSentinel))
                return new TableCommand.Clear();
            if (Array.Exists(proposals, static proposal => proposal.NeedsRangeLevel()))
                return new TableCommand.BatchWithRanges(_commandNumber, proposals);
            var batch = new TableCommand.Batch(_commandNumber, proposals);
            return batch.HasJobs() ? new TableCommand.BatchWithJobs(_commandNumber, proposals) : batch;
        }
    }

    private void Fail(PendingCall call, OfflineOutcome outcome)
    {
        _order.Remove(call.CombinedProposal, call.Place);
        Exception error;
        if (call.CallerToken.IsCancellationRequested)
            error = new OperationCanceledException(call.CallerToken);
        else if (IsClosed)
            error = new GroupTerminatedException(Group.Id, "the table was closed.", Failure, outcome);
        else // the table's history was discarded, which cancels the call, or the call has timed out
            error = CreateOfflineException(outcome, call.IsCanceled ? OfflineReason.Overwritten : null);
        call.Outcome.TrySetException(TranslateError(error));
    }

    private sealed class PendingCall(
        Proposal proposal, TransactionChain? chain, Proposal[] proposalsToSend, TaskScheduler scheduler,
        CancellationToken callerToken, CancellationToken historyDiscarded)
        : SessionRequest
    {
        public Proposal CombinedProposal { get; } = proposal;

        public TransactionChain? Chain { get; } = chain;

        public Proposal[] ProposalsToSend { get; } = proposalsToSend;

        public WriteOrder.Place? Place { get; set; }

        public int FirstProposalIndex { get; set; }

        public CancellationToken CallerToken => callerToken;

        public Completion<ulong?> Outcome { get; } = new(scheduler);

        public override bool IsCompleted => Outcome.IsCompleted;

        public override bool IsCanceled => callerToken.IsCancellationRequested || historyDiscarded.IsCancellationRequested;

        public bool IsChainCanceled => Chain is not null && Chain.IsAnyTransactionCanceled();

        public ulong? ReadOutcome(byte[] reply) =>
            Chain is null ? TableCore.ReadOutcome(reply, FirstProposalIndex) : Chain.Complete(reply, FirstProposalIndex);
    }
}
