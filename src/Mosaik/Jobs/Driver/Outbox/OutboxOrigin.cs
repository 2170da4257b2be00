using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;
using Mosaik.Services.Driver;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>
/// Records which table has committed a job. The table and the queue replicate independently, so the job can reach a worker before the
/// transaction has reached that worker's replica of the table.
/// </summary>
internal static class OutboxOrigin
{
    private const string Header = "mosaik-table";

    public static JobOptions AddHeader(JobOptions? options, GroupId table) => (options ?? new()) with
    {
        Headers = new Dictionary<string, string>(options?.Headers?.AsEnumerable() ?? [], StringComparer.Ordinal) { [Header] = table.ToString(null, null) },
    };

    /// <summary>If this node has opened the table that committed the job, waits until the local replica of that table is up to date.</summary>
    public static async ValueTask CatchUpAsync(ServiceRegistry services, byte[] body, CancellationToken stop)
    {
        var table = JobBody.HasCustomHeaders(body) ? new JobBody(body).ReadHeaders().GetValueOrDefault(Header) : null;
        if (table is null)
            return;
        foreach (var instance in services.List<ServiceInstance>())
            await instance.CatchUpAsync(GroupId.From(table), stop).ConfigureAwait(false);
    }
}
