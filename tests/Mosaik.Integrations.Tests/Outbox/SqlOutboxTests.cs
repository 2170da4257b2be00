using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.EndToEnd.Outbox;
using Mosaik.Hosting.Tests;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Testing;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>The outbox for EF Core. SQLite completes every call synchronously, so the tests run in virtual time.</summary>
public sealed class SqlOutboxTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-outbox");
    private readonly CapturedLog _log = new();
    private readonly List<int> _handled = [];
    private Func<Step, Task> _onStep = static _ => Task.CompletedTask;
    private Network _node = null!; // set by Run
    private WorkQueue<int> _mails = null!; // set by Run

    public void Dispose()
    {
        _world.Dispose();
        _log.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public void Committed_jobs_arrive_in_order_without_waiting_for_a_poll() => Run(async db =>
    {
        await SaveAsync(db, [.. Enumerable.Range(1, 300)]);
        Assert.Equal(300, _handled.Count);
        db.Database.BeginTransaction();
        await SaveAsync(db, -1);
        db.Database.RollbackTransaction();
        db.Database.BeginTransaction();
        await SaveAsync(db, 301);
        db.Database.CommitTransaction();
        await WaitAsync(0.5);
        Assert.Equal(Enumerable.Range(1, 301), _handled);
        Assert.Empty(_log.Warnings);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_new_type_is_subscribed_before_its_first_job_is_committed(bool isCommitOnly) => Run(async db =>
    {
        using var stop = new CancellationTokenSource();
        var oldWorker = _mails.ProcessAsync(HandleAsync, new() { ConsumerGroup = "billing", Types = ["old"] }, stop.Token);
        await WaitAsync(1);
        stop.Cancel();
        await oldWorker;
        _mails.Driver.DeclareWorker(new() { ConsumerGroup = "billing", Types = ["old", "new"] });

        // No virtual time passes unless the outbox waits for the queue.
        if (isCommitOnly)
            db.Database.BeginTransaction();
        db.Enqueue(_mails, 1, new() { Type = "new" });
        await (isCommitOnly ? db.Database.CommitTransactionAsync() : db.SaveChangesAsync());
        Assert.Equal(["old", "new"], _mails.Driver.Read(static replica => replica.FindGroup("billing")?.Policy.Subscription.Types ?? []));
    });

    [Theory, Slow]
    [InlineData(100_000), InlineData(10)]
    public void Job_control_sees_the_rows_that_wait_for_a_full_queue(int maxSearchedRows) => Run(async db =>
    {
        var small = _node.Jobs.WorkQueue<int>("small", new() { MaxBytes = 4096 });
        await small.When.Online();
        for (var i = 0; i < 300; i++)
            db.Enqueue(small, i, i < 298 ? null : new() { Id = $"{i}" });
        await SaveAsync(db);
        NodeOutboxes.Of(small.Driver.Context).GetLanes(small.Driver).ForEach(lane => lane.MaxSearchedRows = maxSearchedRows);
        Assert.Equal(JobState.Waiting, (await small.GetStatusAsync("298"))?.State);
        Assert.True(await small.CancelAsync("298"));
        _ = small.ProcessAsync(HandleAsync, new() { Concurrency = 1 });
        Assert.Equal(JobState.Completed, (await small.WaitAsync("299"))?.State);
        Assert.Equal(Enumerable.Range(0, 298).Append(299), _handled);

        // An unreadable outbox fails only the calls of the queues that use it.
        db.Database.ExecuteSqlRaw("DROP TABLE MosaikOutbox");
        await Assert.ThrowsAnyAsync<System.Data.Common.DbException>(async () => await small.CancelAsync("other"));
        Assert.False(await _mails.CancelAsync("other"));
    });

    [Fact]
    public void A_transaction_cancels_a_job_only_if_it_commits() => Run(async db =>
    {
        for (var i = 1; i <= 3; i++)
            db.Enqueue(_mails, i, new() { Id = $"{i}", Delay = TimeSpan.FromSeconds(20) });
        await SaveAsync(db);
        using (db.Database.BeginTransaction())
            db.Cancel(_mails, "1");
        db.Database.BeginTransaction();
        db.Cancel(_mails, "2");
        db.Database.CommitTransaction();
        db.Cancel(_mails, "3");
        await SaveAsync(db, 4);
        await WaitAsync(30);
        Assert.Equal([4, 1], _handled);
    });

    [Fact, Slow]
    public void An_idle_replica_logs_no_SQL() => Run(async db =>
    {
        await SaveAsync(db, 1);
        Assert.Contains(_log, static line => line.Contains("SELECT", StringComparison.Ordinal));
        _log.Clear();
        await WaitAsync(60);
        Assert.Empty(_log);
    });

    [Fact, Slow]
    public void A_forwarder_that_fails_after_any_step_neither_loses_nor_repeats_a_job() => Run(async db =>
    {
        foreach (var fatal in Enum.GetValues<Step>())
        {
            _onStep = step => step == fatal ? throw new IOException("secret") : Task.CompletedTask;
            await SaveAsync(db, (int)fatal);
            await WaitAsync(40);
            if (fatal != Step.Committed)
                Assert.EndsWith("IOException; log event 9150 has the details.", Assert.Single(GetFindings()), StringComparison.Ordinal);
            _onStep = static _ => Task.CompletedTask;
            await WaitAsync(10);
            Assert.Empty(GetFindings());
        }

        Assert.Equal([0, 1, 2, 3], _handled);
        Assert.Equal(4, _log.Warnings.Count);
    });

    [Theory]
    [InlineData(1), InlineData(3)]
    public void A_restored_database_delivers_its_new_jobs(int discarded) => Run(async db =>
    {
        await SaveAsync(db, 0);
        File.Copy(GetPath("shop"), GetPath("backup"));
        for (var i = 1; i <= discarded; i++)
            await SaveAsync(db, i);
        File.Copy(GetPath("backup"), GetPath("shop"), overwrite: true);
        await SaveAsync(db, discarded + 1);
        Assert.Equal(Enumerable.Range(0, discarded + 2), _handled);
        Assert.Contains("different histories", Assert.Single(_log.Warnings), StringComparison.Ordinal);
    });

    [Fact]
    public void Another_cluster_with_the_same_name_forwards_only_its_own_jobs() => Run(async db =>
    {
        await _mails.DisposeAsync();
        await SaveAsync(db, 1);
        _world.Crash(_node);
        await RunClusterAsync(async other =>
        {
            await SaveAsync(other, 2);
            await WaitAsync(40);
            Assert.Equal([2], _handled);

            // The finding quotes the address with which an operator hands the jobs to this cluster.
            other.Database.ExecuteSql($"update MosaikOutbox set Queue = {Assert.Single(GetFindings()).Split('\'')[1]}");
            await WaitAsync(10);
            Assert.Equal([2, 1], _handled);
            Assert.Empty(GetFindings());
        });
    });

    [Fact, Slow]
    public void A_cluster_that_is_restored_from_its_backup_forwards_the_waiting_jobs() => _world.Run(async () =>
    {
        var options = new NetworkOptions { Replicas = 1, Backup = new Uri(GetPath("backups")).AbsoluteUri };
        await RunClusterAsync(async db =>
        {
            // The queue accepts the first job, but its row is not deleted before the crash.
            _onStep = static step => step == Step.Enqueued ? throw new IOException() : Task.CompletedTask;
            await SaveAsync(db, 1);
            await SaveAsync(db, 2);
            await WaitAsync(10);
            _world.Crash(_node);
        }, options);
        Assert.Equal([1], _handled);
        _onStep = static _ => Task.CompletedTask;
        await RunClusterAsync(async db =>
        {
            await SaveAsync(db, 3);
            Assert.Empty(db.Set<Dictionary<string, object>>("MosaikOutbox"));
            await WaitAsync(30); // the restored queue may assign a job to the crashed worker until its lease expires
        }, options.Restoring());
        Assert.Equal([1, 2, 3], _handled.Order());
    }, TimeSpan.FromMinutes(10));

    [Fact]
    public void A_damaged_row_and_a_missing_table_are_reported() => Run(async db =>
    {
        db.Database.BeginTransaction();
        await SaveAsync(db, 1, 2, 3);
        db.Database.ExecuteSqlRaw("update MosaikOutbox set Job = x'ff' where Position = 2");
        db.Database.CommitTransaction();
        await WaitAsync(40);
        Assert.Contains("overdue jobs for the work queue mails@", Assert.Single(GetFindings()), StringComparison.Ordinal);
        db.Database.ExecuteSqlRaw("delete from MosaikOutbox where Position = 2");
        await WaitAsync(10);
        Assert.Equal([1, 3], _handled);
        db.Database.ExecuteSqlRaw("drop table MosaikOutbox");
        await WaitAsync(40);
        Assert.Contains("ShopContext cannot be read", Assert.Single(GetFindings()), StringComparison.Ordinal);
    });

    [Fact]
    public void A_job_that_nothing_would_forward_is_refused() => Run(async db =>
    {
        using var unregistered = new ShopContext(new DbContextOptionsBuilder<ShopContext>().UseSqlite(db.Database.GetConnectionString()).Options);
        Assert.Contains("AddOutbox<ShopContext>", Assert.Throws<InvalidOperationException>(() => unregistered.Enqueue(_mails, 1)).Message, StringComparison.Ordinal);
        var foreign = (await _world.StartAsync("other", new() { Replicas = 1 })).Jobs.WorkQueue<int>("mails");
        Assert.Throws<InvalidOperationException>(() => db.Enqueue(foreign, 1));
        db.Database.SetConnectionString($"Filename={GetPath("shop")};Default Timeout=5");
        db.Enqueue(_mails, 1);
        db.Database.SetConnectionString($"Data Source={GetPath("tenant")}");
        Assert.Contains("another database", Assert.Throws<InvalidOperationException>(() => db.Enqueue(_mails, 1)).Message, StringComparison.Ordinal);
        db.ChangeTracker.Clear();
    });

    [Fact]
    public async Task A_host_does_not_start_if_the_model_has_no_outbox()
    {
        using var host = Hosts.Build(static services =>
            services.AddDbContext<DbContext>(static options => options.UseSqlite()).AddMosaik("shop", Hosts.FastShutdown).AddOutbox<DbContext>());
        Assert.Contains("AddMosaikOutbox()", (await Assert.ThrowsAsync<InvalidOperationException>(() => host.StartAsync())).Message, StringComparison.Ordinal);
    }

    private void Run(Func<ShopContext, Task> test) => _world.Run(() => RunClusterAsync(test), TimeSpan.FromMinutes(10));

    private async Task RunClusterAsync(Func<ShopContext, Task> test, NetworkOptions? settings = null)
    {
        using var nodeLog = LoggerFactory.Create(logging => logging.AddProvider(_log).SetMinimumLevel(LogLevel.None).AddFilter("Mosaik.Jobs", LogLevel.Warning));
        _node = await _world.StartAsync("shop", (settings ?? new() { Replicas = 1 }) with { LoggerFactory = nodeLog });
        _mails = _node.Jobs.WorkQueue<int>("mails");
        _ = _mails.ProcessAsync(HandleAsync, new() { Concurrency = 1 });
        await _mails.When.Online();

        // Only the outbox's hosted service is started, because the simulation provides the node.
        IServiceCollection services = new ServiceCollection();
        services.AddMosaik("shop").AddOutbox<ShopContext>().AddOutbox<ShopContext>();
        var outbox = services.Last(static service => service.ServiceType == typeof(IHostedService));
        services.AddSingleton(_node).AddLogging(logging => logging.AddProvider(_log).AddFilter("Microsoft", static level => level == LogLevel.Information));
        services.AddDbContext<ShopContext>(options =>
            options.UseSqlite($"Data Source={GetPath("shop")};Pooling=false").AddInterceptors(new StepInterceptor(step => _onStep(step))));
        await using var provider = services.BuildServiceProvider(validateScopes: true);
        using var scope = provider.CreateScope();
        var db = scope.ServiceProvider.GetRequiredService<ShopContext>();
        db.Database.EnsureCreated();
        await ((IHostedLifecycleService)outbox.ImplementationFactory!(provider)).StartedAsync(default); // AddOutbox registers a factory
        await WaitAsync(0.1);
        _log.Warnings.Clear(); // the queue has warned that it has no data directory
        await test(db);
    }

    private Task HandleAsync(Job<int> job, CancellationToken stop)
    {
        _handled.Add(job.Value);
        return Task.CompletedTask;
    }

    private async Task SaveAsync(ShopContext db, params int[] ids)
    {
        foreach (var id in ids)
            db.Enqueue(_mails, id);
        await db.SaveChangesAsync();
        db.ChangeTracker.Clear();
        await WaitAsync(0.5);
    }

    private IEnumerable<string> GetFindings() =>
        _node.Local.Findings.GetFindings().Where(static finding => finding.Code == "outbox-stuck").Select(static finding => $"{finding.Summary} {finding.Cause}");

    private string GetPath(string database) => Path.Combine(_folder.FullName, database);

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));
}
