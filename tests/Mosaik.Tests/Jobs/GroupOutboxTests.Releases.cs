using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Jobs;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tests.Jobs;

// Rolling updates, migrations, restores, and the stored format.
public sealed partial class GroupOutboxTests
{
    [Theory, InlineData(false), InlineData(true)]
    public void A_release_that_adds_the_outbox_waits_for_all_members_and_publishes_no_earlier_command(bool hasSnapshots) => _world.Run(async () =>
    {
        Func<CommandCounter> createOld = () => hasSnapshots ? new TypedCommandCounter() : new CommandCounter();
        var members = await StartAsync(3, createOld);
        await members[0].Book.ExecuteManyAsync(Numbers(0, 10), new CallOptions());
        for (var i = 0; i < 3; i++)
        {
            await ReplaceAsync(members, i, () => hasSnapshots ? new TypedPublisher() : new Publisher());
            if (i == 2)
                break;
            var error = await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await members[i].Book.ExecuteAsync("early", new CallOptions()));
            Assert.Equal((OfflineReason.UpgradePending, OfflineOutcome.NotSubmitted), (error.Reason, error.Outcome));
            Assert.Contains("must implement IJobPublisher", error.Message, StringComparison.Ordinal);
            await members[2].Book.ExecuteAsync("old", new CallOptions());
        }

        Process(members[0].Queue);
        await members[0].Book.Driver.Status.WaitAsync(static status => status.Core.ActiveLevel > OutboxHeader.BaseLevel, default);
        Assert.Equal(13, (await members[0].Book.ExecuteAsync("new", new CallOptions())).Reply);
        var rolledBack = await JoinAsync(new() { Replicas = 3 }, createOld);
        await WaitAsync(10);
        Assert.Equal(["new"], _handled);
        Assert.False(rolledBack.Book.IsOnline);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_release_that_adds_a_queue_waits_for_all_members_and_loses_no_job(bool hasSnapshots) => _world.Run(async () =>
    {
        var members = await StartAsync(3, () => Publish(hasSnapshots, "trades"));
        await members[0].Book.ExecuteAsync("old", new CallOptions());
        await ReplaceAsync(members, 0, () => Publish(hasSnapshots, "trades", "audit"));
        var error = await Record.ExceptionAsync(async () => await members[0].Book.ExecuteAsync("early", new CallOptions()));
        await members[2].Book.ExecuteManyAsync(Numbers(0, 10), new CallOptions());
        for (var i = 0; i < 3; i++) // the upgraded member is replaced too, so that its successor gets the state of the old release
            await ReplaceAsync(members, i, () => Publish(hasSnapshots, "trades", "audit"));
        await WaitAsync(1);
        await members[0].Book.ExecuteAsync("new", new CallOptions());

        Process(members[0].Node.Jobs.WorkQueue<string>("audit"));
        await WaitAsync(15);
        Assert.Equal(error is null ? ["early", "new"] : ["new"], _handled);
        var refusal = Assert.IsType<GroupOfflineException<string>>(error);
        Assert.Equal((OfflineReason.UpgradePending, OfflineOutcome.NotSubmitted), (refusal.Reason, refusal.Outcome));
        Assert.Contains("WorkQueues", refusal.Message, StringComparison.Ordinal);
        Process(members[0].Queue);
        await WaitAsync(2);
        Assert.Equal(["new", "old", .. Numbers(0, 10), "new"], _handled);
    });

    [Theory, InlineData(false, "trades"), InlineData(false, "trades renamed"), InlineData(true, "trades"), InlineData(true, "trades renamed")]
    public void A_release_that_lacks_a_queue_cannot_join_and_does_not_harm_the_group(bool hasSnapshots, string queues) => _world.Run(async () =>
    {
        var members = await StartAsync(3, () => Publish(hasSnapshots, "trades", "audit"));
        await members[0].Book.ExecuteManyAsync(Numbers(0, 10), new CallOptions());
        await members[2].Node.DisposeAsync();
        var book = (await JoinAsync(new() { Replicas = 3 }, () => Publish(hasSnapshots, queues.Split(' ')))).Book;
        var error = await Assert.ThrowsAnyAsync<MosaikException>(async () => await book.ExecuteAsync("refused", new CallOptions()));
        Assert.Contains("WorkQueues", $"{error} {book.Driver.Status.Describe()}", StringComparison.Ordinal);
        Assert.False(book.IsOnline);
        Assert.Equal(11, (await members[0].Book.ExecuteAsync("10", new CallOptions())).Reply);
    });

    [Fact]
    public void A_rollback_that_lacks_a_stored_queue_names_WorkQueues() => _world.Run(async () =>
    {
        var settings = new NetworkOptions { Replicas = 1, DataDirectory = _folder.FullName };
        var (node, _, book) = await JoinAsync(settings, static () => Publish(hasSnapshots: false, "trades", "audit"));
        await book.ExecuteAsync("0", new CallOptions());
        await node.DisposeAsync();
        (_, _, book) = await JoinAsync(settings, static () => Publish(hasSnapshots: false, "trades"));
        await WaitAsync(5);
        Assert.Contains("WorkQueues adds a level", book.Driver.Failure?.ToString(), StringComparison.Ordinal);
    });

    [Theory, InlineData(0), InlineData(1)]
    public void A_replay_publishes_nothing_for_finished_commands_if_Apply_now_enqueues_more(int oldJobCount) => _world.Run(async () =>
    {
        var (node, queue, book) = await OpenDirectoryAsync(command => Enumerable.Repeat(command, oldJobCount));
        Process(queue);
        await book.ExecuteManyAsync(Numbers(0, 10), new CallOptions());
        await WaitAsync(3);
        await node.DisposeAsync();
        Assert.Equal(10 * oldJobCount, _handled.Count);
        _handled.Clear();

        (_, queue, book) = await OpenDirectoryAsync(static command => [$"before {command}", command]);
        Process(queue);
        await book.ExecuteAsync("10", new CallOptions());
        await WaitAsync(3);
        Assert.Equal(["before 10", "10"], _handled);
    });

    [Fact]
    public void A_partly_forwarded_command_keeps_its_jobs_if_Apply_now_enqueues_more() => _world.Run(async () =>
    {
        var (node, queue, book) = await OpenDirectoryAsync(static _ => Numbers(0, 30), SmallQueue);
        await book.ExecuteAsync("0", new CallOptions());
        await WaitAsync(3);
        Assert.InRange(queue.GetStatistics().ConsumerGroups.Sum(static group => group.Waiting), 1, 29);
        await node.DisposeAsync();

        Process((await OpenDirectoryAsync(static _ => ["first", .. Numbers(0, 30)])).Queue);
        await WaitAsync(5);
        Assert.Equal(Numbers(0, 30), _handled);
    });

    [Fact]
    public void A_release_whose_Apply_would_drop_waiting_jobs_stops_until_the_outbox_has_drained() => _world.Run(async () =>
    {
        var (node, _, book) = await OpenDirectoryAsync(static command => [command], SmallQueue);
        foreach (var command in Numbers(0, 30))
        {
            await book.ExecuteAsync(command, new CallOptions());
            await WaitAsync(0.1);
        }

        await WaitAsync(2);
        await node.DisposeAsync();
        (node, _, book) = await OpenDirectoryAsync(static _ => [], SmallQueue);
        await WaitAsync(5);
        Assert.Contains("Run the previous release", book.Driver.Failure?.ToString(), StringComparison.Ordinal);
        await node.DisposeAsync();

        (node, var queue, _) = await OpenDirectoryAsync(static command => [command]);
        Process(queue);
        await WaitAsync(5);
        Assert.Equal(Numbers(0, 30), _handled);
        await node.DisposeAsync();
        (_, _, book) = await OpenDirectoryAsync(static _ => []);
        await WaitAsync(5);
        Assert.Equal(31, (await book.ExecuteAsync("30", new CallOptions())).Reply);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_migration_carries_over_the_waiting_jobs(bool hasSnapshots) => _world.Run(async () =>
    {
        Func<CommandCounter> createOld = () => hasSnapshots ? new TypedPublisher() : new Publisher();
        var members = await StartAsync(3, createOld, SmallQueue);
        await members[0].Book.ExecuteManyAsync(Numbers(0, 30), new CallOptions());
        await WaitAsync(1);
        var options = new GroupOptions { Migration = GroupMigration.From<string, Unit, int, CommandCounter, int>(createOld, static old => old.State) };
        var signature = UniqueId.From("counter v2");
        var error = Assert.Throws<MosaikConfigurationException>(() => members[0].Node.Groups.Join(Key, new TypedCommandCounter { Signature = signature }, options));
        Assert.Contains("must implement IJobPublisher too", error.Message, StringComparison.Ordinal);
        error = Assert.Throws<MosaikConfigurationException>(() => members[0].Node.Groups.Join(Key, new TypedPublisher { Signature = signature, WorkQueues = [] }, options));
        Assert.Contains("keep all names in WorkQueues", error.Message, StringComparison.Ordinal);
        for (var i = 0; i < 3; i++)
        {
            await members[i].Node.DisposeAsync();
            members[i] = await JoinAsync(new() { Replicas = 3 }, () => new TypedPublisher { Signature = signature }, SmallQueue, options);
            await WaitAsync(10);
        }

        Assert.Equal(31, (await members[0].Book.ExecuteAsync("30", new CallOptions())).Reply);
        Process(members[0].Queue);
        await WaitAsync(20);
        Assert.Equal(Numbers(0, 31), _handled);
    });

    [Theory, Slow]
    [InlineData("book", 0, "log"), InlineData("book", 60, "log"), InlineData("book", 60, "typed"), InlineData("book", 60, "snapshots")]
    [InlineData("trades", 0, "typed"), InlineData("trades", 60, "log"), InlineData("trades", 60, "log snapshots"), InlineData("trades", 60, "snapshots")]
    public void After_a_total_loss_each_restored_command_has_exactly_one_job(string lagging, int lastUploadAt, string variant) => _world.Run(async () =>
    {
        var settings = new NetworkOptions { Replicas = 1, Backup = new Uri(_folder.FullName).AbsoluteUri };
        var limits = variant.Contains("snapshots", StringComparison.Ordinal) ? new BackupLimits { SnapshotThresholdBytes = 1 } : new();
        Func<CommandCounter> create = () => variant.StartsWith("log", StringComparison.Ordinal) ? new Publisher() : new TypedPublisher();
        var (node, _, book) = await JoinAsync(settings with { AdjustBackup = backup => backup with { Limits = limits } }, create);
        await book.ExecuteAsync("0", new CallOptions());
        await WaitAsync(3);
        var directory = Assert.Single(node.Groups.Drivers, driver => driver.Backup?.Name == lagging).Backup?.GroupDirectory ?? "";
        string[] uploaded = [];
        for (var i = 0; i < 100; i++, await WaitAsync(0.025))
        {
            uploaded = i == lastUploadAt ? ListObjects() : uploaded;
            await book.ExecuteAsync($"{i + 1}");
        }

        // The objects that one group has uploaded after the command lastUploadAt never arrive.
        await WaitAsync(2);
        _world.Crash(node);
        await WaitAsync(1);
        foreach (var file in ListObjects().Except(uploaded))
            File.Delete(file);

        (node, var queue, book) = await JoinAsync(settings.Restoring(), create);
        await book.When.Online();
        var count = (await book.ExecuteAsync("new")).Reply - 1;
        Process(queue);
        await WaitAsync(30);
        Assert.InRange(count, lagging == "book" ? Math.Max(1, lastUploadAt - 40) : 101, lagging == "book" ? lastUploadAt + 1 : 101);
        Assert.Equal([.. Numbers(0, count), "new"], _handled);
        Assert.DoesNotContain("restore-mismatch", GetFindings(node));

        string[] ListObjects() => Array.FindAll(Directory.GetFiles(_folder.FullName, "*", SearchOption.AllDirectories), file => file.Contains(directory));
    });

    // The sample has jobs in the queue, in the group's snapshot and in its log, which also has acknowledgements (tests/vectors/README.md).
    [Fact]
    public void The_frozen_directory_opens_with_all_its_jobs() => _world.Run(async () =>
    {
        FrozenSample.Extract(Repository.Vectors("group-outbox" + FrozenSample.Extension), _folder.FullName);
        var (_, queue, book) = await JoinAsync(new() { Replicas = 1, DataDirectory = _folder.FullName }, static () => new TypedPublisher());
        Process(queue);
        Assert.Equal(61, (await book.ExecuteAsync("60", new CallOptions())).Reply);
        await WaitAsync(20);
        Assert.Equal(Numbers(10, 51), _handled);
    });

    private static Publisher Publish(bool hasSnapshots, params string[] queues) =>
        hasSnapshots ? new TypedPublisher { WorkQueues = queues } : new Publisher { WorkQueues = queues };

    // This state machine has no snapshots, so each start replays the whole log.
    private Task<Member> OpenDirectoryAsync(Func<string, IEnumerable<string>> getJobs, WorkQueueOptions? queue = null) => JoinAsync(
        new() { Replicas = 1, DataDirectory = _folder.FullName },
        () => new Publisher { OnApply = (command, context) => getJobs(command).ToList().ForEach(job => context.Enqueue("trades", job, new() { Key = "all" })) },
        queue);

    private async Task ReplaceAsync(Member[] members, int slot, Func<CommandCounter> create)
    {
        await members[slot].Node.DisposeAsync();
        members[slot] = await JoinAsync(new() { Replicas = 3 }, create);
        await members[slot].Book.When.RosterComplete();
        await members[slot].Queue.When.RosterComplete();
    }
}
