using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Jobs;

// Jobs of a type to which no consumer group subscribes.
public sealed partial class WorkQueueTests
{
    private static readonly WorkerOptions MailWorker = new() { ConsumerGroup = "mails", Types = ["mail"] };
    private static readonly LinkConditions SlowLink = new() { MinLatency = TimeSpan.FromMilliseconds(20), MaxLatency = TimeSpan.FromMilliseconds(20) };
    private static readonly JobOptions MailJob = new() { Type = "mail" }, InvoiceJob = new() { Type = "invoice", Key = "customer" };

    [Theory]
    [InlineData("member"), InlineData("new member"), InlineData("client"), InlineData("outbox")]
    public void A_job_without_a_subscriber_waits_for_the_first_subscriber(string sender) => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        var table = _nodes.ConvertAll(static node => node.Collections.Table<int, int>("orders"))[0];
        var mails = Collect(queues[1], MailWorker);
        await PassAsync(10);
        await queues[0].EnqueueAsync("first", MailJob);
        AssertLevel(3, queues[0]); // a rollback to 0.3 is still possible
        var queue = queues[0];
        if (sender is "new member" or "client")
        {
            var node = await _world.StartAsync("jobs", new() { Replicas = 3 });
            queue = node.Jobs.WorkQueue<string>("jobs", new() { Role = sender == "client" ? GroupRole.Client : GroupRole.Learner });
        }

        string[] values = [.. Enumerable.Range(0, 20).Select(static i => $"{i}")];
        if (sender == "outbox")
            await table.TransactAsync(t => Array.ForEach(values, value => t.Enqueue(queue, value, InvoiceJob)));
        else
            await Task.WhenAll(values.Select(value => queue.EnqueueAsync(value, InvoiceJob).AsTask()));
        await queue.EnqueueAsync("second", MailJob with { Key = InvoiceJob.Key });
        await PassAsync(5);
        Assert.Equal(["first", "second"], mails.Select(static job => job.Value));
        Assert.Contains("such as invoice", Assert.Single(_nodes[2].Local.Findings.GetFindings(), static item => item.Code == "jobs-unsubscribed").Cause, StringComparison.Ordinal);

        var invoices = Collect(queues[2], new() { ConsumerGroup = "billing", Types = ["invoice"], Concurrency = 4 });
        await PassAsync(5);
        Assert.Equal(values, invoices.Select(static job => job.Value));
        Assert.Equal(["mails", "billing"], queues[2].GetStatistics().ConsumerGroups.Select(static group => group.Name));
        Assert.DoesNotContain(_nodes[2].Local.Findings.GetFindings(), static item => item.Code is "jobs-unsubscribed" or "jobs-dropped");
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_job_whose_subscription_ends_in_flight_is_kept(bool senderCrashes) => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        await PassAsync(10);
        var leader = queues.Single(static queue => queue.When.IsLeader().IsMet);
        var sender = queues.FindIndex(queue => queue != leader);

        // The queue accepts every type until its first worker subscribes, which the sender has not seen yet.
        _world.Links.Default = SlowLink;
        Collect(leader, MailWorker);
        await UntilAsync(static replica => !replica.HasSubscriber("invoice"));
        var calls = Array.ConvertAll(["1", "2"], value => queues[sender].EnqueueAsync(value, InvoiceJob with { Id = value == "1" ? value : null }).AsTask());
        await UntilAsync(static replica => replica.DroppedJobs.Count == 2);
        if (senderCrashes)
        {
            _world.Crash(_nodes[sender]);
        }
        else
        {
            Assert.All(await Task.WhenAll(calls), Assert.True);
            Assert.Equal(2, queues[sender].GetJobs(JobState.Delayed).Jobs.Count);
        }

        var invoices = Collect(leader, new() { ConsumerGroup = "billing", Types = ["invoice"] });
        if (senderCrashes)
        {
            _nodes.Add(await _world.StartAsync("jobs", new() { Replicas = 3 }));
            _nodes[^1].Jobs.WorkQueue<string>("jobs");
        }

        await PassAsync(120);
        Assert.Equal(["1", "2"], invoices.Select(static job => job.Value));

        async Task UntilAsync(Func<QueueReplicaCore, bool> condition)
        {
            for (var i = 0; i < 400 && !leader.Driver.Read(condition); i++)
                await PassAsync(0.005);
            Assert.True(leader.Driver.Read(condition));
        }
    }, TimeSpan.FromMinutes(5));

    [Fact]
    public void An_outbox_job_whose_subscription_ends_in_flight_runs_once() => _world.Run(async () =>
    {
        await OpenAsync(3);
        var table = _nodes.ConvertAll(static node => node.Collections.Table<int, int>("orders"))[0];
        var droppedCount = 0L;
        _world.Links.Default = SlowLink;
        for (var i = 0; i < 30 && droppedCount == 0; i++)
        {
            var queues = _nodes.ConvertAll(node => node.Jobs.WorkQueue<string>($"jobs-{i}"));
            await PassAsync(10);
            var commit = table.TransactAsync(t => t.Enqueue(queues[0], "invoice", InvoiceJob));
            await PassAsync(i / 3 * 0.03);
            Collect(queues[i % 3], MailWorker);
            await commit;
            await PassAsync(1);
            droppedCount = queues[0].Driver.Read(static replica => replica.DroppedJobs.Count);
            if (droppedCount == 0)
                continue;
            var invoices = Collect(queues[1], new() { ConsumerGroup = "billing", Types = ["invoice"] });
            await PassAsync(30);
            Assert.Single(invoices);
        }

        Assert.Equal(1, droppedCount);
    });

    [Theory, InlineData(0), InlineData(11)]
    public void An_outbox_job_that_is_dropped_just_before_all_nodes_crash_runs_once(int minutesDown)
    {
        var folder = Directory.CreateTempSubdirectory();
        _world.Run(async () =>
        {
            var table = await StartNodesAsync();
            _world.Links.Default = SlowLink;
            var name = await DropJobAsync(table);
            _nodes.ForEach(_world.Crash);
            await PassAsync(60 * minutesDown);

            await StartNodesAsync();
            var queues = _nodes.ConvertAll(node => node.Jobs.WorkQueue<string>(name));
            var invoices = Collect(queues[1], new() { ConsumerGroup = "billing", Types = ["invoice"] });
            await PassAsync(60);
            Assert.Single(invoices);
            foreach (var node in _nodes)
                await node.DisposeAsync();
        }, TimeSpan.FromMinutes(30));
        folder.Delete(recursive: true);

        async Task<Table<int, int>> StartNodesAsync()
        {
            _nodes.Clear();
            for (var i = 0; i < 3; i++)
                _nodes.Add(await _world.StartAsync("jobs", new() { Replicas = 3, DataDirectory = Path.Combine(folder.FullName, $"{i}") }));
            return _nodes.ConvertAll(static node => node.Collections.Table<int, int>("orders"))[0];
        }

        // Varies the timing until a subscription ends in flight, and returns before the forwarder can react.
        async Task<string> DropJobAsync(Table<int, int> table)
        {
            for (var i = 0; i < 30; i++)
            {
                var queues = _nodes.ConvertAll(node => node.Jobs.WorkQueue<string>($"jobs-{i}"));
                await PassAsync(10);
                var commit = table.TransactAsync(t => t.Enqueue(queues[0], "invoice", InvoiceJob));
                await PassAsync(i / 3 * 0.03);
                Collect(queues[i % 3], MailWorker);
                await commit;
                for (var step = 0; step < 200; step++, await PassAsync(0.005))
                {
                    if (queues.Exists(static queue => queue.Driver.Read(static replica => replica.DroppedJobs.Count > 0)))
                        return $"jobs-{i}";
                }
            }

            throw new InvalidOperationException("No subscription has ended in flight.");
        }
    }

    [Fact]
    public void A_job_that_ends_an_expired_subscription_is_kept() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1))[0];
        using var stop = new CancellationTokenSource();
        var newRelease = queue.ProcessAsync(static (_, _) => Task.CompletedTask, MailWorker with { Types = ["mail", "invoice"] }, stop.Token);
        await PassAsync(5);
        stop.Cancel();
        await newRelease;
        Collect(queue, MailWorker);
        await PassAsync(600.5);
        Assert.Contains("invoice", queue.Driver.Read(static replica => replica.Groups[0].Policy.Subscription.Types));

        await queue.EnqueueAsync("late", InvoiceJob with { Id = "late" });

        Assert.True(await queue.GetStatusAsync("late") is { State: JobState.Delayed, ConsumerGroup: "mosaik.unsubscribed" });
    });

    [Fact]
    public void Jobs_without_a_subscriber_leave_room_for_other_types_and_can_be_removed() => _world.Run(async () =>
    {
        var queue = (await OpenAsync(1, new() { MaxBytes = 16_384 }))[0];
        var mails = Collect(queue, MailWorker);
        await PassAsync(5);
        await queue.SetScheduleAsync("tick", "*/10 * * * * *", "tick");
        await PassAsync(10);
        Assert.True(await queue.RemoveScheduleAsync("tick"));
        Assert.Equal("tick", queue.GetValue(Assert.Single(queue.GetJobs(JobState.Delayed).Jobs)));

        var error = await Assert.ThrowsAsync<WorkQueueFullException>(async () =>
        {
            for (var i = 0; i < 200; i++)
                await queue.EnqueueAsync("invoice", InvoiceJob);
        });
        await queue.EnqueueAsync("mail", MailJob);
        await PassAsync(1);

        Assert.Contains("mosaik.unsubscribed", error.Message, StringComparison.Ordinal);
        Assert.Single(mails);
        Assert.True(await queue.RemoveConsumerGroupAsync("mosaik.unsubscribed"));
        Assert.Equal(0, queue.GetStatistics().ConsumerGroups.Sum(static group => group.Bytes));
    });

    [Fact]
    public void A_job_without_a_subscriber_is_refused_while_the_queue_cannot_keep_it() => _world.Run(async () =>
    {
        var queues = await OpenAsync(3);
        await queues[0].When.RosterComplete();
        var leader = queues.FindIndex(static queue => queue.When.IsLeader().IsMet);
        var mails = Collect(queues[leader], MailWorker);
        await PassAsync(5);
        _world.Isolate(_nodes[leader]);
        await PassAsync(60);

        // After a recovery, the releases of the future voters are unknown.
        Assert.Null(await _nodes[leader].Groups.Drivers.Single().RecoverAsync());
        await PassAsync(20);
        var calls = Array.ConvertAll([MailJob, InvoiceJob, MailJob, InvoiceJob], options => queues[leader].EnqueueAsync("job", options).AsTask());

        foreach (var call in (Task[])[calls[1], calls[3]])
        {
            var error = await Assert.ThrowsAnyAsync<GroupOfflineException>(() => call);
            Assert.Equal((OfflineReason.UpgradePending, OfflineOutcome.NotSubmitted), (error.Reason, error.Outcome));
            Assert.Contains("deploy the subscriber first", error.Message, StringComparison.Ordinal);
        }

        await PassAsync(1);
        Assert.Equal((2, 0L), (mails.Count, queues[leader].Driver.Read(static replica => replica.DroppedJobs.Count)));
    });
}
