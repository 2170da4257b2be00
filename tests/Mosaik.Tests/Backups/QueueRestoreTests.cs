using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Testing;

namespace Mosaik.Tests.Backups;

/// <summary>A restored work queue agrees with its tables, keeps its sessions, and does not act in a copy.</summary>
public sealed class QueueRestoreTests : IDisposable
{
    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory();
    private readonly SimulatedWorld _world = new();
    private readonly List<int> _runs = [];

    private NetworkOptions Options => new() { Replicas = 1, Backup = new Uri(_store.FullName).AbsoluteUri };

    public void Dispose()
    {
        _world.Dispose();
        _store.Delete(recursive: true);
    }

    [Theory, Slow]
    [InlineData("orders", 0, false), InlineData("orders", 60, false), InlineData("orders", 60, true)]
    [InlineData("mails", 0, false), InlineData("mails", 60, false), InlineData("mails", 60, true)]
    [InlineData("orders", 60, false, true), InlineData("orders", 60, true, true), InlineData("mails", 0, false, true), InlineData("mails", 60, true, true)]
    public void After_a_total_loss_each_order_has_exactly_one_job(string lagging, int lastUploadAt, bool takesSnapshots, bool isDatabase = false) => _world.Run(async () =>
    {
        await LoseClusterAsync(lagging, lastUploadAt, takesSnapshots, idleSeconds: 0, isDatabase);

        // The table starts a new epoch before the queue is restored.
        var node = await _world.StartAsync("shop", Options.Restoring());
        var orders = OpenOrders(node, isDatabase);
        await orders.When.Online();
        await WaitAsync(5);
        var mails = StartWorker(node);
        await mails.When.Online();
        await orders.TransactAsync(t =>
        {
            t.Set(1000, 0);
            t.Enqueue(mails, 1000);
        });
        await WaitAsync(1);
        Assert.Equal([-1, 1000], _runs); // the other jobs keep their delay
        await WaitAsync(70);
        Assert.InRange(orders.Count, lagging == "orders" ? lastUploadAt - 40 : 80, 102);
        Assert.Equal(orders.Snapshot().Select(static row => row.Key), _runs.Order());
        Assert.DoesNotContain("restore-mismatch", GetFindings(node));
    });

    [Fact]
    public void A_queue_reports_a_table_that_is_too_far_behind_and_keeps_its_jobs() => _world.Run(async () =>
    {
        await LoseClusterAsync("orders", 60, takesSnapshots: false, idleSeconds: 400);
        var node = await _world.StartAsync("shop", Options.Restoring());
        StartWorker(node);
        await WaitAsync(30);
        Assert.Contains(-2, _runs);
        Assert.Contains("restore-mismatch", GetFindings(node));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_copy_runs_nothing_until_it_is_resumed(bool hasSchedule) => _world.Run(async () =>
    {
        var production = (await _world.StartAsync("shop", Options)).Jobs.WorkQueue<int>("mails");
        await production.EnqueueAsync(1);
        if (hasSchedule)
            await production.SetScheduleAsync("report", "* * * * *", 2);
        await WaitAsync(3);

        // The pause must also reach the members that copy the data, and survive the loss of the restoring member.
        var nodes = await StartClusterAsync("staging", new() { RestoreFrom = Options.Backup });
        var queues = Array.ConvertAll(nodes, StartWorker);
        await WaitAsync(30);
        var leader = Array.FindIndex(queues, static queue => queue.Driver.Group.IsLeader);
        var follower = (leader + 1) % 3;
        _world.Crash(nodes[leader]);
        await WaitAsync(100);
        Assert.Empty(_runs);
        Assert.Single(queues[follower].GetJobs(JobState.Waiting).Jobs);
        Assert.Contains("copy-paused", GetFindings(nodes[follower]));

        await queues[follower].ResumeAsync();
        await WaitAsync(70);
        Assert.Equal(hasSchedule ? [1, 2] : [1], _runs.Distinct().Order());
        Assert.DoesNotContain("copy-paused", GetFindings(nodes[follower]));
    });

    [Fact]
    public void A_busy_queue_survives_a_restore_to_before_its_feature_level() => _world.Run(async () =>
    {
        var nodes = await StartClusterAsync("shop", Options with { Policy = new() { SkipsBaselineLevels = true } });
        var queues = Array.ConvertAll(nodes, StartWorker);
        await queues[0].EnqueueAsync(1);
        await WaitAsync(10);
        var time = _world.Time.GetUtcNow();
        await WaitAsync(1);
        await queues[0].ResumeAsync(); // activates level 2
        await WaitAsync(3);

        var isBusy = true;
        var load = Task.WhenAll(queues.Select(async queue =>
        {
            while (isBusy)
                Assert.True(await Record.ExceptionAsync(async () => await queue.EnqueueAsync(2)) is null or GroupOfflineException);
        }));
        var leader = Array.FindIndex(queues, static queue => queue.Driver.Group.IsLeader);
        var client = new ClusterClient(nodes[(leader + 1) % 3].Local, static _ => null);
        Assert.Null(await client.RestoreAsync(MemberReports.Create(queues[leader].Driver.Group.Driver), time, default));
        isBusy = false;
        await load;
        await WaitAsync(20);
        foreach (var queue in queues)
            await queue.EnqueueAsync(3);
        await WaitAsync(1);
        Assert.Equal(3, _runs.Count(static value => value == 3));
        Assert.Equal((1, 3), queues[0].Driver.Read(static replica => (replica.FeatureLevel, replica.Processes.Count)));
    });

    [Fact]
    public void A_backup_of_level_1_is_restored_at_the_baseline_level_although_a_voter_is_missing() => _world.Run(async () =>
    {
        var oldNodes = await StartClusterAsync("shop", Options with { Policy = new() { SkipsBaselineLevels = true } });
        await Array.ConvertAll(oldNodes, static node => node.Jobs.WorkQueue<int>("mails"))[0].EnqueueAsync(1, new() { Id = "job" });
        await WaitAsync(10);
        Array.ForEach(oldNodes, _world.Crash);

        var nodes = await StartClusterAsync("shop", Options.Restoring());
        var queues = Array.ConvertAll(nodes, static node => node.Jobs.WorkQueue<int>("mails"));
        while (!Array.Exists(queues, static queue => queue.GetStatistics().Bytes > 0))
            await WaitAsync(0.001);
        var missing = Array.FindIndex(queues, static queue => queue.GetStatistics().Bytes == 0);
        _world.Crash(nodes[missing]);

        var survivor = queues[(missing + 1) % 3];
        await survivor.When.Online();
        Assert.True(await survivor.CancelAsync("job"));
        Assert.False(survivor.When.RosterComplete().IsMet);
    });

    [Fact]
    public void Job_control_sees_the_outbox_of_a_restored_table() => _world.Run(async () =>
    {
        var nodes = await StartClusterAsync("shop", Options);
        var tables = Array.ConvertAll(nodes, static node => node.Collections.Table<int, int>("orders"));
        var queues = Array.ConvertAll(nodes, static node => node.Jobs.WorkQueue<int>("mails", new() { MaxBytes = 8000 }));
        await tables[0].TransactAsync(t => Enumerable.Range(0, 100).ToList().ForEach(i => t.Enqueue(queues[0], i, new() { Id = $"{i}" })));
        await WaitAsync(10);
        var time = _world.Time.GetUtcNow();
        await WaitAsync(1);
        await tables[0].SetAsync(1, 1);
        await WaitAsync(3);
        var leader = Array.FindIndex(tables, static table => table.SharedInstance.Group.IsLeader);
        var client = new ClusterClient(nodes[(leader + 1) % 3].Local, static _ => null);
        Assert.Null(await client.RestoreAsync(MemberReports.Create(tables[leader].SharedInstance.Group.Driver), time, default));
        await WaitAsync(20);
        for (var i = 0; i < 3; i++)
            Assert.True(await queues[i].CancelAsync($"{99 - i}"));
    });

    [Fact]
    public void A_queue_reports_a_table_that_was_restored_alone() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", Options);
        var (orders, mails) = (node.Collections.Table<int, int>("orders"), node.Jobs.WorkQueue<int>("mails"));
        var time = _world.Time.GetUtcNow().AddSeconds(15);
        for (var i = 0; i < 4; i++, await WaitAsync(10))
            await orders.TransactAsync(t => t.Enqueue(mails, i));

        var client = new ClusterClient((await _world.StartAsync("shop", new NetworkOptions())).Local, static _ => null);
        await client.ListGroupsAsync(node.Local.Address, default);
        await WaitAsync(3);
        Assert.Null(await client.RestoreAsync(MemberReports.Create(orders.SharedInstance.Group.Driver), time, default));
        await WaitAsync(3);
        await orders.TransactAsync(t => t.Enqueue(mails, 4));
        await WaitAsync(3);
        Assert.Contains("restore-mismatch", GetFindings(node));
    });

    // The queue of a SQL outbox has receipts too, but no table reports an outbox.
    [Theory, InlineData(false, false), InlineData(true, false), InlineData(true, true)]
    public void A_single_queue_is_refused_only_if_a_table_could_be_restored_with_it(bool hasTable, bool isDatabase) => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", Options);
        var mails = node.Jobs.WorkQueue<int>("mails");
        var orders = OpenOrders(node, isDatabase);
        await orders.TransactAsync(t => t.Enqueue(mails, 1));
        var client = new ClusterClient((await _world.StartAsync("shop", new NetworkOptions())).Local, static _ => null);
        await WaitAsync(10);
        var groups = (await client.ListGroupsAsync(node.Local.Address, default)).ConvertAll(static member => new[] { member });
        await WaitAsync(3);
        var selected = groups.FindAll(static members => members[0].Name == "mails");
        var restore = new ClusterRestore(client, _ => Task.FromResult(hasTable ? groups : selected));
        var time = _world.Time.GetUtcNow().AddSeconds(-3);
        Assert.Null((await restore.PlanAsync(selected, time, isAll: false, default)).Refusal);

        await orders.TransactAsync(t => t.Enqueue(mails, 2));
        await WaitAsync(0.1); // the job has reached the queue, but not the backup
        var plan = await restore.PlanAsync(selected, time, isAll: false, default);
        Assert.Equal(hasTable, plan.Refusal is not null);
    });

    [Fact]
    public void A_recovery_reports_that_it_cannot_reconcile_a_queue_until_one_survivor_is_left() => _world.Run(async () =>
    {
        var nodes = await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => _world.StartAsync("shop", Options with { Replicas = 5 })));
        var tables = Array.ConvertAll(nodes, static node => node.Collections.Table<int, int>("orders"));
        var queues = Array.ConvertAll(nodes, static node => node.Jobs.WorkQueue<int>("mails"));
        await tables[0].TransactAsync(t => t.Enqueue(queues[0], 1));
        var client = new ClusterClient((await _world.StartAsync("shop", new NetworkOptions())).Local, static _ => null);
        await WaitAsync(10);
        foreach (var lost in (Network[][])[nodes[2..], [nodes[1]]])
        {
            Array.ForEach(lost, _world.Crash);
            await WaitAsync(60);
            var (plan, _) = await client.PlanRecoveryAsync(MemberReports.Create(queues[0].Driver.Group.Driver), default);
            Assert.Equal(lost.Length > 1, plan?.DiscardsOutboxJobs);
        }
    });

    private static Table<int, int> OpenOrders(Network node, bool isDatabase) =>
        isDatabase ? node.Collections.Database("orders", static schema => new Shop(schema)).Orders : node.Collections.Table<int, int>("orders");

    private static IEnumerable<string> GetFindings(Network node) => node.Local.Findings.GetFindings().Select(static finding => finding.Code);

    // Commits 100 orders, and crashes. The objects that one group has uploaded after the order lastUploadAt never arrive.
    private async Task LoseClusterAsync(string lagging, int lastUploadAt, bool takesSnapshots, int idleSeconds, bool isDatabase = false)
    {
        var limits = takesSnapshots ? new BackupLimits { SnapshotThresholdBytes = 1 } : new();
        var node = await _world.StartAsync("shop", Options with { AdjustBackup = settings => settings with { Limits = limits } });
        var (orders, mails) = (OpenOrders(node, isDatabase), node.Jobs.WorkQueue<int>("mails"));
        await orders.SetAsync(-1, 0);
        await mails.EnqueueAsync(-1);
        await WaitAsync(3);
        await orders.SetAsync(-1, 1);
        await WaitAsync(0.1);
        var directory = Assert.Single(node.Groups.Drivers, driver => driver.Backup?.Name == lagging).Backup?.GroupDirectory ?? "";
        string[] uploaded = [];
        for (var i = 0; i < 100; i++, await WaitAsync(0.025))
        {
            uploaded = i == lastUploadAt ? ListObjects() : uploaded;
            await orders.TransactAsync(t =>
            {
                t.Set(i, 0);
                t.Enqueue(mails, i, new() { Delay = TimeSpan.FromSeconds(60) });
            });
        }

        await WaitAsync(idleSeconds);
        if (idleSeconds > 0)
            await mails.EnqueueAsync(-2);
        await WaitAsync(2);
        _world.Crash(node);
        await WaitAsync(1);
        foreach (var file in ListObjects().Except(uploaded))
            File.Delete(file);

        string[] ListObjects() => Array.FindAll(Directory.GetFiles(_store.FullName, "*", SearchOption.AllDirectories), file => file.Contains(directory));
    }

    private WorkQueue<int> StartWorker(Network node)
    {
        var queue = node.Jobs.WorkQueue<int>("mails");
        _ = queue.ProcessAsync((job, _) =>
        {
            _runs.Add(job.Value);
            return Task.CompletedTask;
        });
        return queue;
    }

    private Task<Network[]> StartClusterAsync(string network, NetworkOptions options) =>
        Task.WhenAll(Enumerable.Range(0, 3).Select(_ => _world.StartAsync(network, options with { Replicas = 3 })));

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private sealed class Shop(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Orders { get; } = schema.Table<int, int>("rows");
    }
}
