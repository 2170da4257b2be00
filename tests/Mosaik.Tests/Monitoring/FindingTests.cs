using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Jobs;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Tests.Diagnostics;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Monitoring;

/// <summary>The findings of modules, and their way into the status, the log, the metrics and readiness.</summary>
public sealed class FindingTests : IDisposable
{
    private const string Healthy = "The network is healthy.";

    private readonly WatchedShop _shop = new(1);

    public void Dispose() => _shop.Dispose();

    [Theory, InlineData("backup-lag", 30), InlineData("migration-pending", 600)]
    public void The_status_the_log_and_the_metrics_report_the_same_finding(string code, int delay) => _shop.World.Run(async () =>
    {
        using var log = new ListLogger();
        using var meters = new OneMeter();
        var gauges = new Dictionary<string, long>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Meter == meters.Meter && instrument.Name.StartsWith("mosaik.health", StringComparison.Ordinal))
                self.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, value, tags, _) => gauges[string.Join(' ', tags[1..].ToArray().Select(static tag => tag.Value))] = value);
        listener.Start();
        (await _shop.StartAsync("web-1", configure: o => o with { ReportsHealth = true, LoggerFactory = log, MeterFactory = meters })).Groups.Join(Mosaik.Groups.GroupKey.FromSecret("g"));
        (await _shop.StartAsync("web-2")).Groups.Join(Mosaik.Groups.GroupKey.FromSecret("g"));
        using (_shop["web-2"].Local.Findings.Register(() => [new Finding(code, FindingLevel.Degraded, "It lags.", "\e[2J.", "Loss.", "Repair.")]))
        {
            await _shop.DelayAsync(delay);
            Assert.Equal((1, 1), (gauges[""], gauges[$"{code} degraded"]));
            Assert.DoesNotContain(log.Lines, static line => line.Level >= LogLevel.Warning);
            await _shop.DelayAsync(30);
            var problem = Assert.Single((await _shop.WatchAsync()).Health.Problems);
            Assert.Equal((code, @"\u001B[2J. Reported by web-2."), (problem.Code, problem.Cause));
            Assert.Equal(
                $"Health finding {code}: It lags. Cause: {problem.Cause} Impact: Loss. Fix: Repair.", Assert.Single(log.Lines, static line => line.Level >= LogLevel.Warning).Text);
        }

        await _shop.WaitForHeadlineAsync(Healthy);
        await _shop.DelayAsync(12);
        Assert.All(gauges.Values, static value => Assert.Equal(0, value));
        Assert.Single(log.Lines, static line => line.Id == 9341);
    });

    [Fact]
    public void A_failing_source_is_a_finding_and_notices_do_not_displace_it()
    {
        var sources = new FindingSources();
        using var notices = sources.Register(static () => Enumerable.Range(0, 100).Select(static n => new Finding("many", FindingLevel.Notice, $"{n}", "", "", "")));
        using var broken = sources.Register(static () => throw new FormatException());
        Assert.Equal((FindingSources.MaxFindings, "check-failed"), (sources.GetFindings().Count, sources.GetFindings()[0].Code));
    }

    [Fact]
    public void A_stopped_migration_is_not_reported_as_a_rollout_in_progress() => _shop.World.Run(async () =>
    {
        await _shop.StartOrdersAsync();
        var options = WatchedShop.ThreeVoters with
        {
            Migration = CollectionMigration.FromMap<string, int, long>("carts", static _ => throw new FormatException(), static _ => WatchedShop.ThreeVoters),
        };
        var next = (await _shop.StartAsync("orders-4")).Collections.Map<string, long>("carts-2", options);
        await _shop.DelayAsync(20);
        var health = (await _shop.WatchAsync()).Health;
        var problem = Assert.Single(health.Problems.Concat(health.Notices));
        Assert.Equal("The migration to 'carts-2' has stopped.", problem.Summary);
        Assert.Equal("'carts-2': the conversion has failed, and nothing was changed. Reported by orders-4.", problem.Cause);
        Assert.Equal("See log event 5032, then correct the function or roll back.", problem.Fix);
        await next.DisposeAsync();
        await _shop.WaitForHeadlineAsync(Healthy, 20);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_lost_quorum_is_known_to_affect_all_replicas_only_if_the_other_voters_have_left(bool haveLeft) => _shop.World.Run(async () =>
    {
        await _shop.StartOrdersAsync(hasDisks: true);
        await _shop.DelayAsync(2);
        await _shop["orders-2"].DisposeAsync();
        if (haveLeft)
            await _shop["orders-3"].DisposeAsync();
        else
            _shop.Partition(["orders-1"], ["orders-3"]);
        await _shop.DelayAsync(20);
        var readiness = _shop["orders-1"].CheckReadiness();
        Assert.Equal((false, haveLeft), (readiness.IsReady, readiness.IsOutageShared));

        // A new replica has no data, and must hold up a rollout.
        (await _shop.StartAsync("orders-4")).Collections.Map<string, int>("carts", WatchedShop.ThreeVoters);
        await _shop.DelayAsync(3);
        Assert.False(_shop["orders-4"].CheckReadiness().IsOutageShared);
    });

    [Fact]
    public void A_leader_that_commits_nothing_is_reported() => _shop.World.Run(async () =>
    {
        var (diskLatency, maps) = (0.001, new List<Map<int, int>>());
        foreach (var name in (string[])["a", "b", "c"])
        {
            var node = await _shop.StartAsync(name, hasDisk: true, configure: o => o with { Disk = o.Disk with { Latency = () => _shop.DelayAsync(Leads(name) ? 0.001 : diskLatency) } });
            maps.Add(node.Collections.Map<int, int>("carts", WatchedShop.ThreeVoters with { WriteTimeout = TimeSpan.FromMinutes(1) }));
        }

        await maps[0].SetAsync(1, 1);
        await _shop.DelayAsync(15);
        var leader = _shop[((string[])["a", "b", "c"]).Single(Leads)].Local.Findings;
        diskLatency = 25;
        var write = maps[0].SetAsync(2, 2).AsTask();
        await _shop.DelayAsync(8);
        Assert.Empty(leader.GetFindings());
        await _shop.DelayAsync(4);
        Assert.Equal("'carts' cannot commit writes.", Assert.Single(leader.GetFindings()).Summary);
        Assert.Equal("disk-stalled", Assert.Single((await _shop.WatchAsync()).Health.Problems).Code);
        diskLatency = 0.001;
        await write;
        await _shop.WaitForHeadlineAsync(Healthy);

        bool Leads(string name) => maps.Count == 3 && _shop[name].Groups.Drivers[0].Status.Current.IsLeader;
    });

    [Fact]
    public void Jobs_are_judged_by_their_outcomes()
    {
        var idle = new ConsumerGroupStatistics { Name = "mail", Workers = 1 };
        var backlog = idle with { Waiting = 9, OldestAge = TimeSpan.FromMinutes(2) };
        var failing = idle with { Delayed = 1, FailuresSinceCompletion = 5, LastError = "System.IO.IOException: ann@shop" };
        (string Codes, ConsumerGroupStatistics Group)[] cases =
        [
            ("", idle), ("jobs-failing", failing), ("", failing with { FailuresSinceCompletion = 4 }), ("", failing with { Delayed = 0 }),
            ("jobs-failing", failing with { Delayed = 0, DeadLetters = 1 }), ("jobs-stalled", backlog), ("", backlog with { CompletedPerSecond = 1 }),
            ("jobs-paused", backlog with { IsPaused = true }), ("", Run(backlog, 9)), ("jobs-hung", Run(backlog, 10)), ("", Run(idle, 59)), ("jobs-hung", Run(idle, 60)),
            ("", idle with { Bytes = 89, MaxBytes = 100 }), ("queue-full", idle with { Bytes = 90, MaxBytes = 100 }),
        ];
        Assert.All(cases, static item => Assert.Equal(item.Codes, string.Join(' ', Evaluate(item.Group).Select(static finding => finding.Code))));
        Assert.Equal("The last 5 attempts have failed, most recently with System.IO.IOException.", Evaluate(failing).Single().Cause);
        Assert.Equal("The last 5 attempts have failed.", Evaluate(failing with { LastError = "ann@shop got an Exception" }).Single().Cause);

        static IEnumerable<Finding> Evaluate(ConsumerGroupStatistics group) => ConsumerGroupHealth.Evaluate("events", group, new NetworkOptions().HungJobThreshold);
        static ConsumerGroupStatistics Run(ConsumerGroupStatistics group, int minutes) => group with { Running = 1, OldestRunningAge = TimeSpan.FromMinutes(minutes) };
    }

    [Fact]
    public void The_alert_rules_and_the_log_tolerate_the_same_findings_during_a_deployment()
    {
        var rules = File.ReadAllText(Repository.PathOf("docs", "alerts.yaml"));
        Assert.All((string[])["=~", "!~"], match => Assert.Contains($"code{match}\"{string.Join('|', ProblemTracker.DeploymentCodes)}\"", rules, StringComparison.Ordinal));
    }
}
