using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Monitoring.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Jobs;

/// <summary>The public API on complete nodes in virtual time. The worlds <c>jobs</c> and <c>jobs/nodes</c> add random faults.</summary>
public sealed partial class WorkQueueTests : IDisposable
{
    private readonly SimulatedWorld _world = new(seed: 52);
    private readonly List<Network> _nodes = [];

    private DateTimeOffset Now => _world.Time.GetUtcNow();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Workers_compete_and_a_group_that_was_away_keeps_its_backlog() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3, new() { ConsumerGroups = ["away"] });
        var seen = queues.ConvertAll(queue => Collect(queue));
        await PassAsync(1);
        for (var i = 0; i < 30; i++)
            await queues[0].EnqueueAsync($"{i}");
        var late = Collect(queues[1], new() { ConsumerGroup = "away" });
        await PassAsync(1);

        Assert.Equal(Enumerable.Range(0, 30).Select(static i => $"{i}"), late.Select(static job => job.Value));
        Assert.Equal(late.Select(static job => job.Number), seen.SelectMany(static jobs => jobs).Select(static job => job.Number).Order());
        Assert.All(seen, static jobs => Assert.InRange(jobs.Count, 5, 15));
        Assert.Equal(0, queues[2].GetStatistics().Bytes);
    });

    [Fact]
    public void A_failing_job_backs_off_blocks_only_its_key_and_can_be_requeued() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        await queue.EnqueueAsync("bad", new() { Key = "a" });
        await queue.EnqueueAsync("next", new() { Key = "a" });
        await queue.EnqueueAsync("other", new() { Key = "b" });
        var seen = Collect(queue, new() { MaxAttempts = 3 }, static (job, _) => job.Value == "bad" ? throw new IOException("broken \ud800") : Task.CompletedTask);
        await PassAsync(2.3);
        Assert.Equal(["bad", "other", "bad"], seen.Select(static job => job.Value));
        await PassAsync(1);

        Assert.Equal(["bad", "next"], seen.Skip(3).Select(static job => job.Value));
        var letter = Assert.Single(queue.GetDeadLetters());
        Assert.Equal(("bad", 3), (letter.GetValue(), letter.Attempts));
        Assert.StartsWith("System.IO.IOException: broken", letter.Error, StringComparison.Ordinal);
        Assert.True(await queue.RequeueAsync(letter));
        Assert.False(await queue.RemoveAsync(letter));
        await PassAsync(0.1);
        Assert.True(seen[^1] is { Value: "bad", Attempt: 1 });
    });

    [Fact]
    public void An_id_is_remembered_while_its_job_waits_and_for_the_window_afterwards() => _world.Run(async () =>
    {
        var (queue, job) = ((await OpenAsync(1, new() { DeduplicationWindow = TimeSpan.FromSeconds(5) }))[0], new JobOptions { Id = "once" });
        Assert.True(await queue.EnqueueAsync("", job));
        await PassAsync(10);
        Assert.False(await queue.EnqueueAsync("", job));
        Collect(queue);
        await PassAsync(4);
        Assert.False(await queue.EnqueueAsync("", job));
        await PassAsync(2);
        Assert.True(await queue.EnqueueAsync("", job));
    });

    [Fact]
    public void A_full_queue_waits_then_fails_and_continues_when_there_is_room() => _world.Run(async () =>
    {
        var (queue, large) = ((await OpenAsync(3, new() { MaxBytes = 1024 }))[0], new string('x', 600));
        await queue.EnqueueAsync(large);
        var startedAt = Now;
        await Assert.ThrowsAsync<WorkQueueFullException>(() => queue.EnqueueAsync(large).AsTask());
        Assert.InRange((Now - startedAt).TotalSeconds, 15, 16);
        await Assert.ThrowsAsync<DatumTooLargeException>(() => queue.EnqueueAsync(new string('x', 1 << 20)).AsTask());

        var waiting = queue.EnqueueAsync(large);
        await PassAsync(3);
        var seen = Collect(queue);
        Assert.True(await waiting);
        await PassAsync(1);
        Assert.Equal(2, seen.Count);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_long_job_is_held_until_its_process_crashes_and_runs_again_within_13_seconds(bool isOnLeader) => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        var victim = queues.FindIndex(queue => queue.When.IsLeader().IsMet == isOnLeader);
        var first = Collect(queues[victim], handler: EndlessAsync);
        await queues[0].EnqueueAsync("long");
        await PassAsync(1);
        var second = Collect(queues[(victim + 1) % 3]);
        await PassAsync(30);
        Assert.Empty(second);

        _world.Crash(_nodes[victim]);
        await queues[victim].DisposeAsync();
        await PassAsync(13);

        Assert.Equal(2, Assert.Single(second).Attempt);
        Assert.True(second[0].FencingToken > Assert.Single(first).FencingToken);
    });

    [Fact]
    public void An_outage_fails_calls_and_cancels_jobs_without_counting_an_attempt() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        var seen = Collect(queues[0], handler: EndlessAsync);
        await queues[0].EnqueueAsync("long");
        await PassAsync(1);
        _nodes.ForEach(node => _world.Isolate(node));
        await PassAsync(2);

        Assert.Equal(OfflineOutcome.NotSubmitted, (await Assert.ThrowsAnyAsync<GroupOfflineException>(() => queues[0].EnqueueAsync("no").AsTask())).Outcome);
        _world.Heal();
        await PassAsync(30);
        Assert.Equal([("long", 1), ("long", 1)], seen.Select(static job => (job.Value, job.Attempt)));
    });

    [Fact]
    public void A_job_that_a_release_cannot_read_waits_for_a_release_that_can() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        var old = (await _world.StartAsync("jobs", new() { Replicas = 1 })).Jobs.WorkQueue<Unreadable>("jobs", new() { Role = GroupRole.Learner });
        _ = old.ProcessAsync(static (_, _) => Task.CompletedTask, new() { MaxAttempts = 1 });
        await queue.EnqueueAsync("text");
        await PassAsync(10);
        Assert.True(queue.GetStatistics().ConsumerGroups is [{ FailedPerSecond: > 0, DeadLetters: 0 }]);

        var seen = Collect(queue);
        await PassAsync(20);
        Assert.Equal(1, Assert.Single(seen).Attempt);
    });

    [Fact]
    public void Another_format_is_refused_instead_of_starting_a_second_queue() => _world.Run(async () =>
    {
        await (await OpenAsync(1))[0].EnqueueAsync("job");
        var node = await _world.StartAsync("jobs", new() { Replicas = 1 });
        var other = node.Jobs.WorkQueue<string>("jobs", new() { Format = DatumFormat.Postcard });

        await Assert.ThrowsAnyAsync<GroupOfflineException>(() => other.EnqueueAsync("lost").AsTask());
        Assert.False(node.CheckReadiness().IsReady);
        Assert.Throws<MosaikConfigurationException>(() => node.Jobs.WorkQueue<Guid>("jobs"));
    });

    [Fact]
    public void A_recurring_job_runs_once_per_occurrence_and_once_after_an_outage() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        var seen = Collect(queues[0]);
        var start = ((Now.ToUnixTimeSeconds() / 5) + 1) * 5;
        await _world.DelayAsync(DateTimeOffset.FromUnixTimeSeconds(start + 1) - Now);
        foreach (var cron in (string[])["*/5 * * * * *", "*/5 * * * * *", "0/5 * * * * *"])
        {
            queues.ForEach(queue => queue.DeclareSchedules("shop", (ScheduleDeclaration.Create("tick", cron), Offset)));
            await PassAsync(10);
            queues.ForEach(static queue => queue.DeclareSchedules(application: null));
            await PassAsync(10);
        }

        Assert.Equal(["5", "10", "15", "25", "30", "35", "45", "50"], seen.Select(static job => job.Value));

        string Offset(DateTimeOffset at) => $"{at.ToUnixTimeSeconds() - start}";
    });

    [Fact]
    public void The_status_reports_a_group_without_workers_and_a_growing_backlog() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1, new() { ConsumerGroups = ["away"] }))[0];
        Collect(queue, handler: EndlessAsync);
        for (var i = 0; i < 8; i++, await PassAsync(10))
            await queue.EnqueueAsync("job");

        await using var watcher = (await _world.StartAsync("jobs")).Monitor.CreateWatcher(new WatchSettings());
        await PassAsync(5);

        Assert.Equal(
            ["The consumer group 'away' of the work queue 'jobs' has no worker.", "The consumer group 'default' of the work queue 'jobs' has a growing backlog."],
            watcher.Overview.Health.Problems.Select(static problem => problem.Summary).Order(StringComparer.Ordinal));
        await Assert.ThrowsAsync<InvalidOperationException>(() => queue.RemoveConsumerGroupAsync("default").AsTask());
        var bytes = queue.GetStatistics().Bytes;
        Assert.True(await queue.RemoveConsumerGroupAsync("away"));
        Assert.Equal(bytes / 2, queue.GetStatistics().Bytes);
    });

    private static List<Job<string>> Collect(WorkQueue<string> queue, WorkerOptions? options = null, Func<Job<string>, CancellationToken, Task>? handler = null)
    {
        List<Job<string>> seen = [];
        _ = queue.ProcessAsync(
            (job, stop) =>
            {
                seen.Add(job);
                return handler?.Invoke(job, stop) ?? Task.CompletedTask;
            },
            options);
        return seen;
    }

    private static Task EndlessAsync(Job<string> job, CancellationToken stop) => new TaskCompletionSource().Task.WaitAsync(stop);

    private Task PassAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task<List<WorkQueue<string>>> OpenAsync(int replicas, WorkQueueOptions? options = null, bool startsAtLevelOne = false)
    {
        for (var i = 0; i < replicas; i++)
            _nodes.Add(await _world.StartAsync("jobs", new() { Replicas = replicas, Policy = new() { SkipsBaselineLevels = startsAtLevelOne } }));
        var queues = _nodes.ConvertAll(node => node.Jobs.WorkQueue<string>("jobs", options));
        foreach (var queue in queues)
            await queue.When.Online();
        return queues;
    }

    // A converter hides the type from the comparison of the releases.
    [JsonConverter(typeof(UnreadableConverter))]
    private sealed record Unreadable;

    private sealed class UnreadableConverter : JsonConverter<Unreadable>
    {
        public override Unreadable Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => throw new JsonException();

        public override void Write(Utf8JsonWriter writer, Unreadable value, JsonSerializerOptions options) => writer.WriteNumberValue(0);
    }
}
