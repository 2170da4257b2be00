using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Groups.Histories;

// Tables and work queues whose history yields (is discarded for another) while the application uses them.
public sealed partial class HistoryTests
{
    [Fact]
    public void A_table_that_was_only_read_yields_and_its_change_feed_continues() => _stored.Run(async () =>
    {
        var blue = await _stored.StartAsync(3);
        await (await OpenAsync(blue, TableOf)).SetAsync("a", 100);
        await _stored.CutPowerAsync(blue);

        // A transaction that starts before the first election waits for it with an empty write.
        var green = await _stored.StartAsync(3);
        var table = TableOf(green[0]);
        var read = table.TransactAsync(static rows => rows.Find("a"));
        await OpenAsync(green[1..], TableOf);
        Assert.Null(await read);
        var feed = table.WatchAsync().GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync());

        await OpenAsync(blue, TableOf);
        Assert.True(await World.WithinAsync(feed.MoveNextAsync(), 60));
        Assert.Equal(100, table.Find("a")?.Value);
        await feed.DisposeAsync();
    });

    [Fact]
    public void An_idle_queue_yields_and_its_worker_runs_the_jobs_of_the_other_history() => _stored.Run(async () =>
    {
        var blue = await _stored.StartAsync(3);
        await (await OpenAsync(blue, QueueOf)).EnqueueAsync("blue");
        await _stored.CutPowerAsync(blue);
        var queue = await OpenAsync(await _stored.StartAsync(3), QueueOf);
        List<string> seen = [];
        _ = queue.ProcessAsync((job, _) =>
        {
            seen.Add(job.Value);
            return Task.CompletedTask;
        });
        await queue.When.Online();
        await World.DelayAsync(20);

        await OpenAsync(blue, QueueOf);
        await World.UntilAsync(() => seen.Count > 0, 60, "the job runs");
        Assert.Equal(["blue"], seen);

        static WorkQueue<string> QueueOf(Host host) =>
            host.Node.Jobs.WorkQueue<string>("jobs", new() { Safety = Safety.Majority(3), ConsumerGroups = ["default"] });
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Nothing_that_was_read_from_a_discarded_table_is_served_or_committed(bool hasTransactions) => _stored.Run(async () =>
    {
        var blue = await _stored.StartAsync(3);
        var revision = await (await OpenAsync(blue, TableOf)).SetAsync("a", 100);
        await _stored.CutPowerAsync(blue);
        var green = await _stored.StartAsync(3);
        var table = await OpenAsync(green, TableOf);
        Assert.Equal(revision, await table.SetAsync("a", 1));

        // The first call is in flight, and the second one waits behind it.
        await _stored.CutPowerAsync(green[1..]);
        List<Task> calls = [];
        if (hasTransactions)
        {
            calls.Add(table.TransactAsync(static rows => rows.Set("a", rows.Find("a")?.Value + 1 ?? 0)).AsTask());
            await World.DelayAsync(0.1);
            calls.Add(table.CompareAndSetAsync("a", revision, 3).AsTask());
        }

        var kept = await OpenAsync(blue, TableOf);
        await kept.When.Online();
        await World.UntilAsync(() => table.SharedInstance.BlockingSuspension is not null, 30, "green is fenced");
        _stored.Latency = 0.2;
        Assert.Null(await DriverOf(blue[0]).KeepHistoryAsync([HistoryOf(green[0]).Id]));
        await World.UntilAsync(() => table.SharedInstance.BlockingSuspension is null && calls.TrueForAll(static call => call.IsCompleted), 60, "green serves reads");
        Assert.Equal(100, table.Find("a")?.Value);
        foreach (var call in calls)
            await Assert.ThrowsAsync<CollectionOfflineException<Unit>>(() => call);
        await table.TransactAsync(static rows => rows.Set("a", rows.Find("a")?.Value + 1 ?? 0));
        Assert.Equal(101, (await kept.GetAsync("a"))?.Value);
    });

    private static Table<string, int> TableOf(Host host) =>
        host.Node.Collections.Table<string, int>("table", new() { Safety = Safety.Majority(3), WriteTimeout = TimeSpan.FromMinutes(1) });

    /// <summary>Starts the hosts that are down, opens a handle on each host, and returns the first handle.</summary>
    private async Task<T> OpenAsync<T>(Host[] hosts, Func<Host, T> open)
    {
        foreach (var host in hosts.Where(static host => host.Running is null))
            await _stored.StartAsync(host);
        T[] handles = [.. hosts.Select(open)];
        await _stored.DiscoverAllAsync();
        return handles[0];
    }
}
