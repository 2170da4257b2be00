using System.Collections.Immutable;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tables.Driver;

// The parts of a table's outbox that job control and backpressure need: searching the rows, cancellations, and the reserves of the quotas.
internal sealed partial class TableOutboxStore
{
    public async Task RegisterUntilClosedAsync()
    {
        var outboxes = NodeOutboxes.Of(services.Groups.Context).Add(this);
        await instance.Group.WaitUntilStoppedAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // the group reports its own failure
        outboxes.Remove(this);
    }

    // A queue must not wait for an offline table that has never had a job for that queue. But an online replica may just lack the first
    // job, and a replica that is still loading may lack all jobs.
    public IEnumerable<string> GetAddresses(JobDriver queue)
    {
        var status = instance.Group.When.Status.Current;
        var mayLackJobs = status.IsOnline
            || (!status.HasState && instance.Options.AffectsReadiness && queue.Read(static replica => replica.Receipts.Bytes > 0));
        return instance.Group.Options.Safety != Safety.Available && (mayLackJobs || Find(GetAddress(queue)) is not null) ? [GetAddress(queue)] : [];
    }

    public ValueTask<List<RowSummary>> FindAllAsync(string queue, string jobId, CancellationToken cancellationToken) =>
        new(RowSummary.FindAll(Find(queue)?.Rows ?? [], jobId));

    public ValueTask CatchUpAsync(TimeSpan timeout, CancellationToken cancellationToken) => instance.ReadBarrier.WaitAsync(timeout, cancellationToken);

    public ValueTask<List<UInt128>> ListAsync(string queue, int maxRows, CancellationToken cancellationToken) =>
        new((Find(queue)?.Rows ?? []).Take(maxRows).Select(static row => row.Id).ToList());

    public ValueTask<OutboxPage?> ReadAsync(string queue, HashSet<UInt128> ids, CancellationToken cancellationToken) =>
        new(OutboxRows.Select(queue, Find(queue), ids));

    /// <summary>Creates the write with which a transaction cancels a job.</summary>
    public RowWrite CreateCancellation<T>(WorkQueue<T> queue, string id) => queue.Driver.Context == services.Groups.Context
        ? TableOutbox.CreateWrite(GetAddress(queue.Driver), OutboxForwarder.CreateRandomId(queue.Driver.Context), JobDriver.EncodeCancellation(id))
        : throw new ArgumentException("The work queue must have been opened on the same node as the table.", nameof(queue));

    /// <summary>Activates the feature levels and subscriptions that a transaction needs, so that it commits no row that a queue cannot apply or would drop.</summary>
    public async ValueTask ActivateAsync(Proposal proposal, CancellationToken cancellationToken)
    {
        foreach (var queue in FindQueues(proposal.Writes.Where(IsCancellation)))
            await queue.ActivateCancellationsAsync(cancellationToken).ConfigureAwait(false);
        foreach (var queue in FindQueuesToSubscribe(proposal))
            await queue.SubscribeAsync(cancellationToken).ConfigureAwait(false);
        await driver.Writer.ActivateAsync(TableOutbox.RequiredFeatureLevel, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Whether a transaction must call <see cref="ActivateAsync"/> itself, instead of joining a chain.</summary>
    public bool NeedsActivation(Proposal proposal) => proposal.HasJobs() && (FindQueuesToSubscribe(proposal).Any() || FindQueues(proposal.Writes.Where(IsCancellation))
        .Any(static queue => !(queue.Group.When.Status.Current.Core.ActiveLevel >= JobLimits.CancellationLevel)));

    /// <summary>Returns how far a transaction may exceed the node's quotas. The rows in the outbox count as a backlog of their queue.</summary>
    public QuotaReserve GetReserve(Proposal proposal)
    {
        var writes = Array.FindAll(proposal.Writes, static write => !IsCancellation(write));
        if (driver.EstimateGrowth(new Proposal([], writes), isExact: true) <= 0)
            return QuotaReserve.Full;
        if (GroupQuota.HandlerQueue.Value is null)
            return QuotaReserve.None;
        return FindQueues(writes.Where(static write => write.Kind == WriteKind.Enqueue))
            .Select(queue => queue == GroupQuota.HandlerQueue.Value || Find(GetAddress(queue)) is not { Rows.IsEmpty: false }
                ? queue.GetCallerReserve()
                : QuotaReserve.Quarter)
            .Select(static reserve => reserve == QuotaReserve.UnlimitedIfAlone ? QuotaReserve.FullIfAlone : reserve) // table rows stay
            .Append(QuotaReserve.Full).Min();
    }

    private static bool IsCancellation(RowWrite write) =>
        write.Kind == WriteKind.Enqueue && PreparedJob.IsCancellation(write.Content.AsSpan(TableOutbox.RowIdBytes));

    private IEnumerable<JobDriver> FindQueuesToSubscribe(Proposal proposal) =>
        services.GetInstances<QueueInstance>().Select(static queue => queue.Driver).Where(queue => queue.MustSubscribe
            && Array.Exists(proposal.Writes, write => write.Kind == WriteKind.Enqueue && IsAddressedTo(TableOutbox.GetQueueAddress(write), queue)));

    private IEnumerable<JobDriver> FindQueues(IEnumerable<RowWrite> writes) =>
        from address in writes.Select(TableOutbox.GetQueueAddress).Distinct(StringComparer.Ordinal)
        from queue in services.GetInstances<QueueInstance>()
        where IsAddressedTo(address, queue.Driver)
        select queue.Driver;

    private (OutboxCursor Cursor, ImmutableList<OutboxRow> Rows)? Find(string address) => driver.ReadLocked(core => core.Outbox.Find(address));
}
