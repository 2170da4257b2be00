using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Jobs;

public sealed class ForwarderStopTests
{
    [Theory, InlineData(false), InlineData(true)]
    public void A_graceful_stop_under_load_reports_no_failure_and_repeats_no_job(bool closesQueueFirst)
    {
        using var world = new SimulatedWorld();
        using var log = new ListLogger();
        world.Run(async () =>
        {
            var nodes = await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => world.StartAsync("shop", new() { Replicas = 3, LoggerFactory = log })));
            var tables = Array.ConvertAll(nodes, static node => node.Collections.Table<int, int>("orders"));
            var queues = Array.ConvertAll(nodes, static node => node.Jobs.WorkQueue<int>("work"));
            await world.DelayAsync(TimeSpan.FromSeconds(20));

            // The backlog needs several batches, and the stop does not wait for them, so the forwarder is busy during the stop.
            NodeOutboxes.Of(nodes[0].Groups.Context).FlushTimeout = TimeSpan.Zero;
            await tables[0].TransactAsync(t => Enumerable.Range(0, 2000).ToList().ForEach(i => t.Enqueue(queues[0], i)));
            if (closesQueueFirst)
                await queues[0].DisposeAsync();
            await nodes[0].DisposeAsync();
            await world.DelayAsync(TimeSpan.FromSeconds(10));

            Assert.Equal(Enumerable.Range(0, 2000), queues[1].GetJobs(JobState.Waiting, limit: 3000).Jobs.Select(queues[1].GetValue));
            Assert.DoesNotContain(log.Lines, static line => line.Id == 9150);
        });
    }

    [Theory]
    [InlineData(false, "outbox"), InlineData(false, "queue"), InlineData(false, "node")]
    [InlineData(true, "outbox"), InlineData(true, "queue"), InlineData(true, "node")]
    public void A_graceful_close_of_the_only_member_forwards_its_jobs(bool isTable, string closesFirst)
    {
        using var world = new SimulatedWorld();
        using var log = new ListLogger();
        world.Run(async () =>
        {
            var nodes = await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => world.StartAsync("shop", new() { Replicas = 3, LoggerFactory = log })));
            var queues = Array.ConvertAll(nodes, static node => node.Jobs.WorkQueue<string>("trades"));
            await world.DelayAsync(TimeSpan.FromSeconds(20));

            var outbox = await PublishThreeJobsAsync(nodes[0], queues[0], isTable);
            await (closesFirst switch { "outbox" => outbox, "queue" => queues[0], _ => nodes[0] }).DisposeAsync();
            await nodes[0].DisposeAsync();
            await world.DelayAsync(TimeSpan.FromSeconds(10));

            Assert.Equal(["0", "1", "2"], queues[1].GetJobs(JobState.Waiting).Jobs.Select(queues[1].GetValue));
            Assert.DoesNotContain(log.Lines, static line => line.Id is 9150 or 9152);
        });
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_close_does_not_wait_for_an_offline_queue_and_logs_the_remaining_jobs(bool isTable)
    {
        using var world = new SimulatedWorld();
        using var log = new ListLogger();
        world.Run(async () =>
        {
            var node = await world.StartAsync("shop", new() { Replicas = 1, LoggerFactory = log });
            var queue = node.Jobs.WorkQueue<string>("trades", new() { Safety = Safety.Majority(3) });
            var outbox = await PublishThreeJobsAsync(node, queue, isTable);
            var startedAt = node.Groups.Context.Now;
            await outbox.DisposeAsync();
            Assert.InRange(node.Groups.Context.Now - startedAt, TimeSpan.Zero, TimeSpan.FromSeconds(0.5));
            await node.DisposeAsync();
            Assert.Contains("closes with 3 jobs for the work queue trades", $"{Assert.Single(log.Lines, static line => line.Id == 9152)}", StringComparison.Ordinal);
        });
    }

    // The node is the only member, so a commit needs no round trip, and is faster than the forwarding.
    private static async Task<IAsyncDisposable> PublishThreeJobsAsync(Network node, WorkQueue<string> queue, bool isTable)
    {
        string[] jobs = ["0", "1", "2"];
        if (isTable)
        {
            var table = node.Collections.Table<int, int>("orders", new() { Safety = Safety.Majority(1) });
            await table.When.Online();
            foreach (var job in jobs)
                await table.TransactAsync(t => t.Enqueue(queue, job));
            return table;
        }

        var book = node.Groups.Join(GroupKey.FromGroupName("book"), new TypedPublisher(), new() { Safety = Safety.Majority(1) });
        await book.When.Online();
        foreach (var job in jobs)
            await book.ExecuteAsync(job, new CallOptions());
        return book;
    }
}
