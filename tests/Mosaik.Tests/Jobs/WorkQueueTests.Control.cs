using System.Text.Json.Serialization;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Tests.Jobs;

// Status, cancellation, replacement, listing and subscriptions.
public sealed partial class WorkQueueTests
{
    private static readonly JobOptions Reminder = new() { Id = "remind", IfExists = JobConflict.Replace };

    [Fact]
    public void The_status_follows_a_job_and_only_the_first_query_activates_the_level() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3, startsAtLevelOne: true);
        Collect(queues[1], handler: static (job, _) => job.Attempt == 1 ? throw new IOException("refused") : Task.CompletedTask);
        await queues[0].EnqueueAsync("job", new() { Id = "id", Delay = TimeSpan.FromSeconds(-1) });
        await PassAsync(0.3);
        Assert.Single(queues[0].GetJobs(JobState.Delayed).Jobs);
        Assert.Equal(0, await queues[0].PurgeAsync(JobState.DeadLetter));
        AssertLevel(1, queues[0]);

        var status = await queues[2].GetStatusAsync("id");
        Assert.True(status is { State: JobState.Delayed, Attempts: 1 });
        Assert.Contains("refused", status.LastError, StringComparison.Ordinal);
        AssertLevel(2, queues[2]);
        Assert.True(await queues[2].WaitAsync("id") is { State: JobState.Completed, Attempts: 2, LastError: null });
        Assert.Equal("id", Assert.Single(queues[2].GetJobs(JobState.Completed).Jobs).Id);
        Assert.False(await queues[0].CancelAsync("id"));
        Assert.Null(await queues[0].WaitAsync("other"));
    });

    [Fact]
    public void A_refused_activation_fails_only_the_calls_that_need_it() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3, startsAtLevelOne: true);
        await queues[0].When.RosterComplete();
        var leader = queues.FindIndex(static queue => queue.When.IsLeader().IsMet);
        _world.Isolate(_nodes[leader]);
        await PassAsync(60);

        // After a recovery, the releases of the future voters are unknown.
        Assert.Null(await _nodes[leader].Groups.Drivers.Single().RecoverAsync());
        await PassAsync(20);
        var replacing = queues[leader].EnqueueAsync("new", Reminder).AsTask();

        Assert.True(await queues[leader].EnqueueAsync("plain"));
        Assert.False(replacing.IsCompleted);
        Assert.Equal(OfflineReason.UpgradePending, (await Assert.ThrowsAnyAsync<GroupOfflineException>(() => replacing)).Reason);
    });

    [Fact]
    public void Jobs_with_headers_keep_their_order_while_the_level_is_activated() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(3, startsAtLevelOne: true))[0];
        var headers = new Dictionary<string, string> { ["tenant"] = "7", ["user"] = "" };
        await Task.WhenAll(Enumerable.Range(0, 6).Select(i => queue.EnqueueAsync($"{i}", new() { Key = "key", Headers = i % 2 == 0 ? headers : null }).AsTask()));

        var jobs = queue.GetJobs(JobState.Waiting).Jobs;
        Assert.Equal("012345", string.Concat(jobs.Select(queue.GetValue)));
        Assert.Equal(headers, jobs[0].Headers);
        Assert.Throws<ArgumentException>(() => new JobOptions { Headers = new Dictionary<string, string> { ["large"] = new('x', 4096) } });
    });

    [Theory, InlineData(0), InlineData(60)]
    public void A_canceled_id_can_be_enqueued_again_once(int delaySeconds) => _world.Run(async () =>
    {
        var (queue, options) = ((await OpenAsync(1))[0], new JobOptions { Id = "id" });
        Collect(queue, handler: (job, stop) => job.Value == "old" ? EndlessAsync(job, stop) : Task.CompletedTask);
        await queue.EnqueueAsync("old", options with { Delay = TimeSpan.FromSeconds(delaySeconds) });
        await PassAsync(1);

        Assert.True(await queue.CancelAsync("id"));
        Assert.True(await queue.EnqueueAsync("new", options));
        Assert.Equal(JobState.Completed, (await queue.WaitAsync("id"))?.State);
        Assert.False(await queue.CancelAsync("id"));
        Assert.False(await queue.EnqueueAsync("duplicate", options));
    });

    [Fact]
    public void Recurring_jobs_get_the_ambient_headers() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        queue.HeaderSource = static headers => headers["tenant"] = "7";
        var seen = Collect(queue);
        queue.DeclareSchedules("shop", (ScheduleDeclaration.Create("tick", "*/5 * * * * *"), static _ => "tick"));
        await PassAsync(20);

        Assert.InRange(seen.Count, 3, 4);
        Assert.All(seen, static job => Assert.Equal("7", job.Headers["tenant"]));
    });

    [Fact]
    public void A_manual_schedule_runs_only_when_it_is_triggered() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        var seen = Collect(queues[1]);
        queues[0].DeclareSchedules("shop", (ScheduleDeclaration.Create("declared", "@manual"), static _ => "declared"));
        await PassAsync(5);
        await queues[0].SetScheduleAsync("stored", "@manual", "stored");
        Assert.True(await queues[2].PauseScheduleAsync("stored"));
        Assert.True(await queues[2].ResumeScheduleAsync("stored"));
        await PassAsync(120);
        Assert.Empty(seen);
        Assert.Equal([null, null], queues[2].GetSchedules().Select(static schedule => schedule.NextRun));

        Assert.True(await queues[2].TriggerScheduleAsync("declared"));
        Assert.True(await queues[2].TriggerScheduleAsync("stored"));
        await PassAsync(120);

        Assert.Equal(["declared", "stored"], seen.Select(static job => job.Value).Order(StringComparer.Ordinal));
    });

    [Fact]
    public void Canceling_interrupts_the_handler_and_releases_the_key() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3, new() { DeduplicationWindow = TimeSpan.Zero });
        var seen = Collect(queues[1], handler: EndlessAsync);
        foreach (var id in (string[])["running", "next", "blocked"])
            await queues[0].EnqueueAsync(id, new() { Id = id, Key = "key" });
        var (ended, endless) = (queues[2].WaitAsync("running").AsTask(), queues[2].WaitAsync("next").AsTask());
        await PassAsync(2);

        Assert.True(await queues[0].CancelAsync("blocked"));
        Assert.True(await queues[0].CancelAsync("running"));
        Assert.Equal(JobState.Canceled, (await ended)?.State);
        await PassAsync(1);
        Assert.Equal(["running", "next"], seen.Select(static job => job.Value));
        Assert.Empty(queues[0].GetJobs(JobState.Waiting).Jobs);
        await queues[2].DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(() => endless);
    });

    [Fact]
    public void A_running_job_gets_one_successor_and_a_dead_letter_can_be_replaced() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        var seen = Collect(queue, new() { Concurrency = 4 }, (job, _) => job.Value == "last" ? job.FailAsync("no").AsTask() : PassAsync(3));
        await queue.EnqueueAsync("tomorrow", Reminder with { Delay = TimeSpan.FromDays(1) });
        foreach (var value in (string[])["first", "skipped", "last"])
            Assert.True(await queue.EnqueueAsync(value, Reminder));
        Assert.False(await queue.EnqueueAsync("ignored", Reminder with { IfExists = JobConflict.ReplaceIfFinished }));
        Assert.Single(seen);

        Assert.True(await queue.WaitAsync("remind") is { State: JobState.DeadLetter, LastError: "no" });
        Assert.True(await queue.EnqueueAsync("again", Reminder with { IfExists = JobConflict.ReplaceIfFinished }));
        Assert.Equal(JobState.Completed, (await queue.WaitAsync("remind"))?.State);
        Assert.Equal(["first", "last", "again"], seen.Select(static job => job.Value));
        await Assert.ThrowsAsync<ArgumentException>(() => queue.EnqueueAsync("", Reminder with { Id = null }).AsTask());
    });

    [Fact]
    public void A_pause_and_a_concurrency_limit_apply_to_all_nodes() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        await queues[0].PauseAsync();
        await queues[0].SetConcurrencyLimitAsync(2);
        var seen = queues.ConvertAll(queue => Collect(queue, new() { Concurrency = 4 }, EndlessAsync));
        for (var i = 0; i < 5; i++)
            await queues[0].EnqueueAsync("job");
        Assert.Equal(0, await CountStartedAsync(20));
        await queues[1].ResumeAsync();
        Assert.Equal(2, await CountStartedAsync(1));
        await queues[2].SetConcurrencyLimitAsync(null);
        Assert.Equal(5, await CountStartedAsync(1));
        await Assert.ThrowsAsync<InvalidOperationException>(() => queues[0].PauseAsync("mistyped").AsTask());

        async Task<int> CountStartedAsync(int seconds)
        {
            await PassAsync(seconds);
            return seen.Sum(static jobs => jobs.Count);
        }
    });

    [Fact]
    public void Pages_list_each_job_once_while_listed_jobs_are_removed() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1, new() { ConsumerGroups = ["b", "a"] }))[0];
        await Task.WhenAll(Enumerable.Range(0, 21).Select(i => queue.EnqueueAsync("", new() { Key = $"{i % 3}", Delay = TimeSpan.FromDays(i / 20) }).AsTask()));
        List<JobStatus> listed = [];
        JobPage? page = null;
        do
        {
            page = queue.GetJobs(JobState.Waiting, limit: 5, continuationToken: page?.ContinuationToken);
            listed.AddRange(page.Jobs);
            Assert.True(await queue.CancelAsync(listed[^1]));
        }
        while (page.ContinuationToken is not null);

        Assert.Equal(Enumerable.Range(1, 20).SelectMany(static i => new[] { $"{i}a", $"{i}b" }), listed.Select(static job => $"{job.Number}{job.ConsumerGroup}"));
        Assert.True(await queue.RequeueAsync(Assert.Single(queue.GetJobs(JobState.Delayed, "a").Jobs)));
        Assert.Equal(1, await queue.RequeueAllAsync(JobState.Delayed));
        Assert.Equal(34, await queue.PurgeAsync(JobState.Waiting));
        Assert.Equal(0, queue.GetStatistics().Bytes);
        Assert.Throws<ArgumentException>(() => queue.GetJobs(JobState.Waiting, continuationToken: "1.2"));
    });

    [Theory]
    [InlineData(null)]
    [InlineData(2048L)]
    public void A_stopped_subscriber_blocks_only_its_own_types(long? quota) => _world.Run(async () =>
    {
        var queue = (await _world.StartAsync("jobs", new() { Replicas = 1 })).Jobs.WorkQueue<Notice>("events", new() { MaxBytes = 16_384 });
        using var stop = new CancellationTokenSource();
        _ = queue.ProcessAsync(static (_, _) => Task.CompletedTask, new() { ConsumerGroup = "catalog", Types = [nameof(Notice)] });
        var payment = queue.ProcessAsync(static (_, _) => Task.CompletedTask, new() { ConsumerGroup = "payment", Types = ["order"], MaxBytes = quota }, stop.Token);
        await queue.When.Online();
        await PassAsync(2);
        stop.Cancel();
        await payment;

        var error = await Assert.ThrowsAsync<WorkQueueFullException>(() => PublishAsync(new OrderNotice()));
        await PublishAsync(new Notice());
        await PassAsync(1);
        Assert.Contains("quota of the consumer group \"payment\"", error.Message, StringComparison.Ordinal);
        Assert.Equal(200, queue.GetStatistics().ConsumerGroups[0].Completed);
        Assert.InRange(queue.GetStatistics().Bytes, 1024, quota ?? 8400);

        async Task PublishAsync(Notice notice)
        {
            for (var i = 0; i < 200; i++)
                await queue.EnqueueAsync(notice);
        }
    });

    private static void AssertLevel(int level, WorkQueue<string> queue) => Assert.Equal(level, Math.Max(1, (int)queue.When.Status.Current.Core.ActiveLevel));

    [JsonDerivedType(typeof(OrderNotice), "order")]
    private record Notice;

    private sealed record OrderNotice : Notice;
}
