using System.Text;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Primitives;
using Mosaik.Services.Driver;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>
/// A transaction on a table can enqueue a job. This class records that table in a header of the job. The table and the queue replicate
/// independently, so the job can reach a worker before the transaction has reached that worker's replica of the table.
/// </summary>
internal sealed class OutboxOrigin
{
    private const string TableHeader = "mosaik-table";

    private static readonly byte[] TableHeaderBytes = Encoding.UTF8.GetBytes(TableHeader);

    // Most jobs have no other header, so they share the options that have only this one.
    private SharedOptions? _shared;

    public JobOptions AddHeader(JobOptions? options, GroupId tableId)
    {
        if (options?.Headers is not null)
            return CopyWithHeader(options, tableId);
        if (_shared is not { } shared || shared.TableId != tableId)
            _shared = shared = new(tableId, CopyWithHeader(new(), tableId));
        return options is null ? shared.Options : options with { Headers = shared.Options.Headers };
    }

    /// <summary>Returns the table that has sent a batch, or null for the batch of a SQL outbox.</summary>
    public static GroupId? FindTable(OutboxBatch batch) =>
        batch.Jobs is [var first, ..] && PreparedJob.Decode(first.Job) is { } job ? ReadHeader(job.Body) : null;

    /// <summary>If this node has opened the table that committed the job, waits until the local replica of that table is up to date.</summary>
    public static async ValueTask CatchUpAsync(ServiceRegistry services, byte[] body, CancellationToken cancellationToken)
    {
        var tableId = ReadHeader(body);
        if (tableId is null)
            return;
        foreach (var instance in services.GetInstances<ServiceInstance>()) // only the table with that id waits; the others return immediately
            await instance.CatchUpAsync(tableId.Value, cancellationToken).ConfigureAwait(false);
    }

    private static JobOptions CopyWithHeader(JobOptions options, GroupId id) => options with
    {
        Headers = new Dictionary<string, string>(options.Headers?.AsEnumerable() ?? [], StringComparer.Ordinal) { [TableHeader] = id.ToString(null, null) },
    };

    private static GroupId? ReadHeader(byte[] body) =>
        JobBody.HasCustomHeaders(body) && new JobBody(body).FindCustomHeader(TableHeaderBytes) is { } id ? GroupId.From(id) : default(GroupId?);

    private sealed record SharedOptions(GroupId TableId, JobOptions Options);
}
