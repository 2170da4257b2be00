using Mosaik.Groups;
using Mosaik.Jobs;

namespace Mosaik.Tests.Jobs;

// How bytes, slots and leases are counted. Apart from the retention time, these rules must hold at feature level 1 too.
public sealed partial class WorkQueueTests
{
    [Theory, InlineData(1), InlineData(3)]
    public void A_full_queue_drains_although_its_handlers_enqueue_behind_a_waiting_publisher(int level) => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1, new() { MaxBytes = 4096 }, startsAtLevelOne: level == 1))[0];
        var published = Task.WhenAll(Enumerable.Range(0, 100).Select(_ => queue.EnqueueAsync("order").AsTask()));
        await PassAsync(1);
        var seen = Collect(queue, new() { Concurrency = 32 }, (job, stop) => job.Value == "order" ? queue.EnqueueAsync("email", null, stop).AsTask() : Task.CompletedTask);
        await published;
        await PassAsync(1);

        Assert.Equal(200, seen.Count);
        AssertLevel(level, queue);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Errors_take_at_most_a_quarter_of_the_queue_and_dead_letters_can_expire(bool expires) => _world.Run(async () =>
    {
        var queues = await OpenAsync(3, new() { MaxBytes = 128 * 1024 }, startsAtLevelOne: true);
        await Task.WhenAll(Enumerable.Range(0, 300).Select(_ => queues[0].EnqueueAsync("job").AsTask()));
        var bytes = queues[0].GetStatistics().Bytes;
        var options = new WorkerOptions { Concurrency = 32, DeadLetterRetention = expires ? TimeSpan.FromSeconds(20) : null };
        queues.ForEach(queue => Collect(queue, options, static (job, _) => job.FailAsync(new string('e', 1000)).AsTask()));
        await PassAsync(19);

        Assert.InRange(queues[0].GetStatistics().Bytes - bytes, 16 * 1024, 32 * 1024);
        Assert.Contains(queues[0].GetDeadLetters(), static letter => letter.Error.Length == 1000);
        await PassAsync(3);
        Assert.Equal(expires ? 0 : 300, queues[0].GetDeadLetters(limit: 1000).Count);
        AssertLevel(expires ? 2 : 1, queues[0]);
    });

    [Fact]
    public void A_handler_that_continues_after_completing_does_not_hold_up_other_jobs() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        await Task.WhenAll(Enumerable.Range(0, 10).Select(i => queues[0].EnqueueAsync($"{i}", new() { Key = "key" }).AsTask()));
        Collect(queues[0], handler: static (job, stop) => Task.WhenAll(job.CompleteAsync().AsTask(), EndlessAsync(job, stop)));
        await PassAsync(1);
        var seen = Collect(queues[1]);
        await PassAsync(1);

        Assert.Equal("123456789", string.Concat(seen.Select(static job => job.Value)));
    });

    [Fact]
    public void Voters_with_long_leases_take_over_the_job_of_a_short_lease_on_time() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(3, new() { Lease = TimeSpan.FromHours(1) })).First(static voter => !voter.When.IsLeader().IsMet);
        var node = await _world.StartAsync("jobs", new() { Replicas = 3 });
        var learner = node.Jobs.WorkQueue<string>("jobs", new() { Role = GroupRole.Learner });
        var first = Collect(learner, handler: EndlessAsync);
        await learner.EnqueueAsync("job");
        await PassAsync(1);
        _world.Isolate(node);
        var second = Collect(queue);
        await PassAsync(12);

        Assert.Equal((1, 1), (first.Count, second.Count));
    });

    [Theory, InlineData(1), InlineData(3)]
    public void Idle_workers_write_once_a_minute_and_a_crashed_idle_worker_delays_no_job(int level) => _world.Run(async () =>
    {
        var queues = await OpenAsync(3, startsAtLevelOne: level == 1);
        var leader = queues.FindIndex(static queue => queue.When.IsLeader().IsMet);
        var seen = Collect(queues[(leader + 1) % 3]);
        Collect(queues[(leader + 2) % 3]);
        await PassAsync(20);
        var before = CountCommands();
        await PassAsync(120);
        Assert.Equal(4UL, CountCommands() - before);

        _world.Isolate(_nodes[(leader + 2) % 3]);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => queues[leader].EnqueueAsync("job").AsTask()));
        await PassAsync(0.2);
        Assert.Equal(4, seen.Count);
        AssertLevel(level, queues[leader]);

        ulong CountCommands() => queues[leader].Driver.Read(static table => table.Sessions.CreateCommandNumber(0, 0).After);
    });

    [Fact]
    public void One_job_wakes_few_idle_workers_and_a_backlog_wakes_all() => _world.Run(async () =>
    {
        var queues = await OpenAsync(7);
        var seen = queues.ConvertAll(static queue => Collect(
            queue, new() { Concurrency = 1 }, static (job, stop) => job.Value == "long" ? EndlessAsync(job, stop) : Task.CompletedTask));
        await PassAsync(15);
        await queues[0].EnqueueAsync("short");
        await PassAsync(0.1);
        Assert.Equal(1, seen.Sum(static jobs => jobs.Count));
        await PassAsync(1);
        Assert.InRange(queues[0].Driver.Read(static table => table.Processes.Count(static process => !process.HasNoSlotsOrJobs)), 3, 4);

        await PassAsync(15);
        await Task.WhenAll(queues.Select(_ => queues[0].EnqueueAsync("long").AsTask()));
        await PassAsync(0.3);
        Assert.Equal(8, seen.Sum(static jobs => jobs.Count));
    });

    [Fact]
    public void An_idle_worker_takes_a_job_if_the_three_that_should_wake_first_have_crashed() => _world.Run(async () =>
    {
        var queues = await OpenAsync(7);
        var seen = queues.ConvertAll(static queue => Collect(queue));
        await PassAsync(15);
        var names = queues[0].Driver.Read(static table => table.Processes.Select(static process => process.Heartbeat.Node).ToList());
        var order = names.ConvertAll(name => _nodes.FindIndex(node => name.Contains($"({node.Local.Id:S})", StringComparison.Ordinal)));
        order[..3].ForEach(index => _world.Isolate(_nodes[index]));
        await PassAsync(10);

        await queues[order[^1]].EnqueueAsync("job");
        await PassAsync(0.3);
        Assert.Equal(1, seen.Sum(static jobs => jobs.Count));
    });

    [Fact, Slow]
    public void A_trickle_of_jobs_keeps_few_workers_awake_and_long_jobs_wake_the_others() => _world.Run(async () =>
    {
        var queues = await OpenAsync(8);
        var seen = queues.ConvertAll(static queue => Collect(
            queue, new() { Concurrency = 4 }, static (job, stop) => job.Value == "long" ? EndlessAsync(job, stop) : Task.CompletedTask));
        await EnqueueAsync("short", 15);
        seen.ForEach(static jobs => jobs.Clear());
        await EnqueueAsync("short", 16);
        Assert.Equal(16, seen.Sum(static jobs => jobs.Count));
        Assert.InRange(seen.Count(static jobs => jobs.Count > 0), 3, 4);

        seen.ForEach(static jobs => jobs.Clear());
        await EnqueueAsync("long", 16);
        Assert.All(seen, static jobs => Assert.InRange(jobs.Count, 1, 3));

        async Task EnqueueAsync(string job, int count)
        {
            for (var i = 0; i < count; i++, await PassAsync(1))
                await queues[i % queues.Count].EnqueueAsync(job);
        }
    });
}
