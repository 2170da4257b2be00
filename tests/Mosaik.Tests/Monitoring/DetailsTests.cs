using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Monitoring;
using Mosaik.Monitoring.Protocol;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Monitoring;

/// <summary>The names, details and events in status reports: what nodes record, report and withhold.</summary>
public sealed class DetailsTests
{
    private static readonly PeerId Peer = SecretKey.FromText("told").PeerId, Other = SecretKey.FromText("other").PeerId;
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private static readonly NodeFigures Plain = new()
    {
        Peer = Peer,
        Uptime = 9 * Second,
        Streams = [new StreamFigures { Id = "s", IsProducer = true }],
        Groups = [new GroupFigures { Id = "g", Leader = Peer, Persistence = new PersistenceStatus([Peer, Other], null) }],
    };

    private static readonly NodeDetails Details = new()
    {
        CpuTime = Second,
        WorkingSetBytes = 5,
        Findings = [new("a", FindingLevel.Unhealthy, "s", "c", "i", "f") { Group = "g" }, new("b", FindingLevel.Notice, "s", "", "", "")],
        Tags = [("ams", "ams")],
        Streams = [new StreamDetails("prices", [new ConsumerDetails(Other, 1, 2, 3 * Second, Second)])],
        Groups = [new GroupDetails("倉庫", 2, 1, 1, Second, 4, 2 * Second, 100)],
        Probes = [new PeerProbeResult(Other, PeerProbeState.Unresponsive, Second) { Reason = OutageReason.OtherIdentity, Name = "web-1", Rtt = Second }],
        Events =
        [
            new NodeEvent(NodeEventKind.IdentityFree) { Sequence = 1 },
            new NodeEvent(NodeEventKind.NewLeader, Other) { Sequence = 2, At = Second, OtherPeer = Peer, Subject = UniqueId.From("g"), SubjectName = "g", PeerName = "p", Number = 3, Text = "t" },
        ],
        Configuration = new NodeConfiguration
        {
            Zone = "west",
            SeedCount = 1,
            Faults = [new(ContactFaultKind.DifferentKey, "10.0.0.3:7001") { Peer = Other, LastSeenAt = Second }, new(ContactFaultKind.NameNotResolved, "dns:shop:7001") { Detail = "no", FirstSeenAt = Second }],
            Groups = [new(5, 3, AllowBootstrap: true)],
            SuspendedGroups = [new("h", SuspensionCause.DefinitionConflict, "it differs") { Name = "h", Type = "Set<String>", Store = "h", ConfiguredVoterCount = 3 }, new("i", SuspensionCause.Rejoining, "full")],
        },
    };

    [Fact]
    public void Details_are_appended_after_the_fields_that_earlier_versions_read()
    {
        var bytes = StatusCodec.Encode(Plain with { Name = "orders-1", Details = Details });
        Assert.True(bytes.AsSpan().StartsWith(StatusCodec.Encode(Plain)));
        Assert.True(StatusCodec.TryDecode([.. bytes, 0xbf, 1], Peer, out var read));
        var details = Assert.IsType<NodeDetails>(read.Details);
        Assert.Equal(("orders-1", Second, 5, "prices"), (read.Name, details.CpuTime, details.WorkingSetBytes, details.Streams[0].Name));
        Assert.Equal(Details.Findings, details.Findings);
        Assert.Equal(Details.Tags, details.Tags);
        Assert.Equal(Details.Streams[0].Consumers, details.Streams[0].Consumers);
        Assert.Equal(Details.Groups, details.Groups);
        Assert.Equal(Details.Probes, details.Probes);
        Assert.Equal(Details.Events, details.Events);
        Assert.Equal(Details.Configuration?.Groups, details.Configuration?.Groups);
        Assert.Equal(Details.Configuration?.Faults, details.Configuration?.Faults);
        Assert.Equal(Details.Configuration?.SuspendedGroups, details.Configuration?.SuspendedGroups);
        Assert.Equal(("west", 1), (details.Configuration?.Zone, details.Configuration?.SeedCount));
        Assert.True(bytes.AsSpan().StartsWith(StatusCodec.Encode(Plain with { Name = "orders-1", Details = Details with { Configuration = null } })));
    }

    [Fact]
    public void A_request_starts_with_the_network_id_and_fits_the_limit_of_earlier_versions()
    {
        NetworkId network = "n";
        var question = new StatusRequest(StatusDepth.Details, 7 * Second, ulong.MaxValue);
        var bytes = question.Encode(network);
        Assert.InRange(bytes.Length, 33, 64);
        Assert.Equal(network.ToByteArray(), bytes[..32]);
        Assert.Equal((question, default, default), (StatusRequest.Read(bytes.AsSpan(32)), StatusRequest.Read([]), StatusRequest.Read([1, 2, 3])));
        Assert.Equal(120, StatusRequest.Read([0xd0, 2, 0xff, 0xff, 0x7f, 0]).ProbeDuration.TotalSeconds);
    }

    [Theory]
    [InlineData("\e[2Jred\u202e\n", @"\u001B[2Jred\u202E\u000A")]
    [InlineData("Größe <倉庫> 🍎", "Größe <倉庫> 🍎")]
    public void A_name_is_escaped_and_truncated(string sent, string shown)
    {
        Assert.True(StatusCodec.TryDecode(StatusCodec.Encode(Plain with { Name = sent }), Peer, out var read));
        Assert.Equal(shown, read.Name);
        Assert.True(StatusCodec.TryDecode(StatusCodec.Encode(Plain with { Name = string.Concat(Enumerable.Repeat("🍎", 40)) }), Peer, out read));
        Assert.EndsWith("🍎...", read.Name, StringComparison.Ordinal);
    }

    [Fact, Slow]
    public void Any_decodable_report_gives_a_sanitized_overview()
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            var entries = new[] { await shop.StartAsync("a", configure: static o => o with { SecretKey = SecretKey.FromText("told") }), await shop.StartAsync("b", configure: static o => o with { SecretKey = SecretKey.FromText("other") }) }
                .Select(static node => node.Discovery.Me.Entry).ToArray();
            var (core, now, taken) = (new WatchCore("shop", SecretKey.FromText("w").PeerId, "w", []), TimeSpan.Zero, 0);
            foreach (var bytes in Mutator.Mutate(StatusCodec.Encode(Plain with { Name = "a", Details = Details }), 20_000, seed: 8))
            {
                if (!StatusCodec.TryDecode(bytes, Peer, out var status) || ++taken % 20 != 0)
                    continue;
                core.OnReport(status, now += Second);
                var overview = core.BuildOverview([.. entries.Select(entry => new PeerObservation(entry, new PollReachability(Second).WithResponse(now), null, null))], now, shop.World.Time.GetUtcNow() + now);
                Assert.DoesNotContain(string.Concat(overview.Events.Select(static item => item.Text + item.Reason)) + overview.Health.Headline, char.IsControl);
                Assert.DoesNotContain('\n', new DashboardFeed([]).CreateNextMessage(overview) + OverviewJson.Format(overview));
            }

            Assert.InRange(taken, 1000, 19_000);
        });
    }

    [Fact]
    public void The_event_log_keeps_state_changes_and_routine_events_do_not_evict_problems()
    {
        var eventLog = new NodeEventLog();
        foreach (var kind in new[] { NodeEventKind.Back, NodeEventKind.Direct, NodeEventKind.Silent, NodeEventKind.Silent, NodeEventKind.Back, NodeEventKind.Relayed, NodeEventKind.Relayed, NodeEventKind.Direct })
            eventLog.Add(new NodeEvent(kind, Peer));
        eventLog.Add(new NodeEvent(NodeEventKind.Joined, Other));
        eventLog.Add(new NodeEvent(NodeEventKind.Left, Other) { At = Second }); // a short-lived peer
        NodeEventKind[] news = [NodeEventKind.Silent, NodeEventKind.Back, NodeEventKind.Relayed, NodeEventKind.Direct];
        Assert.Equal([.. news, NodeEventKind.Left], eventLog.GetEventsAfter(0).Select(static item => item.Kind));
        Assert.True(NodeEventLog.IsTransientDeparture(Assert.Single(eventLog.GetEventsAfter(4))));
        for (var i = 0; i < 1000; i++)
            eventLog.Add(new NodeEvent(NodeEventKind.NewLeader, Peer));
        Assert.Equal(200, eventLog.GetEventsAfter(0).Count);
        Assert.Equal(news, eventLog.GetEventsAfter(0).Take(4).Select(static item => item.Kind));
    }

    [Fact]
    public void Logs_and_exceptions_use_names_and_a_secret_collection_does_not_report_its_name()
    {
        using var shop = new WatchedShop(2);
        shop.World.Run(async () =>
        {
            using var log = new ListLogger();
            var (one, two) = (await shop.StartAsync("north", configure: o => o with { LoggerFactory = log }), await shop.StartAsync("south"));
            var key = GroupKey.FromSecret("ledger");
            var ledger = one.Groups.Join(key, new GroupOptions { Name = "ledger" });
            var early = await Assert.ThrowsAnyAsync<GroupOfflineException>(async () => await ledger.ExecuteAsync(default(Unit)));
            Assert.Contains($"ledger ({ledger.Id:S})", early.Message, StringComparison.Ordinal);
            two.Groups.Join(key, new GroupOptions { Name = "ledger" });
            var salaries = one.Collections.Map<string, int>("salaries", new CollectionOptions { Secret = UniqueId.From("hush") });
            await salaries.When.Online();
            await ledger.When.Online();
            var overview = await shop.WatchAsync();

            Assert.Contains(log.Lines, line => line.Text.StartsWith($"Group ledger ({ledger.Id:S}): {overview.GetNodeName(ledger.Leader.GetValueOrDefault())} (", StringComparison.Ordinal));
            Assert.Contains(log.Lines, line => line.Text.StartsWith($"Opened map salaries ({salaries.StoreId:S})", StringComparison.Ordinal));
            Assert.Equal(["Map", "ledger"], overview.Groups.Select(static group => group.Name).Order(StringComparer.Ordinal));
            Assert.Contains(overview.Events, static item => item.Text == "north became the leader of 'Map'");
            Assert.DoesNotContain("salaries", new DashboardFeed([]).CreateNextMessage(overview) + string.Concat(overview.Events.Select(static item => item.Data)), StringComparison.Ordinal);
            Assert.Equal("south", (await one.Monitor.AskAsync(two.Local.Id)).Name);
        });
    }

    [Theory]
    [InlineData(""), InlineData(" "), InlineData("a\nb"), InlineData("0123456789012345678901234567890123456789012345678901234567890123x")]
    public void An_invalid_name_is_rejected(string name)
    {
        Assert.Equal("NetworkOptions.Name", Assert.Throws<MosaikConfigurationException>(new NetworkOptions { Name = name }.Validate).Property);
        Assert.Equal("Name", Assert.Throws<MosaikConfigurationException>(new GroupOptions { Name = name }.Validate).Property);
    }

    [Fact]
    public void A_rate_is_measured_by_the_reporting_nodes_clock()
    {
        var samples = new NodeSamples();
        Assert.Null(samples.GetRate(Committed));
        samples.Add(At(seconds: 10, committed: 100), 5 * Second);
        Assert.Null(samples.GetRate(Committed));
        samples.Add(At(seconds: 12, committed: 150), 6 * Second);
        Assert.Equal(25, samples.GetRate(Committed));
        samples.Add(At(seconds: 13, committed: 90), 7 * Second); // a rollback or a counter reset
        Assert.Null(samples.GetRate(Committed));

        static double? Committed(StatusSample sample) => sample.Report.Groups[0].Committed.Value;
    }

    [Fact]
    public void A_member_lags_by_what_the_leader_had_before_it_answered()
    {
        var (leader, member) = (new NodeSamples(), new NodeSamples());
        member.Add(At(1, committed: 100), 10 * Second);
        Assert.Null(GroupViewBuilder.GetLag(member, leader, "g"));
        leader.Add(At(1, committed: 105), 9 * Second);
        leader.Add(At(2, committed: 900), 11 * Second); // ignored, because it is newer than the member's sample
        Assert.Equal(5ul, GroupViewBuilder.GetLag(member, leader, "g"));
        member.Add(At(2, committed: 950), 12 * Second);
        Assert.Equal(0ul, GroupViewBuilder.GetLag(member, leader, "g"));
        Assert.Null(GroupViewBuilder.GetLag(member, leader, "another"));
    }

    [Fact]
    public void Sums_of_reported_values_do_not_overflow() => Assert.Equal(long.MaxValue, NodeViewBuilder.SaturatingSum([1, long.MaxValue, long.MaxValue]));

    private static NodeFigures At(int seconds, ulong committed) =>
        Plain with { Uptime = seconds * Second, Groups = [new GroupFigures { Id = "g", Committed = new LogIndex(committed) }] };
}
