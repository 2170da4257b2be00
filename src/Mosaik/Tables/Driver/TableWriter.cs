using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Submits the transactions of this node in order, with one batch in flight. The group retries a batch across leader changes, and the
/// session table applies it once.
/// </summary>
internal sealed class TableWriter(TableDriver driver, CollectionInstance instance, GroupsContext context)
{
    private const int BatchBytes = 256 * 1024;

    /// <summary>The transactions of a batch time out together, so their deadlines may differ by at most this.</summary>
    private static readonly TimeSpan DeadlineSpread = TimeSpan.FromMilliseconds(500);

    private readonly Lock _lock = new();
    private readonly Queue<Call> _waiting = [];
    private bool _isRunning;
    private ulong _number;
    private TimeSpan _committedAt;

    /// <summary>The duration of the last batch.</summary>
    public TimeSpan RoundTrip { get; private set; }

    /// <summary>The group without replies, whose calls also succeed if this node receives their result in a snapshot.</summary>
    public Group<byte[], Unit, Unit> Group => instance.Group;

    /// <summary>Returns null if the transaction was rejected, 0 if it changed nothing, and otherwise its revision.</summary>
    /// <remarks><paramref name="discarded"/> is the value of <see cref="TableDriver.Discarded"/> from before the transaction's reads.</remarks>
    public ValueTask<ulong?> SubmitAsync(Proposal proposal, TimeSpan timeout, CancellationToken discarded, CancellationToken cancellationToken)
    {
        var hasRevisions = Array.Exists(proposal.Conditions, static condition => condition.Revision > 0);
        var call = new Call(proposal, context.Now, timeout, new(context.Scheduler), cancellationToken, hasRevisions ? discarded : default);
        Enqueue(call);
        return call.Outcome.WaitAsync(cancellationToken);
    }

    /// <summary>Renews this process's lease, unless a batch is about to do that. Nobody awaits the outcome, because the next renewal replaces it.</summary>
    public void Renew()
    {
        if (!Volatile.Read(ref _isRunning))
            Enqueue(new Call(new Proposal([], []), context.Now, DeadlineSpread, new(context.Scheduler), CancellationToken.None, CancellationToken.None));
    }

    private void Enqueue(Call call)
    {
        lock (_lock)
        {
            _waiting.Enqueue(call);
            if (!_isRunning)
                context.Scheduler.Post(RunAsync);
            _isRunning = true;
        }
    }

    /// <summary>A call that waits behind batches that commit does not time out.</summary>
    private TimeSpan DeadlineOf(Call call) => (call.StartedAt > _committedAt ? call.StartedAt : _committedAt) + call.Timeout;

    private bool TryFill(List<Call> batch)
    {
        batch.Clear();
        lock (_lock)
        {
            for (long bytes = 0, rows = 0; batch.Count < TableLimits.BatchProposals && _waiting.TryPeek(out var call); batch.Add(_waiting.Dequeue()))
            {
                (bytes, rows) = (bytes + call.Proposal.CountBytes(), rows + call.Proposal.CountRead() + call.Proposal.Writes.Length);
                if (batch.Count > 0 && (bytes > BatchBytes || rows > TableLimits.TransactionRows || (DeadlineOf(call) - DeadlineOf(batch[0])).Duration() > DeadlineSpread))
                    break;
            }

            return _isRunning = batch.Count > 0;
        }
    }

    private async Task RunAsync()
    {
        for (List<Call> batch = []; TryFill(batch);)
        {
            var (deadline, isSent) = (batch.Max(DeadlineOf), false);
            try
            {
                // Wait for a leader with a harmless command first. The batch is then numbered from a current session table, and omits the
                // calls that were canceled during the wait.
                if (!Group.IsOnline)
                    await ExecuteAsync(new TableCommand.Expire(), deadline, CancellationToken.None).ConfigureAwait(false);
                batch.RemoveAll(call => call.Token.IsCancellationRequested
                    || (call.Discarded.IsCancellationRequested && call.Outcome.TrySetException(TranslateError(Overwritten(), isSent: false))));
                isSent = true;
                await CommitAsync(batch, deadline).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                batch.ForEach(call => call.Outcome.TrySetException(TranslateError(error, isSent)));
            }
        }
    }

    private async ValueTask CommitAsync(List<Call> batch, TimeSpan deadline)
    {
        var (start, number) = (context.Now, driver.Read(core => core.Sessions.Stamp(driver.Session, ++_number)));
        var discarded = batch.Find(static call => call.Discarded.CanBeCanceled)?.Discarded ?? CancellationToken.None;
        await ExecuteAsync(new TableCommand.Batch(number, [.. batch.Select(static call => call.Proposal)]), deadline, discarded).ConfigureAwait(false);
        var reply = driver.Read(core => core.Sessions.ReplyTo(number)) ?? throw Overwritten();
        _committedAt = context.Now;
        RoundTrip = _committedAt - start;
        for (var i = 0; i < batch.Count; i++)
            batch[i].Outcome.TrySetResult(TableCore.OutcomeOf(reply, i));
    }

    private ValueTask<LogIndex> ExecuteAsync(TableCommand command, TimeSpan deadline, CancellationToken discarded) => Group.ExecuteAsync(
        command.Encode(), new CallOptions { Retry = RetryPolicy.Idempotent, Timeout = new TimeSpan(Math.Max(0, (deadline - context.Now).Ticks)) }, discarded);

    private GroupOfflineException<byte[]> Overwritten() => new(Group.Id, [], OfflineOutcome.Unknown, OfflineReason.Overwritten, null);

    private Exception TranslateError(Exception error, bool isSent) => error switch
    {
        GroupOfflineException offline => new CollectionOfflineException<Unit>(instance.StoreId, default, isSent
            ? offline
            : new GroupOfflineException<byte[]>(Group.Id, [], OfflineOutcome.NotSubmitted, offline.Reason, null, offline.MissingVoters)),
        OperationCanceledException => TranslateError(Overwritten(), isSent),
        GroupTerminatedException ended => new CollectionClosedException(instance.StoreId, ended),
        ObjectDisposedException => new CollectionClosedException(instance.StoreId),
        _ => error,
    };

    private sealed record Call(
        Proposal Proposal, TimeSpan StartedAt, TimeSpan Timeout, Completion<ulong?> Outcome, CancellationToken Token, CancellationToken Discarded);
}
