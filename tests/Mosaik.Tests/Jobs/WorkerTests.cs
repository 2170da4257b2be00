using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Testing;

namespace Mosaik.Tests.Jobs;

/// <summary>Handlers and schedules on complete nodes in virtual time.</summary>
public sealed class WorkerTests : IDisposable
{
    private readonly SimulatedWorld _world = new(seed: 65);
    private readonly List<Network> _nodes = [];
    private readonly List<Job<string>> _seen = [];

    private IEnumerable<string> Findings => _nodes[0].Local.Findings.GetFindings().Select(static finding => finding.Code);

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_stop_takes_no_job_finishes_short_jobs_and_returns_a_job_that_swallows_the_cancellation() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        using var stop = new CancellationTokenSource();
        var worker = ProcessAsync(queue, new() { Concurrency = 3, DrainTimeout = TimeSpan.FromSeconds(10) }, LoopAsync, stop.Token);
        await queue.EnqueueAsync("short");
        await queue.EnqueueAsync("endless");
        await PassAsync(1);
        var stoppedAt = _world.Time.GetUtcNow();
        stop.Cancel();
        await queue.EnqueueAsync("late");
        await worker;

        Assert.InRange((_world.Time.GetUtcNow() - stoppedAt).TotalSeconds, 10, 12);
        Assert.Equal(2, _seen.Count);
        Assert.Equal([("endless", 0), ("late", 0)], queue.GetJobs(JobState.Waiting).Jobs.Select(job => (queue.GetValue(job), job.Attempts)));

        async Task LoopAsync(Job<string> job, CancellationToken token)
        {
            for (var i = 0; !token.IsCancellationRequested && (i < 5 || job.Value == "endless"); i++)
                await PassAsync(1);
        }
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_timeout_fails_the_attempt_even_if_the_handler_hangs(bool hangs) => _world.Run(async () =>
    {
        var (queue, release) = ((await OpenAsync(1))[0], new Waiting.Completion(_nodes[0].Groups.Context.Scheduler));
        _ = ProcessAsync(queue, new() { Concurrency = 2, MaxAttempts = 2, Timeout = TimeSpan.FromSeconds(3) }, (_, token) => release.WaitAsync(hangs ? default : token).AsTask());
        await queue.EnqueueAsync("slow");
        await PassAsync(20);

        Assert.Equal([1, 2], _seen.Select(static job => job.Attempt));
        Assert.StartsWith("System.TimeoutException", Assert.Single(queue.GetDeadLetters()).Error, StringComparison.Ordinal);
        Assert.Equal(hangs, Findings.Contains("handler-hung"));
        Assert.False(hangs && await _seen[0].CompleteAsync());
        release.TrySetResult();
        await queue.EnqueueAsync("next");
        await PassAsync(1);
        Assert.Equal(1, queue.GetStatistics().ConsumerGroups[0].Completed);
        Assert.DoesNotContain("handler-hung", Findings);
    });

    [Fact]
    public void Backpressure_uses_up_no_attempt() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        var small = _nodes[0].Jobs.WorkQueue<string>("small", new() { MaxBytes = 1024, WriteTimeout = TimeSpan.FromSeconds(1) });
        _ = ProcessAsync(queue, new() { MaxAttempts = 1 }, (_, token) => small.EnqueueAsync(new string('x', 600), null, token).AsTask());
        for (var i = 0; i < 5; i++)
            await queue.EnqueueAsync("job");
        await PassAsync(30);
        Assert.InRange(_seen.Count, 10, 40);

        _ = small.ProcessAsync(static (_, _) => Task.CompletedTask);
        await PassAsync(10);
        Assert.True(queue.GetStatistics().ConsumerGroups is [{ Completed: 5, DeadLetters: 0 }]);
    });

    [Fact]
    public void A_worker_and_a_schedule_wait_for_a_table_that_a_rolling_update_adds() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        await queues[0].EnqueueAsync("job");
        _ = _nodes[0].Collections.Table<string, int>("customers");
        _ = ProcessAsync(queues[0]);
        queues[0].DeclareSchedules("shop", (ScheduleDeclaration.Create("yearly", "0 0 1 7 *"), static _ => ""));
        await PassAsync(30);
        Assert.True(_nodes[0].CheckReadiness().IsReady);
        Assert.Equal((0, 0), (_seen.Count, queues[1].GetSchedules().Count));

        _nodes.ForEach(static node => node.Collections.Table<string, int>("customers"));
        await PassAsync(15);
        Assert.Equal((1, 1), (_seen.Count, queues[1].GetSchedules().Count));
    });

    [Theory, InlineData(false, false), InlineData(false, true), InlineData(true, true)]
    public void A_job_without_a_handler_is_skipped_only_if_it_was_meant_for_another_group(bool wasSubscribed, bool hasOtherSubscriber) => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1, new() { ConsumerGroups = hasOtherSubscriber ? ["default", "audit"] : [] }))[0];
        await queue.EnqueueAsync("reminder", new() { Delay = TimeSpan.FromSeconds(630) });
        using var stop = new CancellationTokenSource();
        var earlierRelease = ProcessAsync(queue, new() { Types = [wasSubscribed ? nameof(String) : "other"] }, stop: stop.Token);
        await PassAsync(10);
        stop.Cancel();
        await earlierRelease;

        _ = queue.RunWorkerAsync(static _ => null, new() { Types = ["other"] }, CancellationToken.None);
        await PassAsync(640);

        var group = queue.GetStatistics().ConsumerGroups[0];
        Assert.Equal(!wasSubscribed && hasOtherSubscriber, group.Completed == 1);
        Assert.Equal(!hasOtherSubscriber, group.DeadLetters == 1);
        Assert.Equal(wasSubscribed, group.Delayed + group.Waiting + group.Running == 1);
    });

    [Theory, InlineData(0), InlineData(1)]
    public void A_second_application_in_the_default_group_takes_no_job_and_is_unready(int secondsBetweenStarts) => _world.Run(async () =>
    {
        var (queues, applications) = (await OpenAsync(3), (string[])["Billing", "Shipping", "Billing"]);
        List<string> runBy = [];
        await Task.WhenAll(Enumerable.Range(0, 30).Select(_ => queues[0].EnqueueAsync("backlog").AsTask()));
        using var stop = new CancellationTokenSource();
        foreach (var (queue, application) in queues.Zip(applications))
        {
            queue.Driver.AnnounceApplication(application);
            _ = ProcessAsync(queue, new() { Concurrency = 2 }, (_, _) => RunAsync(application), stop.Token);
            await PassAsync(secondsBetweenStarts);
        }

        await PassAsync(20);
        var winner = Assert.Single(runBy.Distinct(StringComparer.Ordinal));
        Assert.Equal(30, runBy.Count);
        Assert.Equal(applications.Select(name => name == winner), _nodes.Select(static node => node.CheckReadiness().IsReady));
        var refused = _nodes[Array.FindIndex(applications, name => name != winner)];
        Assert.Matches($"{winner} has workers.*IsSharedByApplications", Assert.Single(refused.CheckReadiness().Reasons));

        Task RunAsync(string application)
        {
            runBy.Add(application);
            return PassAsync(1);
        }
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_refused_application_replaces_a_crashed_predecessor_but_not_an_application_that_restarts(bool hasCrashed) => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        using var stop = new CancellationTokenSource();
        queues[2].Driver.AnnounceApplication("Old");
        _ = ProcessAsync(queues[2], stop: stop.Token);
        await PassAsync(1);
        if (hasCrashed)
            _world.Crash(_nodes[2]);
        queues[0].Driver.AnnounceApplication("New");
        _ = ProcessAsync(queues[0]);
        await PassAsync(5);
        stop.Cancel();
        await PassAsync(30);
        await queues[1].EnqueueAsync("job");
        await PassAsync(1);

        Assert.Equal((hasCrashed, hasCrashed), (_seen.Count == 1, _nodes[0].CheckReadiness().IsReady));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_handler_that_a_full_queue_refuses_enqueues_each_job_once(bool feedsOwnQueue) => _world.Run(async () =>
    {
        var options = new WorkQueueOptions { MaxBytes = 4096, WriteTimeout = TimeSpan.FromSeconds(1) };
        var queues = await OpenAsync(3, options);
        var targets = feedsOwnQueue ? queues : _nodes.ConvertAll(node => node.Jobs.WorkQueue<string>("mails", options));
        await PassAsync(10);

        // Equal jobs are intended, and the handler's list changes between its runs.
        List<string> recipients = [.. Enumerable.Range(0, 100).Select(static i => $"{i / 2}")];
        var runningCount = 0;
        foreach (var (queue, target) in queues.Zip(targets).Take(feedsOwnQueue ? 1 : 3))
            _ = ProcessAsync(queue, handler: (job, token) => job.Value == "newsletter" ? FanOutAsync(target, token) : Task.FromResult(0));
        await queues[0].EnqueueAsync("newsletter");
        await PassAsync(feedsOwnQueue ? 3 : 30);
        recipients.Insert(0, "newcomer");
        await PassAsync(10);
        if (!feedsOwnQueue)
            _ = ProcessAsync(targets[1]);
        await PassAsync(60);

        Assert.InRange(_seen.Count(static job => job.Value == "newsletter"), 2, 10);
        Assert.Equal(recipients.Order(StringComparer.Ordinal), _seen.Select(static job => job.Value).Where(static value => value != "newsletter").Order(StringComparer.Ordinal));
        Assert.Equal(0, queues[0].GetStatistics().Bytes);

        async Task FanOutAsync(WorkQueue<string> target, CancellationToken token)
        {
            Assert.Equal(1, ++runningCount);
            try
            {
                foreach (var recipient in recipients.ToList())
                    Assert.True(await target.EnqueueAsync(recipient, null, token));
            }
            finally
            {
                runningCount--;
            }
        }
    });

    [Fact]
    public void A_stopping_worker_lets_a_postponed_handler_finish_without_repeating_its_jobs() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        var small = _nodes[0].Jobs.WorkQueue<string>("small", new() { MaxBytes = 1024, WriteTimeout = TimeSpan.FromSeconds(1) });
        string[] values = [.. Enumerable.Range(0, 20).Select(static i => $"{i}")];
        using var stop = new CancellationTokenSource();
        var worker = ProcessAsync(queue, new() { DrainTimeout = TimeSpan.FromSeconds(10) }, FanOutAsync, stop.Token);
        await small.When.Online();
        await queue.EnqueueAsync("job");
        await PassAsync(2);

        stop.Cancel();
        _ = ProcessAsync(small);
        await worker;
        _ = ProcessAsync(queue, handler: FanOutAsync);
        await PassAsync(30);

        Assert.Equal(2, _seen.Count(static job => job.Value == "job"));
        Assert.Equal(values, _seen.Select(static job => job.Value).Where(static value => value != "job"));

        async Task FanOutAsync(Job<string> job, CancellationToken token)
        {
            foreach (var value in values)
                await small.EnqueueAsync(value, null, token);
        }
    });

    [Fact]
    public void A_stopping_worker_returns_a_job_that_it_has_postponed_locally() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        var small = _nodes[0].Jobs.WorkQueue<string>("small", new() { MaxBytes = 1024, WriteTimeout = TimeSpan.FromSeconds(1) });
        using var stop = new CancellationTokenSource();
        var worker = ProcessAsync(
            queue, handler: (_, token) => Task.WhenAll(Enumerable.Range(0, 20).Select(i => small.EnqueueAsync($"{i}", null, token).AsTask())), stop: stop.Token);
        await small.When.Online();
        await queue.EnqueueAsync("job");
        await PassAsync(4);
        Assert.True(queue.GetStatistics().ConsumerGroups is [{ Running: 1 }]);

        stop.Cancel();
        await worker;

        Assert.True(queue.GetJobs(JobState.Waiting).Jobs is [{ Attempts: 0 }]);
    });

    [Fact]
    public void A_stored_schedule_outlives_its_creator_and_can_be_paused_triggered_and_removed() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        var (creator, queue) = (queues.FindIndex(static one => one.When.IsLeader().IsMet), queues.First(static one => !one.When.IsLeader().IsMet));
        _ = ProcessAsync(queue);
        Assert.False(await queue.PauseScheduleAsync("tenant/7"));
        await queues[creator].SetScheduleAsync("tenant/7", "*/20 * * * * *", "mail", options: new() { Headers = new Dictionary<string, string> { ["tenant"] = "7" } });
        _world.Crash(_nodes[creator]);
        await PassAsync(40);
        Assert.Equal([("mail", "7"), ("mail", "7")], _seen.Select(static job => (job.Value, job.Headers["tenant"])));

        Assert.True(await queue.PauseScheduleAsync("tenant/7"));
        await queue.SetScheduleAsync("tenant/7", "*/10 * * * * *", "changed");
        Assert.True(await queue.TriggerScheduleAsync("tenant/7"));
        await PassAsync(40);
        Assert.True(queue.GetSchedules() is [{ IsPaused: true, IsDeclared: false, NextRun: null, LastRun: not null }]);
        Assert.True(await queue.ResumeScheduleAsync("tenant/7"));
        await PassAsync(20);
        Assert.True(await queue.RemoveScheduleAsync("tenant/7"));
        await PassAsync(20);
        Assert.Equal(["changed", "changed", "changed"], _seen.Skip(2).Select(static job => job.Value));
        Assert.Equal(0, queue.GetStatistics().Bytes);
    });

    [Fact]
    public void A_declared_schedule_is_controlled_from_any_node_and_reported_when_its_service_is_gone() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        _ = ProcessAsync(queues[0]);
        queues[1].DeclareSchedules("shop", (ScheduleDeclaration.Create("tick", "*/20 * * * * *"), static _ => "tick"));
        await PassAsync(20);
        await Assert.ThrowsAsync<InvalidOperationException>(() => queues[0].RemoveScheduleAsync("tick").AsTask());
        await Assert.ThrowsAsync<InvalidOperationException>(() => queues[1].SetScheduleAsync("tick", "* * * * *", "").AsTask());
        Assert.True(await queues[0].TriggerScheduleAsync("tick"));
        await PassAsync(20);
        Assert.Equal(3, _seen.Count);

        await _nodes[1].DisposeAsync();
        await PassAsync(330);
        Assert.Contains("schedule-overdue", Findings);
        Assert.True(await queues[0].RemoveScheduleAsync("tick"));
        await PassAsync(2);
        Assert.DoesNotContain("schedule-overdue", Findings);
    });

    [Theory, InlineData(OverlappingRuns.Wait, 1, 2), InlineData(OverlappingRuns.Skip, 1, 0), InlineData(OverlappingRuns.Allow, 3, 0)]
    public void The_overlap_policy_applies_while_a_run_continues(OverlappingRuns policy, int running, int waiting) => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        _ = ProcessAsync(queue, new() { Concurrency = 8 }, static (_, token) => new TaskCompletionSource().Task.WaitAsync(token));
        await queue.SetScheduleAsync("slow", "*/10 * * * * *", "", options: new() { Overlap = policy });
        await PassAsync(30);

        Assert.Equal((running, waiting), (_seen.Count, queue.GetJobs(JobState.Waiting).Jobs.Count));
    });

    private Task ProcessAsync(WorkQueue<string> queue, WorkerOptions? options = null, Func<Job<string>, CancellationToken, Task>? handler = null, CancellationToken stop = default)
    {
        return queue.ProcessAsync(RunAsync, options, stop);

        Task RunAsync(Job<string> job, CancellationToken token)
        {
            _seen.Add(job);
            return handler?.Invoke(job, token) ?? Task.CompletedTask;
        }
    }

    private Task PassAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    /// <summary>Opens the queue on each replica, and returns about 3 s after a multiple of 20 s, between the occurrences of the schedules.</summary>
    private async Task<List<WorkQueue<string>>> OpenAsync(int replicas, WorkQueueOptions? options = null)
    {
        for (var i = 0; i < replicas; i++)
            _nodes.Add(await _world.StartAsync("jobs", new() { Replicas = replicas }));
        var queues = _nodes.ConvertAll(node => node.Jobs.WorkQueue<string>("jobs", options));
        foreach (var queue in queues)
            await queue.When.Online();
        await PassAsync(23 - (_world.Time.GetUtcNow().Second % 20));
        return queues;
    }
}
