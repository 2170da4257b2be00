using System.Net;
using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Hosting.Driver;
using Mosaik.Jobs;
using Mosaik.Networking;

namespace Mosaik.Hosting.Tests;

/// <summary>A host without settings under a debugger, a test's clock and build tools.</summary>
public sealed class DevelopmentTests : ClusterHosts
{
    private readonly Channel<string> _jobs = Channel.CreateUnbounded<string>();

    [Fact]
    public async Task A_table_and_a_job_need_no_setting_and_the_data_survives_a_restart()
    {
        using (var first = await StartAsync("Development", builder => AddApplication(builder)))
        {
            await Get<Table<string, int>>(first).SetAsync("apple", 3);
            await Get<WorkQueue<string>>(first).EnqueueAsync("hello");
            Assert.Equal("hello", await ReadJobAsync());
            Assert.All(Get<Network>(first).Local.Address.EndPoints, static address => Assert.True(IPAddress.IsLoopback(address.Address)));
            await first.StopAsync();
        }

        Assert.Contains(Path.Combine(Root.FullName, ".mosaik", "shop"), Assert.Single(Log, static line => !line.Contains("thread pool", StringComparison.Ordinal)), StringComparison.Ordinal);
        using var second = await StartAsync("Development", builder => AddApplication(builder));
        Assert.Equal(3, Get<Table<string, int>>(second).Find("apple")?.Value);
        Assert.Empty(Log.Warnings);
    }

    [Fact]
    public async Task A_fake_clock_drives_lifetimes_delays_and_schedules()
    {
        var clock = new FakeTimeProvider();
        using var host = await StartAsync("Development", builder =>
        {
            builder.Services.AddSingleton<TimeProvider>(clock);
            AddApplication(builder).AddRecurringJob("nightly", "0 3 * * *", static at => $"report at {at.Hour}");
        });
        var (table, queue, cache) = (Get<Table<string, int>>(host), Get<WorkQueue<string>>(host), Get<Network>(host).Collections.Cache<string, int>("prices"));
        await table.SetAsync("hold", 1, TimeSpan.FromHours(1));
        await cache.SetAsync("apple", 1, TimeSpan.FromHours(1));
        await queue.EnqueueAsync("later", new JobOptions { Delay = TimeSpan.FromHours(1) });

        clock.Advance(TimeSpan.FromHours(1) - TimeSpan.FromMilliseconds(1));
        await queue.EnqueueAsync("now");
        Assert.Equal("now", await ReadJobAsync());
        Assert.NotNull(await table.GetAsync("hold"));
        Assert.True(cache.TryGetValue("apple", out _));

        var expired = table.When.Updated();
        clock.Advance(TimeSpan.FromMilliseconds(1));
        Assert.Equal("later", await ReadJobAsync());
        await expired.WaitAsync().AsTask().WaitAsync(BusyMachine.Timeout);
        Assert.Null(await table.GetAsync("hold"));
        Assert.False(cache.TryGetValue("apple", out _));

        clock.Advance(TimeSpan.FromHours(2));
        Assert.Equal("report at 3", await ReadJobAsync());
        Assert.Empty(Log.Warnings);
        Assert.Empty(Root.GetFileSystemInfos());
    }

    [Fact]
    public async Task A_schedule_fires_if_the_fake_clock_advances_directly_after_the_start()
    {
        var clock = new FakeTimeProvider();
        using var host = await StartAsync("Development", builder =>
        {
            builder.Services.AddSingleton<TimeProvider>(clock);
            AddApplication(builder).AddRecurringJob("nightly", "0 3 * * *", static _ => "report");
        });
        clock.Advance(TimeSpan.FromHours(3));
        Assert.Equal("report", await ReadJobAsync());
    }

    [Theory]
    [InlineData("GetDocument.Insider"), InlineData("ef")]
    public async Task A_build_tool_uses_neither_the_port_nor_the_data_of_the_running_service(string tool)
    {
        using var service = await StartAsync("Development", builder => AddApplication(builder), "DataDirectory=data");
        await Get<Table<string, int>>(service).SetAsync("apple", 3);
        using var build = await StartAsync(
            "Production",
            builder =>
            {
                builder.Services.AddSingleton(new EntryAssembly(tool)).AddDataProtection().PersistKeysToMosaik();
                AddApplication(builder);
            },
            "DataDirectory=data", "Collections:stock:IsStored=true", $"Listen={Get<Network>(service).Local.Address.EndPoints.First()}");
        await Get<WorkQueue<string>>(build).EnqueueAsync("from the build");
        Assert.Null(await Get<Table<string, int>>(build).GetAsync("apple"));
        await Get<WorkQueue<string>>(service).EnqueueAsync("from the service");
        Assert.Equal("from the service", await ReadJobAsync());
    }

    [Fact]
    public async Task A_deployment_in_the_Development_environment_must_state_its_replicas()
    {
        Assert.Equal("Mosaik:Replicas", (await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync("Development", AddPod))).Property);
        (await StartAsync("Development", AddPod, "Replicas=1")).Dispose();
        await File.WriteAllTextAsync(Path.Combine(Root.FullName, "Shop.csproj"), "");
        using var workspace = await StartAsync("Development", AddPod);

        static void AddPod(IHostApplicationBuilder builder)
        {
            builder.Configuration["KUBERNETES_SERVICE_HOST"] = "127.0.0.1";
            AddShop(builder);
        }
    }

    [Fact]
    public void A_remote_backup_needs_an_allowance()
    {
        var origin = new StartOrigin { IsDevelopment = true, FindStorageRules = static () => ClusterRequirements.StorageRules };
        var options = new NetworkOptions { Replicas = 1, DataDirectory = Root.FullName, Backup = "s3://bucket/shop", Origin = origin };
        var error = Assert.Throws<MosaikConfigurationException>(() => ClusterRequirements.Apply(options));
        Assert.Contains("[DevelopmentBackup]", error.Message, StringComparison.Ordinal);
        ClusterRequirements.Apply(options with { Allow = Allowances.DevelopmentBackup });
        ClusterRequirements.Apply(options with { Backup = "file:///backups" });
    }

    [Fact]
    public async Task A_second_start_of_the_project_fails_and_leaves_the_first_intact()
    {
        using var first = await StartAsync("Development", builder => AddApplication(builder));
        var error = await Assert.ThrowsAnyAsync<Exception>(() => StartAsync("Development", builder => AddApplication(builder)));
        Assert.Matches($"^Mosaik:DataDirectory .* is in use by another node, in process {Environment.ProcessId} .*$", error.ToString());
        Assert.True(File.Exists(Path.Combine(Root.FullName, ".mosaik", "shop", "address")));
        await Get<Table<string, int>>(first).SetAsync("apple", 3);
    }

    [Fact]
    public void A_sole_node_honors_the_lease_of_a_process_that_joined_and_lost_its_connection()
    {
        var lease = TimeSpan.FromSeconds(10);
        var tracker = new LeaseTracker(1, lease) { SoleHolder = 1 };
        tracker.SoleHolder = null;
        tracker.OnRenewed(2, lease, lease, lease);
        tracker.SoleHolder = 1;
        Assert.Empty(tracker.GetExpired(1.5 * lease));
        Assert.Single(tracker.GetExpired(3 * lease));
    }

    private Task<string> ReadJobAsync() => _jobs.Reader.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout);

    private WorkQueueBuilder<string> AddApplication(IHostApplicationBuilder builder)
    {
        builder.Services.AddSingleton(_jobs);
        AddShop(builder).AddTable<string, int>("stock"); // as a separate module would
        return builder.AddMosaikCluster("shop").AddWorkQueue<string>("mails").AddWorker<Recorder>();
    }

    private sealed class Recorder(Channel<string> jobs) : IWorker<string>
    {
        public Task RunAsync(Job<string> job, CancellationToken cancellationToken) => jobs.Writer.WriteAsync(job.Value, cancellationToken).AsTask();
    }
}
