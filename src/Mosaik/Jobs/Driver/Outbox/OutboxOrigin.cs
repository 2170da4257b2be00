using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Primitives;
using Mosaik.Services.Driver;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>
/// A transaction on a table can enqueue a job. This class records that table in a header of the job. The table and the queue replicate
/// independently, so the job can reach a worker before the transaction has reached that worker's replica of the table.
/// </summary>
internal static class OutboxOrigin
{
    private const string TableHeader = "mosaik-table";

    public static JobOptions AddHeader(JobOptions? options, GroupId tableId) => (options ?? new()) with
    {
        Headers = new Dictionary<string, string>(options?.Headers?.AsEnumerable() ?? [], StringComparer.Ordinal) { [TableHeader] = tableId.ToString(null, null) },
    };

    /// <summary>Returns the table that has sent a batch, or null for the batch of a SQL outbox.</summary>
    public static GroupId? FindTable(OutboxBatch batch) =>
        batch.Jobs is [var first, ..] && PreparedJob.Decode(first.Job) is { } job && ReadHeader(job.Body) is { } id ? GroupId.From(id) : default(GroupId?);

    /// <summary>If this node has opened the table that committed the job, waits until the local replica of that table is up to date.</summary>
    public static async ValueTask CatchUpAsync(ServiceRegistry services, byte[] body, CancellationToken cancellationToken)
    {
        var tableId = ReadHeader(body);
        if (tableId is null)
            return;
        foreach (var instance in services.GetInstances<ServiceInstance>()) // only the table with that id waits; the others return immediately
            await instance.CatchUpAsync(GroupId.From(tableId), cancellationToken).ConfigureAwait(false);
    }

    private static string? ReadHeader(byte[] body) =>
        JobBody.HasCustomHeaders(body) ? new JobBody(body).ReadCustomHeaders().GetValueOrDefault(TableHeader) : null;
}
