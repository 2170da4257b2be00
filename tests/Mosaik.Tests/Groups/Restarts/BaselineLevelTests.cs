using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Queues, tables and databases activate the feature levels of the previous release by themselves.</summary>
public sealed class BaselineLevelTests : IDisposable
{
    private const int PeriodSeconds = 5;

    private static readonly (int, int, int) Baseline = (3, 4, 3), Initial = (1, 1, 1);

    private readonly StoredWorld _stored = new();
    private readonly List<long> _runs = [];
    private Host[] _hosts = [];

    public void Dispose() => _stored.Dispose();

    [Theory, InlineData(1), InlineData(3)]
    public void A_new_group_has_its_level_without_a_call_and_then_stays_idle_and_unwritten(int replicas) => _stored.Run(async () =>
    {
        var apps = await StartAsync(replicas, isPreviousRelease: false);
        await UntilLevelsAsync(Baseline, apps);
        await _stored.World.DelayAsync(5);
        var positions = GetPositions();
        await _stored.World.DelayAsync(120);

        Assert.Equal(positions, GetPositions());
        Assert.All(_hosts.SelectMany(static host => host.Node.Groups.Drivers), static driver => Assert.True(driver.Status.Current.Core.IsUnwritten));
        Assert.DoesNotContain(_hosts.SelectMany(static host => host.Log.Lines), static line => line.Id == 4320);
        await apps[0].Queue.EnqueueAsync(0);
        Assert.Equal(2, apps[0].Queue.Driver.Read(static replica => replica.FeatureLevel));

        LogCursor[] GetPositions() => [.. _hosts[0].Node.Groups.Drivers.Select(static driver => driver.Status.Current.Core.LastLogEntry)];
    });

    [Theory, InlineData(false), InlineData(true)]
    public void The_first_calls_may_need_the_highest_levels(bool isPreviousReleaseLeading) => _stored.Run(async () =>
    {
        var apps = await StartAsync(3, isPreviousReleaseLeading);
        if (isPreviousReleaseLeading)
        {
            await UntilCompleteAsync(apps);
            apps[0] = await RestartAsync(_hosts[0]);
        }

        await UseAllFeaturesAsync(apps[0]);
    });

    [Theory, InlineData(0), InlineData(1), InlineData(2)]
    public void A_voter_that_dies_as_soon_as_a_group_exists_blocks_no_feature(int victim) => _stored.Run(async () =>
    {
        var apps = await StartAsync(3, isPreviousRelease: false);
        while (!apps.All(static app => app.Host.Node.Groups.Drivers.All(static driver => !driver.Status.Current.Core.Committed.IsZero)))
            await _stored.World.DelayAsync(0.001);
        await _stored.CutPowerAsync(_hosts[victim]);

        apps = [.. apps.Where((_, i) => i != victim)];
        await UseAllFeaturesAsync(apps[0]);
        await UntilLevelsAsync(Baseline, apps);
    });

    [Fact]
    public void A_directory_of_the_previous_release_needs_no_absent_voter() => _stored.Run(async () =>
    {
        await WriteAtLevelOneAsync();
        App[] apps = [await RestartAsync(_hosts[0]), await RestartAsync(_hosts[1])];
        await UntilLevelsAsync(Baseline, apps);
        await UseAllFeaturesAsync(apps[1]);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_voter_of_an_unknown_level_postpones_only_the_activation(bool isReplaced) => _stored.Run(async () =>
    {
        var groupIds = await WriteAtLevelOneAsync();
        foreach (var folder in _hosts.SelectMany(host => groupIds.Select(host.FolderOf)))
            TextFile.WriteText(folder, VotersFile.FileName, VotersFile.Format([.. VotersFile.Read(folder).Select(static voter => voter with { MaxLevel = 1 })]));
        App[] apps = [await RestartAsync(_hosts[0]), await RestartAsync(_hosts[1])];
        Array.ForEach(apps, RunSchedule);
        await apps[0].Table.SetAsync(2, 2);
        await apps[0].Shop.Rows.SetAsync(2, 2);
        await AssertScheduleRunsAsync();
        Assert.All(apps, static app => Assert.Equal(Initial, app.Levels));

        if (isReplaced)
            _hosts[2].Disk = _stored.NewDisk();
        apps = [.. apps, await RestartAsync(_hosts[2])];
        RunSchedule(apps[2]);
        await UntilLevelsAsync(Baseline, apps);
        await AssertScheduleRunsAsync();
        Assert.Equal((2, 2), (apps[2].Table.Count, apps[2].Shop.Rows.Count));
    });

    [Fact]
    public void A_schedule_runs_each_occurrence_once_through_an_update_and_a_rollback() => _stored.Run(async () =>
    {
        var apps = await StartAsync(3, isPreviousRelease: true);
        Array.ForEach(apps, RunSchedule);
        await AssertScheduleRunsAsync();
        Assert.Equal(1, apps[0].Queue.Driver.Read(static replica => replica.FeatureLevel));

        foreach (var isRollback in (bool[])[false, true])
        {
            foreach (var (i, host) in _hosts.Index())
            {
                RunSchedule(apps[i] = await RestartAsync(host, isRollback));
                await UntilCompleteAsync(apps);
            }

            await UntilLevelsAsync(Baseline, apps);
            await AssertScheduleRunsAsync();
            Assert.Null(apps[0].Queue.Driver.Read(static replica => replica.FindLevelOneProgress("tick")));
        }

        Assert.All(_runs.Order().Zip(_runs.Order().Skip(1)), static pair => Assert.Equal(PeriodSeconds, pair.Second - pair.First));
    });

    private static async Task UseAllFeaturesAsync(App app)
    {
        var (canceled, removed) = (app.Queue.CancelAsync("none").AsTask(), app.Table.RemoveRangeAsync(0, 10).AsTask());
        var scheduled = app.Queue.SetScheduleAsync("yearly", "0 0 1 1 *", 0).AsTask();
        await app.Table.TransactAsync(t =>
        {
            t.Cancel(app.Queue, "job");
            t.Enqueue(app.Queue, 1, new() { Id = "job" });
        });
        await Task.WhenAll(canceled, removed, scheduled);
        Assert.Equal(JobState.Waiting, (await app.Queue.GetStatusAsync("job"))?.State);
    }

    /// <summary>Runs and stops a cluster of the previous release, and returns the ids of its groups.</summary>
    private async Task<GroupId[]> WriteAtLevelOneAsync()
    {
        var apps = await StartAsync(3, isPreviousRelease: true);
        await UntilCompleteAsync(apps);
        await apps[0].Table.SetAsync(1, 1);
        await apps[0].Shop.Rows.SetAsync(1, 1);
        apps[0].DeclareSchedule();
        await _stored.World.DelayAsync(2);
        Assert.Equal(Initial, apps[0].Levels);
        await _stored.CutPowerAsync(_hosts);
        return [apps[0].Queue.Driver.Group.Id, apps[0].Table.SharedInstance.Group.Id, apps[0].Shop.Instance.Group.Id];
    }

    private async Task<App[]> StartAsync(int replicas, bool isPreviousRelease)
    {
        _hosts = await _stored.StartAsync(replicas);
        foreach (var host in _hosts)
        {
            await _stored.StopAsync(host);
            (host.Replicas, host.SkipsBaselineLevels) = (replicas, isPreviousRelease);
            await _stored.StartAsync(host);
        }

        var apps = Array.ConvertAll(_hosts, static host => new App(host));
        await _stored.DiscoverAllAsync();
        return apps;
    }

    private async Task<App> RestartAsync(Host host, bool isPreviousRelease = false)
    {
        if (host.Running is not null)
            await _stored.StopAsync(host);
        host.SkipsBaselineLevels = isPreviousRelease;
        await _stored.StartAsync(host);
        var app = new App(host);
        await _stored.DiscoverAllAsync();
        return app;
    }

    private void RunSchedule(App app)
    {
        app.DeclareSchedule();
        _ = app.Queue.ProcessAsync((job, _) =>
        {
            _runs.Add(job.Value);
            return Task.CompletedTask;
        });
    }

    private async Task AssertScheduleRunsAsync()
    {
        var expectedCount = _runs.Count + 3;
        await _stored.World.UntilAsync(() => _runs.Count >= expectedCount, 30, "the schedule runs");
        Assert.Distinct(_runs);
    }

    private Task UntilCompleteAsync(App[] apps) => _stored.World.UntilAsync(
        () => apps.All(static app => app.Host.Node.Groups.Drivers.All(static driver => driver.Status.Current.Core.IsVoterSetComplete)), 60, "all voters are present");

    private Task UntilLevelsAsync((int, int, int) levels, App[] apps) =>
        _stored.World.UntilAsync(() => apps.All(app => app.Levels == levels), 120, "the levels are active");

    private sealed class App(Host host)
    {
        public Host Host => host;

        public WorkQueue<long> Queue { get; } = host.Node.Jobs.WorkQueue<long>("jobs");

        public Table<int, int> Table { get; } = host.Node.Collections.Table<int, int>("table");

        public Shop Shop { get; } = host.Node.Collections.Database("shop", static schema => new Shop(schema));

        public (int Queue, int Table, int Database) Levels => (
            Queue.When.Status.Current.Core.ActiveLevel,
            Table.SharedInstance.Group.When.Status.Current.Core.ActiveLevel,
            Shop.Instance.Group.When.Status.Current.Core.ActiveLevel);

        public void DeclareSchedule() =>
            Queue.DeclareSchedules("app", (ScheduleDeclaration.Create("tick", $"*/{PeriodSeconds} * * * * *"), static at => at.ToUnixTimeSeconds()));
    }

    private sealed class Shop(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Rows { get; } = schema.Table<int, int>("rows");
    }
}
