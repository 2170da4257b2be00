using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

// Optimistic transactions. An attempt runs the application's function on the local replica (Instance) and yields a proposal: the function's
// writes, and its reads as conditions. The proposal goes through the Raft log, and is rejected (a conflict) if a condition no longer holds.
// The SchedulerCore decides when an attempt runs, and whether it is submitted.
// A transaction can also enqueue jobs. They are committed to the table's outbox, and forwarded to their work queues from there.
internal sealed partial class TransactionRunner(
    CollectionView view, TableDriver driver, GroupsContext context, TimeSpan writeTimeout, int maxCommandBytes, Action throwIfDisposed)
{
    private const ulong NothingChanged = 0; // reported in place of a revision

    private CollectionInstance Instance => view.Instance;

    private long QuorumTimeMs => Instance.Group.Time.QuorumTimeMs;

    public static void ThrowIfAsynchronous<TResult>(string parameterName)
    {
        var type = typeof(TResult);
        var isValueTask = type == typeof(ValueTask) || (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ValueTask<>));
        if (isValueTask || type.IsAssignableTo(typeof(Task)))
            throw new ArgumentException("The function of a transaction must be synchronous. Await other work before or after TransactAsync.", parameterName);
    }

    /// <summary>Runs a function until it commits. Returns the revision of its writes, or the table's revision if it changed nothing.</summary>
    /// <param name="function">The application's function, which <paramref name="transaction"/> calls, or null if there is none.</param>
    /// <param name="transaction">Runs one attempt.</param>
    /// <param name="cancellationToken">Cancels the wait and further attempts.</param>
    public async ValueTask<Revision> RunAsync(Delegate? function, Action<TransactionAttempt> transaction, CancellationToken cancellationToken)
    {
        TransactionGuard.CheckWrite(Instance.Group.Quota);
        var call = new Call(this, function, transaction, context.Now, cancellationToken);
        try
        {
            while (true)
            {
                while (Poll(call) is var (signal, timeout))
                    await signal.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
                if (call.Phase == TransactionPhase.Settled)
                {
                    if (call.Error is not null)
                        ExceptionDispatchInfo.Throw(call.Error);
                    CallerWrites.OnWritten();
                    return Complete(call.Revision.GetValueOrDefault());
                }

                if (!Instance.Group.IsOnline || view.IsMigrating)
                    await EnsureCurrentAsync(call).ConfigureAwait(false);
                var historyDiscarded = driver.HistoryDiscarded; // canceled if the table's log is replaced, which invalidates the reads
                var (proposal, error, proceeds) = Attempt(call);
                if (proposal.Writes.Length == 0 && !call.IsCurrent)
                {
                    // A read-only transaction usually skips the log, which would validate its reads. It must therefore read current data.
                    await EnsureCurrentAsync(call).ConfigureAwait(false);
                    if (HasStateChanged(call) || historyDiscarded.IsCancellationRequested)
                        (proposal, error, proceeds) = Attempt(call);
                }

                if (proceeds)
                {
                    var needsLogEntry = NeedsLogEntry(call, proposal);
                    if (needsLogEntry && proposal.NeedsRangeLevel())
                        await driver.Writer.ActivateAsync(TableCommand.RangeLevel, cancellationToken).ConfigureAwait(false);
                    if (proposal.HasJobs()) // the group must enable the outbox feature before its first use
                        await driver.Outbox.ActivateAsync(proposal, cancellationToken).ConfigureAwait(false);
                    if ((needsLogEntry ? await CommitAttemptAsync(call, proposal, historyDiscarded).ConfigureAwait(false) : NothingChanged) is { } revision)
                    {
                        error?.Throw(); // the reads were valid, so stale data did not cause the function's exception
                        if (proposal.HasJobs())
                            driver.Outbox.OnCommitted(proposal);
                        return Complete(revision);
                    }

                    OnRejected(call, proposal);
                }

                if (call.Conflicts > 1 && GetRemainingTime(call) == TimeSpan.Zero)
                    throw new TableConflictException(view.StoreId, writeTimeout);
                if (call is { Queue: null, RejectedProposal: null }) // a retry overtakes paused writes, which may be older than a transaction that was never sent
                    await driver.Writer.WaitForPausedCallsAsync(cancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            call.State = null;
            using (driver.Scheduler.Enter(out var core))
                core.Leave(call);
            driver.RecordTransaction(context.Now - call.StartedAt);
        }
    }

    private (Signal Signal, TimeSpan Timeout)? Poll(Call call)
    {
        var (now, isOnline) = (context.Now, Instance.Group.IsOnline);
        call.CallerContext ??= ExecutionContext.Capture(); // null until the first await if the caller has suppressed its flow
        var mayDefer = call.Conflicts == 0 && MayDefer();
        using var scope = driver.Scheduler.Enter(out var core);
        if (mayDefer)
            core.OnStarted(call);
        if (core.Poll(call, isOnline, driver.Writer.LastCommitLatency, now) is not { } until)
            return null;
        return (call.Signal ??= new(context.Scheduler, context.TimeProvider), until == TimeSpan.MaxValue ? Timeout.InfiniteTimeSpan : until - now);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private (Proposal Proposal, ExceptionDispatchInfo? Error, bool Proceeds) Attempt(Call call)
    {
        if (call.State is null && context.Policy.RepeatsFunctions)
            RunAttempt(call);
        (call.State, var proposal, var error) = RunAttempt(call);
        using (driver.Scheduler.Enter(out var core))
            return (proposal, error, core.OnAttempt(call, call.State, proposal, hasThrown: error is not null, context.Now));
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool HasStateChanged(Call call) => Instance.State.Revision != call.State?.Revision;

    private void OnRejected(Call call, Proposal proposal)
    {
        call.IsCurrent = true; // the replica has applied the log up to the rejection
        call.RejectedProposal = proposal;
        driver.RecordConflicts(1);
        var key = FindStaleKey(proposal) ?? proposal.Conditions[0].From;
        using (driver.Scheduler.Enter(out var core))
            core.OnLost(call, proposal, key);
    }

    private Revision Complete(ulong revision) => new(revision == NothingChanged ? Instance.PublishedState.Revision : revision);

    private TimeSpan GetRemainingTime(Call call) => new(Math.Max(0, (call.StartedAt + writeTimeout - context.Now).Ticks));

    private async ValueTask EnsureCurrentAsync(Call call)
    {
        throwIfDisposed();

        // The read barrier waits until the replica has caught up with the leader. If the table is unavailable, submit an empty write
        // instead. The call then waits or fails exactly as a real write would.
        if (Instance.Group.IsOnline && !view.IsMigrating)
            await Instance.ReadBarrier.WaitAsync(GetRemainingTime(call), call.CancellationToken).ConfigureAwait(false);
        else
            await CommitAsync(new Proposal([], []), GetRemainingTime(call), call.CancellationToken).ConfigureAwait(false);
        call.IsCurrent = true;
    }

    // A deferred transaction would overtake the calls that are paused now. A test that repeats functions needs their first attempts.
    private bool MayDefer() =>
        driver.IsDatabase && Instance.Group.IsOnline && !view.IsMigrating && !driver.Writer.HasPausedCalls && !context.Policy.RepeatsFunctions;

    /// <inheritdoc cref="TableWriter.SubmitAsync" path="/summary"/>
    /// <remarks>The proposal's keys must not have the prefix of a database's table yet.</remarks>
    public ValueTask<ulong?> CommitAsync(Proposal proposal, TimeSpan timeout, CancellationToken cancellationToken) =>
        CommitAsync(WireKey.Prefix(view.TableId, proposal), chain: null, timeout, driver.HistoryDiscarded, cancellationToken);

    // A chain, if given, commits several local transactions in one round trip. historyDiscarded is canceled when the table's Raft log is
    // replaced by an unrelated log, which invalidates the revisions read earlier.
    private ValueTask<ulong?> CommitAsync(
        Proposal proposal, TransactionChain? chain, TimeSpan timeout, CancellationToken historyDiscarded, CancellationToken cancellationToken)
    {
        throwIfDisposed();
        cancellationToken.ThrowIfCancellationRequested();
        if (view.MigrationGate is { IsOpen: false } gate) // writes wait until a migration into this table has finished
            return gate.RunWhenOpenAsync(default(Groups.Unit), Submit, timeout, cancellationToken);
        return Submit();

        ValueTask<ulong?> Submit() => (view as DatabaseView)?.CheckWrites(proposal) is { } refusal ? ValueTask.FromException<ulong?>(refusal) : Admit();

        // Reserves quota, then submits. If the upper bound (bytes) does not fit, getGrowth also takes the existing rows into account.
        ValueTask<ulong?> Admit() => Instance.Group.Quota.AdmitAsync(
            bytes: driver.EstimateGrowth(proposal, isExact: false),
            state: (Driver: driver, proposal, chain, timeout, historyDiscarded, cancellationToken),
            submit: static call =>
                call.Driver.Writer.SubmitAsync(call.proposal, call.chain, call.timeout, call.historyDiscarded, call.cancellationToken),
            getGrowth: static call => call.Driver.EstimateGrowth(call.proposal, isExact: true),
            getReserve: static call => call.Driver.Outbox.GetReserve(call.proposal));
    }

    /// <summary>
    /// Runs the function once. An exception is captured instead of thrown, because stale data may have caused it. The caller rethrows it
    /// after the reads have been validated. In a chain, <paramref name="pending"/> includes the earlier transactions' uncommitted writes.
    /// </summary>
    private (TableState State, Proposal Proposal, ExceptionDispatchInfo? Error) RunAttempt(Call call, RowOverlay? pending = null)
    {
        var state = pending?.CommittedState ?? TableState.FromPublishedState(Instance.ReadState());
        var (attempt, failure) = RunChecked(call.Transaction, state, pending);
        var proposal = attempt.Close(pending is null ? call.Conflicts : 0, hasFailed: failure is not null);
        if (attempt.FindNearLimit() is var (amount, limit, unit))
            driver.WarnNearLimit(amount, limit, unit);
        return (state, proposal, failure);
    }

    /// <summary>
    /// Whether a transaction must be committed through the log. A read-only transaction needs that only if it has read a row that appears
    /// to be expired, because the leader's clock decides on expiration.
    /// </summary>
    /// <remarks>
    /// Rows that the previous, rejected attempt read are exempt, because the leader has just checked them. Otherwise, the transaction could
    /// retry forever while rows keep expiring.
    /// </remarks>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool NeedsLogEntry(Call call, Proposal proposal)
    {
        var (state, rejectedProposal) = (call.State!, call.RejectedProposal); // an attempt has set the state
        return proposal.Writes.Length > 0 || (state.NextExpiry <= QuorumTimeMs && Array.Exists(proposal.Conditions, HasUncheckedOverdueRow));

        bool HasUncheckedOverdueRow(ReadCondition read)
        {
            var id = state.GetId(read.From);
            var index = state.FindIndexDefinition(id);
            return state.GetTree(id).GetOverdueRows(state.RemovePrefix(read), QuorumTimeMs)
                .Any(row => !WasJustChecked(WireKey.Prefix(id, index is null ? row.KeyBytes : IndexEntry.Create(index, row).KeyBytes)));
        }

        bool WasJustChecked(byte[] wireKey) =>
            rejectedProposal is not null && Array.Exists(rejectedProposal.Conditions, condition => condition.Covers(wireKey));
    }

    private byte[]? FindStaleKey(Proposal proposal)
    {
        var state = TableState.FromPublishedState(Instance.State);
        return proposal.Conditions.Where(read => !state.Satisfies(read)).Select(static read => read.From).FirstOrDefault();
    }

    internal sealed class Call(
        TransactionRunner runner, Delegate? function, Action<TransactionAttempt> transaction, TimeSpan startedAt, CancellationToken cancellationToken)
        : ScheduledTransaction(function)
    {
        public TransactionRunner Runner => runner;

        public Action<TransactionAttempt> Transaction => transaction;

        public TimeSpan StartedAt => startedAt;

        public CancellationToken CancellationToken => cancellationToken;

        public ExecutionContext? CallerContext { get; set; }

        public Signal? Signal { get; set; }

        /// <summary>The state that the last attempt has read. No async method reads it, for the reason given at CollectionReader.ReadCurrent.</summary>
        public TableState? State { get; set; }

        /// <summary>Whether the local state is known to contain all writes that were acknowledged before the call.</summary>
        public bool IsCurrent { get; set; }

        public Proposal? RejectedProposal { get; set; }

        /// <summary>The outcome of a chain for this transaction, unless that is an <see cref="Error"/>.</summary>
        public ulong? Revision { get; set; }

        public Exception? Error { get; set; }
    }
}
