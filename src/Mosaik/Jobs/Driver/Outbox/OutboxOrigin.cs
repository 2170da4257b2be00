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
        Headers = new Dictionary<string, string>(options?.Headers?.AsEnumerable() ?? [], StringComparer.Ordinal) { [Header] = table.ToString() },
    };

    /// <summary>Returns a handler that first waits until the job's table is up to date, if this node has opened that table.</summary>
    public static Func<CancellationToken, Task> WrapHandler(ServiceRegistry services, byte[] body, Func<CancellationToken, Task> handler) =>
        JobBody.HasCustomHeaders(body) && new JobBody(body).ReadHeaders().TryGetValue(Header, out var table) ? CatchUpBefore(handler, services, GroupId.From(table)) : handler;

    private static Func<CancellationToken, Task> CatchUpBefore(Func<CancellationToken, Task> handler, ServiceRegistry services, GroupId table) => async stop =>
    {
        foreach (var instance in services.List<ServiceInstance>())
            await instance.CatchUpAsync(table, stop).ConfigureAwait(false);
        await handler(stop).ConfigureAwait(false);
    };
}
