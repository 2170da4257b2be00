using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Tables.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Jobs in table transactions, on complete nodes in virtual time.</summary>
public sealed class TableOutboxTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly List<string> _handled = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Only_committed_attempts_enqueue() => Run(async (node, orders) =>
    {
        var mails = Process(node.Jobs.WorkQueue<string>("mails"));
        await orders.SetAsync(0, 0);
        await Assert.ThrowsAsync<IOException>(async () => await orders.TransactAsync(t =>
        {
            t.Enqueue(mails, "never");
            throw new IOException();
        }));
        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => orders.TransactAsync(t =>
        {
            Assert.True(t.TryGetValue(0, out var count));
            t.Enqueue(mails, $"{count}");
            t.Set(0, count + t.Range(int.MinValue, int.MaxValue).Count);
        }).AsTask()));
        await WaitAsync(0.5);
        Assert.Equal(["0", "1", "2", "3"], _handled);
        var foreign = (await _world.StartAsync("other", new() { Replicas = 1 })).Jobs.WorkQueue<string>("mails");
        await Assert.ThrowsAsync<ArgumentException>(async () => await orders.TransactAsync(t => t.Enqueue(foreign, "")));
    });

    [Fact]
    public void A_full_queue_is_reported_and_delays_only_its_own_jobs() => Run(async (node, orders) =>
    {
        var (small, other) = (node.Jobs.WorkQueue<string>("small", new() { MaxBytes = 1024 }), Process(node.Jobs.WorkQueue<string>("other")));
        await Assert.ThrowsAsync<Mosaik.Primitives.DatumTooLargeException>(async () => await orders.TransactAsync(t => t.Enqueue(small, new string('x', 1024))));
        for (var i = 0; i < 6; i++)
            await orders.TransactAsync(t => t.Enqueue(small, $"{i}", new() { Delay = TimeSpan.FromSeconds(35) }));
        await orders.TransactAsync(t => t.Enqueue(other, "other"));
        await orders.ClearAsync();
        await WaitAsync(40);
        Assert.Contains("The queue is full", Assert.Single(GetCauses(node)), StringComparison.Ordinal);
        Process(small);
        await WaitAsync(5);
        Assert.Equal(["other", "0", "1", "2", "3", "4", "5"], _handled);
        Assert.Empty(GetCauses(node));
    });

    [Fact]
    public void An_outbox_that_has_filled_the_memory_quota_still_drains() => Run(async (node, orders) =>
    {
        var (closed, committed) = (node.Jobs.WorkQueue<string>("mails"), 0);
        await closed.DisposeAsync();
        await Assert.ThrowsAsync<QuotaExceededException>(async () =>
        {
            for (; committed < 100; committed++)
                await orders.TransactAsync(t => t.Enqueue(closed, new string('x', 300_000)));
        });
        Process(node.Jobs.WorkQueue<string>("mails"));
        await WaitAsync(60);
        Assert.Equal(Math.Max(1, committed), _handled.Count);
    });

    [Fact]
    public void A_migration_waits_until_the_jobs_of_its_source_have_reached_their_own_queue() => Run(async (node, orders) =>
    {
        var closed = node.Jobs.WorkQueue<string>("mails");
        await closed.DisposeAsync();
        await orders.SetAsync(1, 1);
        await orders.TransactAsync(t => t.Enqueue(closed, "kept"));
        var impostor = node.Jobs.WorkQueue<string>("mails", new() { Format = Mosaik.Primitives.DatumFormat.Postcard });
        var copy = node.Collections.Set<int>("copy", new() { Migration = TableMigration.From<int, int, int>("orders", static row => [row.Key]) });
        await orders.DisposeAsync();
        await WaitAsync(40);
        Assert.False(copy.When.Online().IsMet);
        Assert.Contains("has not opened the queue", Assert.Single(GetCauses(node)), StringComparison.Ordinal);
        await impostor.DisposeAsync();
        Process(node.Jobs.WorkQueue<string>("mails"));
        await copy.When.Online();
        await WaitAsync(5);
        Assert.Equal(["kept"], _handled);
    });

    [Fact]
    public void The_jobs_for_an_abandoned_queue_can_be_discarded() => Run(async (node, orders) =>
    {
        var (mails, other) = (node.Jobs.WorkQueue<string>("mails"), node.Jobs.WorkQueue<string>("other"));
        await mails.DisposeAsync();
        await other.DisposeAsync();
        await orders.TransactAsync(t => Enumerable.Range(0, 300).ToList().ForEach(_ => t.Enqueue(mails, "discarded")));
        await WaitAsync(40);
        var address = node.Local.Findings.GetFindings().Single(static finding => finding.Code == "outbox-stuck").Summary.Split(' ')[^1].TrimEnd('.');
        await orders.TransactAsync(t => t.Enqueue(other, "kept"));
        await Assert.ThrowsAsync<ArgumentException>(async () => await orders.DiscardOutboxJobsAsync("mails"));
        Assert.True(await orders.DiscardOutboxJobsAsync(address));
        Assert.False(await orders.DiscardOutboxJobsAsync(address));

        (mails, other) = (Process(node.Jobs.WorkQueue<string>("mails")), Process(node.Jobs.WorkQueue<string>("other")));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await orders.DiscardOutboxJobsAsync(address));
        await orders.TransactAsync(t => t.Enqueue(mails, "new"));
        await WaitAsync(40);
        Assert.Equal(["kept", "new"], _handled.Order(StringComparer.Ordinal));
        Assert.Empty(GetCauses(node));
    });

    [Fact]
    public void Waiting_for_an_unavailable_table_uses_up_no_attempt() => Run(async (voter, orders) =>
    {
        await orders.When.Online();
        var node = await _world.StartAsync("shop", new() { Replicas = 1 });
        var replica = node.Collections.Table<int, int>("orders", new() { Role = GroupRole.Learner, AffectsReadiness = false });
        var mails = Process(node.Jobs.WorkQueue<string>("mails"), new() { MaxAttempts = 1, Timeout = TimeSpan.FromSeconds(2), DiscardsFailedJobs = true });
        await mails.When.Online();
        await replica.TransactAsync(t => t.Enqueue(mails, "kept", new() { Delay = TimeSpan.FromSeconds(5) }));
        await WaitAsync(2);
        _world.Isolate(voter);
        await WaitAsync(15);
        Assert.Equal(1, mails.GetStatistics().ConsumerGroups.Single().Running);
        _world.Heal();
        await WaitAsync(60);
        Assert.Equal(["kept"], _handled);
    });

    [Theory]
    [InlineData(false, "handled forwarded stored late new"), InlineData(true, "handled forwarded stored new")]
    public void A_cluster_that_is_restored_from_its_backup_delivers_each_committed_job_once(bool hasTime, string expected)
    {
        var folder = Directory.CreateTempSubdirectory("mosaik-outbox-");
        try
        {
            _world.Run(() => CrashAndRestoreAsync(new Uri(folder.FullName).AbsoluteUri, hasTime), TimeSpan.FromMinutes(5));
            Assert.Equal(expected, string.Join(' ', _handled));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Fact]
    public void The_stored_formats_keep_their_meaning()
    {
        var table = new TableCore(TableLimits.Default);
        var batch = new TableCommand.BatchWithJobs(table.Sessions.CreateCommandNumber(7, 1), [new([], [TableOutbox.CreateWrite("q", 5, [42])])]);
        var ack = new TableCommand.Acknowledge(new OutboxAck("q", new(5, 0), [5], 9, FollowsCursor: true));
        Assert.Null(TableCommand.Decode(new TableCommand.Batch(batch.Number, batch.Proposals).Encode())); // a plain batch cannot carry a job
        Assert.Equal(("08070100010001030171" + "11050000000000000000000000000000002A" + "000000", "00017105000105" + "02012A"), Apply(batch));
        Assert.Equal(("090171050001050901", "000171050900"), Apply(ack));

        (string, string) Apply(TableCommand command)
        {
            table.Apply(command.Encode(), term: 1, time: 1);
            return (Convert.ToHexString(command.Encode()), Convert.ToHexString(table.Outbox.Save().Single().Span));
        }
    }

    private static IEnumerable<string> GetCauses(Network node) =>
        node.Local.Findings.GetFindings().Where(static finding => finding.Code == "outbox-stuck").Select(static finding => finding.Cause);

    private void Run(Func<Network, Table<int, int>, Task> test) => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", new() { Replicas = 1, MemoryQuota = "4MiB" });
        await test(node, node.Collections.Table<int, int>("orders"));
    }, TimeSpan.FromMinutes(5));

    private async Task CrashAndRestoreAsync(string url, bool hasTime)
    {
        var node = await _world.StartAsync("shop", new() { Replicas = 1, Backup = url });
        var (orders, mails) = (node.Collections.Table<int, int>("orders"), Process(node.Jobs.WorkQueue<string>("mails")));
        await CommitAsync("handled");
        await mails.PauseAsync();
        await CommitAsync("forwarded");
        await mails.DisposeAsync();
        await CommitAsync("stored");
        var source = hasTime ? $"{url}@{_world.Time.GetUtcNow().AddSeconds(-5).UtcDateTime:s}Z" : url;
        await CommitAsync("late");
        _world.Crash(node);

        node = await _world.StartAsync("shop", new NetworkOptions { Replicas = 1, Backup = url }.Restoring(source));
        (orders, mails) = (node.Collections.Table<int, int>("orders"), Process(node.Jobs.WorkQueue<string>("mails")));
        await mails.When.Online();
        await mails.ResumeAsync();
        await CommitAsync("new");

        async Task CommitAsync(string job)
        {
            await orders.TransactAsync(t => t.Enqueue(mails, job));
            await WaitAsync(10);
        }
    }

    private WorkQueue<string> Process(WorkQueue<string> queue, WorkerOptions? options = null)
    {
        _ = queue.ProcessAsync((job, _) =>
        {
            _handled.Add(job.Value);
            return Task.CompletedTask;
        }, options ?? new() { Concurrency = 1 });
        return queue;
    }

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));
}
