using Mosaik.Collections;
using Mosaik.Hosting;
using Mosaik.Jobs;

namespace Mosaik.EndToEnd.Service;

/// <summary>A table and a work queue. One consumer group records its jobs as rows, and the other has no worker, so that all jobs stay stored.</summary>
internal static class Orders
{
    public static void AddOrders(this MosaikBuilder mosaik) => mosaik
        .AddTable<string, string>("orders")
        .AddWorkQueue<string>("shipments", static o => o with { ConsumerGroups = ["shipping", "archive"] })
        .AddWorker<Shipping>(concurrency: 4, consumerGroup: "shipping");

    public static void MapOrders(this WebApplication app)
    {
        var (table, queue) = (app.Services.GetRequiredService<Table<string, string>>(), app.Services.GetRequiredService<WorkQueue<string>>());
        app.MapPost("/table/{number}", async (string number) => await table.TryAddAsync($"ordered/{number}", number, TimeSpan.FromDays(1)));
        app.MapPost("/table", () => ReadAsync("ordered/"));
        app.MapPost("/queue/{number}", async (string number) => await queue.EnqueueAsync(number, new JobOptions { Id = number }));
        app.MapPost("/queue", () => ReadAsync("shipped/"));
        app.MapPost("/archived", () => queue.GetStatistics().ConsumerGroups.Where(static group => group.Name == "archive").Sum(static group => group.Waiting));

        async Task<string> ReadAsync(string prefix)
        {
            await table.GetAsync(prefix); // a linearizable read makes this replica apply all earlier writes
            return string.Join(' ', table.StartingWith(prefix).Select(static row => row.Value));
        }
    }

    internal sealed class Shipping(Table<string, string> table) : IWorker<string>
    {
        public async Task RunAsync(Job<string> job, CancellationToken cancellationToken) =>
            await table.SetAsync($"shipped/{job.Value.Trim()}", job.Value.Trim(), cancellationToken: cancellationToken);
    }
}
