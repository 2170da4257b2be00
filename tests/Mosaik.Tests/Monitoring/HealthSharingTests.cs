using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Monitoring;

/// <summary>In a large cluster, one voter polls the members and shares its assessment with them.</summary>
public sealed class HealthSharingTests : IDisposable
{
    private const int NodeCount = 7;

    private readonly WatchedShop _shop = new(1);
    private readonly Dictionary<string, ListLogger> _logs = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _reportCounts = new(StringComparer.Ordinal);

    public void Dispose() => _shop.Dispose();

    [Fact, Slow]
    public void Every_node_logs_a_finding_although_only_one_node_polls() => _shop.World.Run(async () =>
    {
        await StartAsync();
        var before = _reportCounts.Values.Sum();
        await _shop.DelayAsync(20);

        // In each of the four intervals, every node reads its own report, and the evaluator reads the others.
        Assert.InRange(_reportCounts.Values.Sum() - before, 3 * ((2 * NodeCount) - 1), 4 * ((2 * NodeCount) - 1));
        using (RegisterFinding(GetStandby()))
        {
            await _shop.DelayAsync(50);
            Assert.All(_logs.Values, static log => Assert.Single(FindLines(log, 9340, "backup-lag")));
        }

        await _shop.DelayAsync(20);
        Assert.All(_logs.Values, static log => Assert.Single(FindLines(log, 9341, "backup-lag")));
    });

    [Fact, Slow]
    public void Another_node_reports_the_evaluators_failure_and_continues_its_findings() => _shop.World.Run(async () =>
    {
        await StartAsync();
        using var finding = RegisterFinding(GetStandby());
        await _shop.DelayAsync(50);
        var evaluator = GetVoters().MinBy(name => _shop[name].Local.Id)!; // the group has voters
        _shop.World.Crash(_shop[evaluator]);
        _logs.Remove(evaluator);
        await _shop.DelayAsync(65);
        Assert.All(_logs.Values, log => Assert.Contains(FindLines(log, 9340, "node-down"), line => line.Contains(evaluator, StringComparison.Ordinal)));
        Assert.All(_logs.Values, static log => Assert.Empty(FindLines(log, 9341, "backup-lag")));
    });

    [Fact, Slow]
    public void A_standby_reports_a_voter_that_only_it_cannot_reach() => _shop.World.Run(async () =>
    {
        await StartAsync();
        var (standby, voter) = (GetStandby(), GetVoters().MaxBy(name => _shop[name].Local.Id)!); // the group has voters
        _shop.Partition([standby], [voter]);
        await _shop.DelayAsync(60);
        Assert.Contains(FindLines(_logs[standby], 9340, "partition"), line => line.Contains(voter, StringComparison.Ordinal));
    });

    [Fact]
    public void An_evaluator_whose_evaluation_is_blocked_stops_offering_its_last_assessment() => _shop.World.Run(async () =>
    {
        var node = await _shop.StartAsync("web-1");
        var (interval, healthy) = (TimeSpan.FromSeconds(5), new HealthAssessment([]));
        var sharing = new HealthSharing(node.Local.Id, interval);
        for (var round = 0; round < 2; round++)
        {
            sharing.SelectPeers(node.Monitor.Here, [], interval * round);
            sharing.Combine(healthy, interval * round);
        }

        Assert.Same(healthy, sharing.GetOffer(interval * 3)?.Assessment);
        Assert.Null(sharing.GetOffer(interval * 4));
        sharing.Combine(healthy, interval * 5);
        Assert.NotNull(sharing.GetOffer(interval * 5));
    });

    [Fact]
    public void An_offer_fits_the_request_limit_of_earlier_releases()
    {
        var request = new StatusRequest(StatusDepth.Details, TimeSpan.FromSeconds(120), ulong.MaxValue) { Offer = AssessmentOffer.Present };
        var bytes = request.Encode(NetworkId.From("shop"));
        Assert.InRange(bytes.Length, 0, 64);
        Assert.Equal(request, StatusRequest.Read(bytes.AsSpan(UniqueId.Length)));
        Assert.Equal(request with { Offer = AssessmentOffer.None }, StatusRequest.Read(bytes.AsSpan(UniqueId.Length..^1)));
    }

    [Fact]
    public void The_largest_assessment_keeps_its_problems_and_fits_a_message()
    {
        var text = new string('\u20ac', 1000);
        var notices = Enumerable.Repeat(new Problem(Level.Healthy, text, text, text, text) { Code = text }, 100);
        var problem = new Problem(Level.Unhealthy, "Summary.", "Cause.", "Impact.", "Fix.") { Code = "quorum-lost" };
        var bytes = new SharedAssessment(IsFromVoter: true, SharedAssessment.CreateAssessment(notices.Append(problem))).EncodeFindings();
        Assert.InRange(bytes.Length, 0, WireProtocol.Status.MaxInboundPayload);
        Assert.Equal(problem, Assert.Single(SharedAssessment.DecodeFindings(bytes)?.Problems ?? []));
        Assert.Null(SharedAssessment.DecodeFindings(bytes.AsSpan(0, 20)));
    }

    private static IEnumerable<string> FindLines(ListLogger log, int id, string code) =>
        log.Lines.Where(line => line.Id == id && line.Text.StartsWith($"Health finding {code}", StringComparison.Ordinal)).Select(static line => line.Text);

    private IDisposable RegisterFinding(string node) =>
        _shop[node].Local.Findings.Register(static () => [new Finding("backup-lag", FindingLevel.Degraded, "It lags.", "Cause.", "Loss.", "Repair.")]);

    private IEnumerable<string> GetVoters() =>
        _logs.Keys.Where(name => _shop[name].Monitor.Here.Groups[0].Persistence?.Voters.Contains(_shop[name].Local.Id) == true);

    private string GetStandby() => _logs.Keys.Except(GetVoters(), StringComparer.Ordinal).Last();

    private async Task StartAsync()
    {
        foreach (var name in Enumerable.Range(1, NodeCount).Select(static number => $"web-{number}"))
        {
            var log = _logs[name] = new ListLogger();
            var node = await _shop.StartAsync(name, configure: options => options with { ReportsHealth = true, LoggerFactory = log });
            node.Collections.Map<string, int>("carts", WatchedShop.ThreeVoters);
            _ = node.Local.Findings.Register(() =>
            {
                _reportCounts[name] = _reportCounts.GetValueOrDefault(name) + 1;
                return [];
            });
            await _shop.DelayAsync(1);
        }

        await _shop.DelayAsync(25);
    }
}
