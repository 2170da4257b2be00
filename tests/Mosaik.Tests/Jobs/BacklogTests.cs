using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Testing;

namespace Mosaik.Tests.Jobs;

/// <summary>Job control and progress while jobs wait in an outbox or fill a quota, on three nodes in virtual time.</summary>
public sealed class BacklogTests : IDisposable
{
    private static readonly string Filler = new('.', 1000);

    private readonly SimulatedWorld _world = new();
    private readonly List<string> _handled = [];
    private Network[] _nodes = [];
    private Table<int, string>[] _tables = [];
    private WorkQueue<string>[] _queues = [];

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(0, 0), InlineData(200, 10)]
    public void A_job_that_is_canceled_after_its_commit_never_runs(int fillerCount, int pause) => Run(100_000, async () =>
    {
        await CommitAsync(fillerCount, Filler);
        await Task.WhenAll(Enumerable.Range(0, 20).Select(async i =>
        {
            var (queue, other) = (_queues[i % 3], _queues[(i + 1) % 3]);
            await _tables[i % 3].TransactAsync(t => t.Enqueue(queue, "expire", new() { Id = $"{i}", Delay = TimeSpan.FromSeconds(30) }));
            await WaitAsync(pause);
            Assert.True(await other.CancelAsync($"{i}"));
            Assert.Equal(JobState.Canceled, (await queue.GetStatusAsync($"{i}"))?.State);
        }));
        Process(_queues[0]);
        await WaitAsync(60);
        Assert.Equal(Enumerable.Repeat(Filler, fillerCount), _handled);
    });

    [Theory]
    [InlineData(100_000), InlineData(3)]
    public void A_job_in_the_outbox_has_a_status_and_can_be_awaited(int maxSearchedRows) => Run(10_000, async () =>
    {
        foreach (var queue in _queues)
            Assert.Single(NodeOutboxes.Of(queue.Driver.Context).GetLanes(queue.Driver)).MaxSearchedRows = maxSearchedRows;
        await CommitAsync(20, Filler);
        await CommitAsync(1, "first", new() { Id = "a" });
        await CommitAsync(1, "old", new() { Id = "b" });
        await CommitAsync(1, "new", new() { Id = "b", IfExists = JobConflict.Replace, Delay = TimeSpan.FromHours(1) });
        var finished = _queues[1].WaitAsync("a").AsTask();
        var status = Assert.IsType<JobStatus>(await _queues[2].GetStatusAsync("b"));
        Assert.Equal((JobState.Delayed, 0, "new"), (status.State, status.Number, _queues[2].GetValue(status)));
        Assert.False(await _queues[2].RequeueAsync(status));
        Assert.True(await _queues[2].CancelAsync(status));
        Process(_queues[0]);
        Assert.Equal(JobState.Completed, (await finished)?.State);
        await WaitAsync(5);
        Assert.Equal(Enumerable.Repeat(Filler, 20).Append("first"), _handled);
    });

    [Fact, Slow]
    public void A_transaction_cancels_in_order_and_overtakes_a_backlog() => Run(10_000, async () =>
    {
        var queue = _queues[0];
        await queue.EnqueueAsync("queued", new() { Id = "a" });
        await CommitAsync(300, "");
        await CommitAsync(1, "old", new() { Id = "b" });
        await _tables[0].TransactAsync(t =>
        {
            t.Cancel(queue, "a");
            t.Cancel(queue, "b");
            t.Cancel(queue, "unknown");
            t.Enqueue(queue, "new", new() { Id = "b" });
        });
        await WaitAsync(2);
        Process(queue);
        await WaitAsync(30);
        Assert.Equal(Enumerable.Repeat("", 300).Append("new"), _handled);
        Assert.Null(await queue.GetStatusAsync("unknown"));
    });

    [Fact]
    public void A_blocked_forwarder_writes_nothing_until_ids_expire() => Run(2000, async () =>
    {
        for (var i = 0; i < 8; i++)
            Assert.True(await _queues[0].EnqueueAsync("", new() { Id = $"{i}" }) && await _queues[0].CancelAsync($"{i}"));
        await CommitAsync(1, Filler);
        await WaitAsync(5);
        var position = _queues[0].Driver.Group.LogPosition;
        await WaitAsync(30);
        Assert.Equal(position, _queues[0].Driver.Group.LogPosition);
        Assert.Empty(_queues[0].GetJobs(JobState.Waiting).Jobs);
        await WaitAsync(30);
        Assert.Single(_queues[0].GetJobs(JobState.Waiting).Jobs);
    });

    [Fact]
    public void A_full_subscriber_delays_only_its_types_and_their_keys() => Run(1 << 20, async () =>
    {
        Process(_queues[0], new() { ConsumerGroup = "slow", Types = ["slow"], MaxBytes = 5000, Concurrency = 1 });
        Process(_queues[1], new() { ConsumerGroup = "fast", Types = ["fast"], Concurrency = 1 });
        await WaitAsync(2);
        await _queues[0].PauseAsync("slow");
        await CommitAsync(300, "", new() { Type = "slow" });
        await CommitAsync(1, "", new() { Type = "slow", Key = "k" });
        await CommitAsync(1, "canceled", new() { Type = "slow", Id = new string('c', 200) });
        await CommitAsync(1, "held", new() { Type = "fast", Key = "k" });
        await CommitAsync(1, "free", new() { Type = "fast", Key = "other" });
        Assert.True(await _queues[2].CancelAsync(new string('c', 200)));
        await WaitAsync(3);
        Assert.Equal(["free"], _handled);
        await _queues[0].ResumeAsync();
        await WaitAsync(40);
        Assert.Equal((303, "freeheld"), (_handled.Count, string.Concat(_handled)));
    });

    [Fact]
    public void A_backlog_at_the_quota_drains_into_another_queue_although_a_table_holds_most_of_the_quota() => Run(2 << 20, async () =>
    {
        var (webhooks, text, count) = (Array.ConvertAll(_nodes, static node => node.Jobs.WorkQueue<string>("webhooks")), new string('.', 50_000), 0);
        for (var i = 0; i < 30; i++)
            await _tables[0].SetAsync(i, text);
        await Assert.ThrowsAsync<QuotaExceededException>(async () =>
        {
            for (; count < 100; count++)
                await _queues[count % 3].EnqueueAsync(text);
        });
        await _tables[0].TransactAsync(t => Enumerable.Range(0, 100).ToList().ForEach(_ => t.Cancel(_queues[0], new string('c', 500))));
        foreach (var (queue, next) in _queues.Zip(webhooks))
        {
            _ = queue.ProcessAsync((job, stop) => next.EnqueueAsync(job.Value, null, stop).AsTask());
            Process(next);
        }

        await WaitAsync(60);
        Assert.Equal(count, _handled.Count);
        await _tables[0].SetAsync(-1, text);
    });

    [Theory, Slow]
    [InlineData(false), InlineData(true)]
    public void A_handler_that_fans_out_at_the_quota_enqueues_each_job_once_and_in_order(bool isConcurrent) => Run(2 << 20, async () =>
    {
        var mails = Array.ConvertAll(_nodes, static node => node.Jobs.WorkQueue<string>("mails"));
        await _queues[0].EnqueueAsync("newsletter");
        await Assert.ThrowsAsync<QuotaExceededException>(async () =>
        {
            for (var i = 0; i < 100; i++)
                await _tables[0].SetAsync(i, new string('.', 50_000));
        });
        _ = mails[1].ProcessAsync((job, _) =>
        {
            _handled.Add(job.Value.Trim());
            return WaitAsync(1);
        }, new() { Concurrency = 1 });
        _ = _queues[0].ProcessAsync(async (_, stop) =>
        {
            foreach (var chunk in Enumerable.Range(0, 60).Chunk(isConcurrent ? 60 : 1))
                await Task.WhenAll(chunk.Select(i => mails[0].EnqueueAsync($"{i}".PadRight(i % 4 == 0 ? 10 : 16_000), null, stop).AsTask()));
        });
        await WaitAsync(90);
        Assert.Equal(Enumerable.Range(0, 60).Select(static i => $"{i}"), _handled);
    });

    [Theory]
    [InlineData(2), InlineData(3600)]
    public void A_handler_that_waits_for_the_quota_in_vain_is_postponed_without_using_an_attempt(int timeoutSeconds) => Run(2 << 20, async () =>
    {
        var (mails, starts) = (Array.ConvertAll(_nodes, static node => node.Jobs.WorkQueue<string>("mails")), 0);
        await _queues[0].EnqueueAsync("");
        await mails[0].EnqueueAsync(new string('.', 600_000));
        for (var i = 0; i < 24; i++)
            await _tables[0].SetAsync(i, new string('.', 50_000));
        _ = _queues[0].ProcessAsync((_, stop) =>
        {
            starts++;
            return mails[0].EnqueueAsync(new string('.', 600_000), null, stop).AsTask();
        }, new() { MaxAttempts = 1, Timeout = TimeSpan.FromSeconds(timeoutSeconds) });
        await WaitAsync(30);
        Assert.True(starts > 1);
        Process(mails[0]);
        await WaitAsync(15);
        Assert.Equal(2, _handled.Count);
    });

    [Fact]
    public void A_lagging_replica_cancels_the_first_job_of_an_outbox() => Run(10_000, async () =>
    {
        var lagging = Enumerable.Range(0, 3).First(i => !_tables[i].SharedInstance.Group.IsLeader && !_queues[i].Driver.Group.IsLeader);
        var writer = (lagging + 1) % 3;
        _world.Isolate(_nodes[lagging]);
        await _tables[writer].TransactAsync(t => Enumerable.Range(0, 20).ToList().ForEach(i => t.Enqueue(_queues[writer], Filler, new() { Id = $"{i}" })));
        _world.Heal();
        Assert.True(await _queues[lagging].CancelAsync("19"));
    });

    [Fact]
    public void A_replica_whose_table_is_still_loading_cancels_a_job_in_its_outbox() => Run(10_000, async () =>
    {
        await CommitAsync(20, Filler);
        await CommitAsync(1, Filler, new() { Id = "a" });
        var node = await _world.StartAsync("shop", new() { Replicas = 3 });
        var queue = node.Jobs.WorkQueue<string>("work", _queues[0].Driver.Options);
        await queue.When.Online();
        await using var table = node.Collections.Table<int, string>("orders");
        Assert.True(await queue.CancelAsync("a"));
    });

    [Theory]
    [InlineData(0, 0), InlineData(1, 1), InlineData(2, 2), InlineData(0, 3), InlineData(1, 4), InlineData(2, 5)]
    public void A_crash_while_jobs_overtake_a_full_subscriber_loses_and_repeats_nothing(int victim, int batchesBeforeCrash) => Run(1 << 20, async () =>
    {
        var (table, queue) = (_tables[(victim + 1) % 3], _queues[(victim + 1) % 3]);
        Process(queue, new() { ConsumerGroup = "slow", Types = ["slow"], MaxBytes = 20_000 });
        Process(queue, new() { ConsumerGroup = "fast", Types = ["fast"] });
        await WaitAsync(2);
        await queue.PauseAsync();
        string[] ids = [.. Enumerable.Range(100, 60).Select(static i => $"{i}")];
        await _tables[victim].TransactAsync(t =>
        {
            foreach (var (i, id) in ids.Index()) // only the canceled jobs have ids, because deduplication would hide a repeat
                t.Enqueue(_queues[victim], id + Filler, new() { Id = i < 50 ? null : id, Type = i % 3 == 0 ? "fast" : "slow" });
            Array.ForEach(ids[55..], id => t.Cancel(_queues[victim], id));
        });
        var cancellations = Task.WhenAll(ids[50..55].Select(id => queue.CancelAsync(id).AsTask()));
        for (HashSet<ulong?> tokens = [null]; tokens.Count <= batchesBeforeCrash; await WaitAsync(0.001))
            tokens.Add(queue.Driver.Read(static replica => replica.Receipts.ToArray().FirstOrDefault()?.Token));
        _world.Crash(_nodes[victim]);
        Assert.DoesNotContain(false, await cancellations);
        await WaitAsync(15);
        await queue.ResumeAsync();
        await WaitAsync(10);
        Assert.Equal(ids[..50], _handled.Select(static value => value[..3]).Order(StringComparer.Ordinal));
        Assert.False(table.SharedInstance.CustomStateMachine?.HasOutboxJobs);
    });

    [Fact]
    public void A_cancellation_keeps_its_encoding_and_is_valid_only_at_level_three()
    {
        var row = PreparedJob.CreateCancellation("a").Encode();
        Assert.Equal("050161000000010000", Convert.ToHexString(row));
        var forward = new JobControl(ControlVerb.Forward) { Batch = new OutboxBatch(1, 0, 1, [new(1, row, 0)]) };
        var command = new JobCommand(new QueueReplicaCore().Sessions.CreateCommandNumber(1, 1), new("", 0, 1, []), new(1, 0, []), [], [], [], []);
        var writer = new System.Buffers.ArrayBufferWriter<byte>();
        JobCommandCodec.Instance.Encode(command with { Extension = new(JobOrigin.Publisher, [], [forward], null) }, writer);
        Assert.Equal((0x81, true), (writer.WrittenSpan[0], JobCommandCodec.Instance.TryDecode(writer.WrittenSpan, out _)));
        Assert.False(JobCommandCodec.Instance.TryDecode([0x80, .. writer.WrittenSpan[1..]], out _));
    }

    private void Run(int maxBytes, Func<Task> test) => _world.Run(async () =>
    {
        var options = new WorkQueueOptions { MaxBytes = maxBytes, DeduplicationWindow = TimeSpan.FromMinutes(1) };
        _nodes = await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => _world.StartAsync("shop", new() { Replicas = 3, MemoryQuota = "2MiB" })));
        _tables = Array.ConvertAll(_nodes, static node => node.Collections.Table<int, string>("orders"));
        _queues = Array.ConvertAll(_nodes, node => node.Jobs.WorkQueue<string>("work", options));
        await WaitAsync(20);
        await test();
    }, TimeSpan.FromMinutes(5));

    private async Task CommitAsync(int count, string value, JobOptions? options = null) =>
        await _tables[0].TransactAsync(t => Enumerable.Range(0, count).ToList().ForEach(_ => t.Enqueue(_queues[0], value, options)));

    private void Process(WorkQueue<string> queue, WorkerOptions? options = null) => _ = queue.ProcessAsync((job, _) =>
    {
        _handled.Add(job.Value);
        return Task.CompletedTask;
    }, options ?? new() { Concurrency = 1 });

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));
}
