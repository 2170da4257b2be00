using System.Runtime.ExceptionServices;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Jobs.Driver;

// Receives batches from transactional outboxes, and searches the outboxes on this node for job control (docs/protocol/outbox.md).
internal sealed partial class JobDriver
{
    /// <summary>Serializes the outbox row that cancels a job. The queue accepts it after <see cref="ActivateCancellationsAsync"/>.</summary>
    public static byte[] EncodeCancellation(string id) => PreparedJob.CreateCancellation(ValidateId(id)).Encode();

    /// <inheritdoc cref="QueueReplicaCore.Predict"/>
    public (int Reply, long Growth) Predict(RowSummary row, long precedingBytes)
    {
        lock (SyncRoot)
            return _session.Replica.Predict(row, precedingBytes, _session.Admission);
    }

    /// <summary>Submits a batch from an outbox, with the summaries of its rows. The outbox's receipt in the local replica then shows the result.</summary>
    public async ValueTask ForwardAsync(OutboxBatch batch, RowSummary[] rows, bool outboxUsesNodeQuota, CancellationToken cancellationToken)
    {
        var request = new JobControl(ControlVerb.Forward) { Batch = batch };
        if (request.GetFeatureLevel() == JobLimits.CancellationLevel)
            await ActivateCancellationsAsync(cancellationToken).ConfigureAwait(false);
        Array.ForEach(rows, row => UseType(row.Details.Type));
        var bytes = rows.Sum(row => Predict(row, precedingBytes: 0).Growth);
        await Group.Quota.AdmitAsync(bytes, request, control => ExecuteControlAsync(control, cancellationToken), getReserve: _ => GetReserve())
            .ConfigureAwait(false);

        // An outbox that has filled the quota can free space only by forwarding, so a queue without a backlog always accepts its jobs.
        QuotaReserve GetReserve() => !outboxUsesNodeQuota ? QuotaReserve.None
            : Read(static replica => replica.GetReserve()) == QuotaReserve.Quarter ? QuotaReserve.Quarter : QuotaReserve.UnlimitedIfAlone;
    }

    /// <summary>Forwards placeholders for jobs with one id, and cancels that id in the same command. Returns the number of canceled jobs.</summary>
    /// <remarks>
    /// A full queue would reject the batch. The command therefore first enqueues one placeholder into the handlers' reserve, which turns
    /// the rows into duplicates. This needs only feature level 2.
    /// </remarks>
    public async ValueTask<int> ForwardAndCancelAsync(OutboxBatch batch, PreparedJob placeholder, string id, CancellationToken cancellationToken)
    {
        // The call has no token, so that a command never has the placeholder without the controls.
        var call = new Call(Context.Scheduler, CancellationToken.None)
        {
            Job = new NewJob(placeholder.Body, placeholder.DelayMs, ScheduleOccurrence: null),
            Details = placeholder.Details with { IfExists = JobConflict.Ignore },
            Origin = JobOrigin.OwnHandler,
            FollowUps = [new(ControlVerb.Forward) { Batch = batch }, new(ControlVerb.Cancel) { Id = id }],
        };
        await SubmitAsync(call, cancellationToken).ConfigureAwait(false);
        return call.CanceledCount;
    }

    /// <summary>Returns the rows with a job id in the outboxes on this node, and the error of an outbox that could have further rows.</summary>
    private async ValueTask<(List<(OutboxLane Lane, RowSummary Row)> Rows, ExceptionDispatchInfo? Error)> SearchOutboxesAsync(
        string id, CancellationToken cancellationToken)
    {
        if (!Group.IsOnline) // a starting node does not know its cluster's id yet, which is part of the addresses
            await ActivateFeatureLevelAndCatchUpAsync(cancellationToken).ConfigureAwait(false);
        List<(OutboxLane, RowSummary)> rows = [];
        ExceptionDispatchInfo? failure = null;
        var lanes = NodeOutboxes.Of(Context).GetLanes(this);
        foreach (var (lane, search) in lanes.ConvertAll(item => (item, item.FindAsync(this, id, cancellationToken).AsTask())))
        {
            try
            {
                rows.AddRange((await search.ConfigureAwait(false)).Select(row => (lane, row)));
            }
            catch (Exception error) when (!cancellationToken.IsCancellationRequested)
            {
                // A queue that no outbox has ever used must not depend on the availability of a database.
                if (lane.HasHadRows || Read(static replica => replica.Receipts.Bytes > 0))
                    failure ??= ExceptionDispatchInfo.Capture(error);
                JobsLog.OutboxNotSearched(Logger, error, Name);
            }
        }

        return (rows, failure);
    }
}
