using System.Text.Json;
using Mosaik.Backups.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Monitoring;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Tests.Monitoring;

/// <summary>
/// Operator drills on prepared overviews: three replicas, web-1 to web-3, and one fault per test. Each fault must be reported as one
/// problem, with its cause and its fix.
/// </summary>
public sealed class DrillTests
{
    private const string Healthy = "The network is healthy.", Weak = "'stock' still accepts writes with 2 of 3 voters, but cannot lose another one.";

    private static readonly DateTimeOffset Now = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);
    private static readonly PeerId[] Web = [.. Enumerable.Range(0, 5).Select(static n => SecretKey.FromText($"web-{n}").PeerId)];
    private static readonly PeerId Watcher = Web[0], Unknown = Web[4];

    private static readonly GroupView Stock = new("stock", "stock")
    {
        OriginalName = "stock",
        Type = "Map<String, Int32>",
        Store = "stock",
        Members = [Member(1), Member(2), Member(3)],
        Leader = Web[1],
        Voters = [Web[1], Web[2], Web[3]],
        TargetVoterCount = 3,
        PresentVoterCount = 3,
        Quorum = 2,
        CommitIndex = 7,
        IsPersisted = true,
    };

    private static readonly GroupView WithoutThird = Stock with { Members = [Member(1), Member(2)], PresentVoterCount = 2 };

    /// <summary>A second group with the same name, on web-3 alone.</summary>
    private static readonly GroupView Second = Stock with { Id = "second", Members = [Member(3)], Leader = null, Voters = [], PresentVoterCount = 0, Quorum = 0, CommitIndex = 0, BootstrapProgress = (1, 3) };

    private static readonly NetworkOverview Shop = new("shop", Now)
    {
        WatcherName = "laptop",
        Nodes = [Node(1), Node(2), Node(3)],
        Groups = [Stock],
        GetNodeName = static id => id == Watcher ? "laptop" : id == Unknown ? id.ToString("S", null) : $"web-{Array.IndexOf(Web, id)}",
    };

    [Fact]
    public void The_JSON_status_has_the_documented_fields()
    {
        var overview = Silent(OutageReason.PortClosed, 3);
        var nodes = overview.Nodes.Concat(Enum.GetValues<NodeState>().Select(static state => Node(1) with { State = state, CpuPercent = 5 }));
        var root = JsonElement.Parse(OverviewJson.Format(overview with { Health = HealthAnalyzer.Analyze(overview), Nodes = [.. nodes] }));
        Assert.Equal("network health summary problems notices quotas versions nodes streams functions groups collections", Fields(root));
        Assert.Equal("health summary since cause impact fix code", Fields(root.GetProperty("problems")[0]));
        Assert.Equal("id label reachability unresponsiveSince reason address uptimeSeconds tags tagLabels", Fields(root.GetProperty("nodes")[2]));
        Assert.Equal("id label reachability address uptimeSeconds cpuPercent tags tagLabels", Fields(root.GetProperty("nodes")[3]));
        Assert.Equal("id label name leader committed voters votersPresent quorum members", Fields(root.GetProperty("groups")[0]));
        Assert.Equal(
            ["unknown", "up", "upWithoutStatus", "unreachableFromWatcher", "unresponsive"],
            root.GetProperty("nodes").EnumerateArray().Skip(3).Select(static node => $"{node.GetProperty("reachability")}"));

        static string Fields(JsonElement item) => string.Join(' ', item.EnumerateObject().Select(static field => field.Name));
    }

    [Fact]
    public void A_killed_replica() => Expect(
        Silent(OutageReason.PortClosed, 3), Level.Degraded, "web-3 does not answer.", "its port is closed, so the process has exited", Weak, "Restart web-3.");

    [Fact]
    public void A_paused_process() => Expect(
        Silent(OutageReason.NoResponse, 3), Level.Degraded, "web-3 does not answer.", "the process is paused or hung", Weak, "Check the process of web-3. Resume a process that is paused (SIGSTOP");

    [Fact]
    public void A_partition() => Expect(
        Shop with { Groups = [Stock with { PresentVoterCount = 2 }], Paths = [new(Web[1], Web[2], PeerProbeState.Direct), new(Web[1], Web[3], PeerProbeState.Unresponsive), new(Web[2], Web[3], PeerProbeState.Unresponsive)] },
        Level.Degraded, "web-3 cannot reach web-1 and web-2.", "The nodes are running", "only on the side that has a quorum", "Allow UDP between web-3 and the other nodes");

    [Fact]
    public void Two_of_three_voters_are_killed() => Expect(
        Silent(OutageReason.PortClosed, 2, 3), Level.Unhealthy, "'stock' has lost its quorum: 2 of 3 voters are unavailable.", "the processes have exited", "Local reads still work on web-1.",
        "Restart web-2 and web-3 with their data directories");

    [Fact]
    public void A_slow_consumer() => Expect(
        Shop with { Streams = [new("prices", "prices") { Producers = [Web[1]], Rate = 2000, Consumers = [new(Web[3], 20, 1024, 5000, (Now.AddSeconds(-9), Now))] }] },
        Level.Degraded, "web-3 is too slow for 'prices' and misses messages.", "about 20 of 2,000 messages per second", "not redelivered", "Speed up the consumer on web-3");

    [Fact]
    public void A_full_disk()
    {
        var stopped = new NodeEvent(NodeEventKind.GroupEnded, Web[3]) { Subject = Stock.Id, Number = 1 + (int)StorageProblem.Full };
        var overview = Shop with { Groups = [WithoutThird], Events = [new(1, Now, stopped, [Web[3]])] };
        Expect(overview, Level.Degraded, "'stock' has stopped on web-3: its disk is full.", "cannot store", Weak, "Free up disk space on web-3, then restart it.");
        Expect(
            overview with { Suspensions = [new(Web[3], "stock", new(Stock.Id, SuspensionCause.Rejoining, "the disk is full"))] },
            Level.Degraded, "web-3 is waiting to rejoin 'stock'.", "web-3 reports: the disk is full.", Weak, "free up space. It then rejoins without a restart.");
    }

    [Theory]
    [InlineData(1, nameof(ContactFaultKind.CallerRefused), "web-3 has a different network key.")]
    [InlineData(0, nameof(ContactFaultKind.DifferentKey), "web-3 has a different network key.")]
    [InlineData(2, nameof(ContactFaultKind.PeerHasNoKey), "web-3 has no network key.")]
    public void A_wrong_key(int witness, string kind, string sentence)
    {
        FaultView[] faults = [Fault(witness, Enum.Parse<ContactFaultKind>(kind), "10.0.0.3:7001", Web[3])];
        var afterLeaving = Shop with { Nodes = [Node(1), Node(2)], Groups = [WithoutThird] };
        foreach (var overview in new[] { afterLeaving, Silent(OutageReason.NoResponse, 3) })
            Expect(overview with { Faults = faults }, Level.Degraded, sentence, "10.0.0.3:7001 fail the key check", Weak, "Set Mosaik:Key (NetworkOptions.Key) on web-3 to the key of the other nodes");
    }

    [Theory]
    [InlineData(nameof(ContactFaultKind.OtherLayout), "10.0.0.9:7001 cannot join the network.", "0.9.1", "either 0.3 or 0.4")]
    [InlineData(nameof(ContactFaultKind.UnreadableVersion), "A node of version 0.9.1 cannot join the network.", "10.0.0.9:7001", "Upgrade")]
    [InlineData(nameof(ContactFaultKind.UnsupportedRelease), "10.0.0.9:7001 cannot join the network.", "before 0.3", "Roll the cluster to 0.3")]
    public void An_incompatible_version(string kind, string sentence, string why, string fix)
    {
        var fault = new ContactFault(Enum.Parse<ContactFaultKind>(kind), "10.0.0.9:7001") { Detail = "0.9.1" };
        Expect(Shop with { Faults = [new(Web[1], fault, Now), new(Web[2], fault, Now)] }, Level.Degraded, sentence, why, "shares no streams", fix);
    }

    [Fact]
    public void A_wrong_key_as_the_replica_itself_sees_it() => Expect(
        Shop with
        {
            Nodes = [Node(3)],
            Groups = [Stock with { Members = [Member(3)], Leader = null, PresentVoterCount = 1 }],
            Faults = [Fault(3, ContactFaultKind.DifferentKey, "10.0.0.1:7001", Unknown)],
        },
        Level.Unhealthy, "web-3 does not have the same network key as 10.0.0.1:7001.", "fail the key check", "'stock' has no quorum", "Set the same Mosaik:Key");

    [Theory]
    [InlineData(9, 0), InlineData(60, 1)]
    public void An_unknown_client_with_a_wrong_key_does_not_lower_the_level(int seconds, int notices)
    {
        var verdict = HealthAnalyzer.Analyze(Shop with { Faults = [Fault(1, ContactFaultKind.CallerRefused, "10.9.9.9:4000", Unknown, seconds)] });
        Assert.Equal((Healthy, notices), (verdict.Headline, verdict.Notices.Count));
    }

    [Fact]
    public void Another_replica_count()
    {
        Expect(
            Shop with { Groups = [Stock with { Members = [Member(1), Member(2), Member(3) with { ConfiguredVoterCount = 5 }] }] },
            Level.Degraded, "web-3 has a different Replicas setting.", "Replicas=3 on web-1 and web-2; Replicas=5 on web-3", "keeps its data and 3 voters",
            "let it finish. Otherwise set Mosaik:Replicas=3 on web-3");
        Expect(
            Shop with { Groups = [WithoutThird, Second with { TargetVoterCount = 5, BootstrapProgress = (1, 5) }] },
            Level.Degraded, "web-3 has opened 'stock' with a different Replicas setting.", "web-3 has Replicas=5; web-1 and web-2 have Replicas=3.", Weak, "Set Mosaik:Replicas=3 on web-3");
    }

    [Fact]
    public void No_replica_count()
    {
        const string what = "web-3 has opened 'stock' with a different Replicas setting.", why = "web-3 has no Replicas setting", fix = "Set Mosaik:Replicas=3 on web-3";
        Expect(Suspended(Stock.Type, 0), Level.Degraded, what, why, "Calls to 'stock' fail on web-3.", fix);
        Expect(
            Shop with { Groups = [WithoutThird, Second with { TargetVoterCount = 0, BootstrapProgress = null, Leader = Web[3], CommitIndex = 900 }] },
            Level.Unhealthy, what, why, "web-3 serves a separate copy of 'stock'", fix);
    }

    [Theory]
    [InlineData("Map<String, Int64>"), InlineData("Set<String>")]
    public void Another_type(string type)
    {
        foreach (var overview in new[] { Suspended(type, 3), Shop with { Groups = [WithoutThird, Second with { Type = type }] } })
        {
            Expect(
                overview, Level.Degraded, "web-3 has opened 'stock' with a different type.", $"'stock' is {type} on web-3, and Map<String, Int32> on web-1 and web-2.", Weak,
                "Deploy a version that opens 'stock' as Map<String, Int32> to web-3.");
        }
    }

    [Fact]
    public void A_node_with_two_definitions_of_a_name_has_them_on_purpose() =>
        Assert.Equal(Healthy, HealthAnalyzer.Analyze(Shop with { Groups = [Stock, Second with { Type = "Set<String>", TargetVoterCount = 0, BootstrapProgress = null, Leader = Web[3] }] }).Headline);

    [Fact]
    public void A_peer_name_that_does_not_resolve()
    {
        const string why = "The peer name dns:shop-node:7001 does not resolve on web-1", fix = "Correct Mosaik:Peers";
        FaultView[] faults = [.. Enumerable.Range(1, 3).Select(static n => Fault(n, ContactFaultKind.NameNotResolved, "dns:shop-node:7001"))];
        Expect(
            Shop with { Groups = [Second with { Members = Stock.Members }], Faults = faults, SeparateClusters = [[Web[1]], [Web[2]], [Web[3]]] },
            Level.Unhealthy, "web-1, web-2 and web-3 do not know each other.", why, "'stock' cannot be bootstrapped.", fix);
        Expect(
            Shop with { Nodes = [Node(1)], Groups = [Second with { Members = [Member(1)] }], Faults = faults[..1] },
            Level.Unhealthy, "web-1 cannot resolve its configured peers.", why, "'stock' cannot be bootstrapped.", fix);
        Expect(Shop with { Faults = faults[..1] }, Level.Degraded, "web-1 cannot resolve its configured peers.", why, "after a restart", fix);
        Assert.Equal(Healthy, HealthAnalyzer.Analyze(Shop with { Nodes = [Node(1) with { Configuration = new() { SeedCount = 2 } }, Node(2), Node(3)], Faults = faults[..1] }).Headline);
    }

    [Fact]
    public void A_cloned_volume() => Expect(
        Shop with { Nodes = [Node(1), Node(2)], Groups = [WithoutThird], Faults = [Fault(2, ContactFaultKind.IdentityCopied, "10.0.0.3:7001")] },
        Level.Degraded, "web-2 and the process at 10.0.0.3:7001 have the same identity.", "a data directory was copied", Weak,
        "Stop the process at 10.0.0.3:7001, then start it with an empty data directory");

    [Fact]
    public void A_voter_that_answers_has_not_left()
    {
        Expect(Shop with { Groups = [WithoutThird] }, Level.Degraded, "'stock' has 2 of 3 voters.", "web-3 is running, but has not opened 'stock'.", Weak, "check that the deployed version opens 'stock'");
        Expect(Shop with { Nodes = [Node(1), Node(2)], Groups = [WithoutThird] }, Level.Degraded, "'stock' has 2 of 3 voters.", "web-3 has left the network.", Weak, "Start the missing replica");
    }

    [Fact]
    public void A_running_restore_is_one_problem_and_hides_no_other_fault()
    {
        var loading = new SuspensionView(Web[3], "stock", new SuspendedGroup(Stock.Id, SuspensionCause.Restoring, "it loads"));
        var overview = Shop with
        {
            Groups = [WithoutThird with { Leader = null, Voters = [Web[3]], PresentVoterCount = 0, LeaderlessSince = Now.AddMinutes(-5) }],
            Suspensions = [loading],
            Nodes = [Node(1), Node(2), Node(3) with { Findings = [RestoreFindings.Running("3 of 9 objects are loaded.")] }],
        };
        var health = HealthAnalyzer.Analyze(overview);
        Assert.True(health.Problems is [{ Code: "restore-running", Level: Level.Degraded }]);

        var interrupted = overview with { Nodes = [Node(1), Node(2), Node(3) with { Findings = [RestoreFindings.Interrupted(1)] }] };
        Assert.Equal("restore-interrupted", Assert.Single(HealthAnalyzer.Analyze(interrupted).Problems).Code);
        var fullDisk = new SuspensionView(Web[2], "stock", loading.Data with { Cause = SuspensionCause.Rejoining });
        Assert.Equal(Level.Unhealthy, HealthAnalyzer.Analyze(overview with { Suspensions = [loading, fullDisk] }).Problems[0].Level);
    }

    [Fact]
    public void An_unrestored_backup_explains_the_missing_leader()
    {
        var overview = Shop with { Groups = [Second with { BootstrapProgress = null, LeaderlessSince = Now.AddMinutes(-5), MissingVotersText = "it has a backup" }] };
        Assert.Equal("no-leader", Assert.Single(HealthAnalyzer.Analyze(overview).Problems).Code);
        var refusing = Node(3) with { Findings = [new Finding("restore-required", FindingLevel.Unhealthy, "Summary.", "Cause.", "Impact.", "Fix.")] };
        Assert.Equal("restore-required", Assert.Single(HealthAnalyzer.Analyze(overview with { Nodes = [Node(1), Node(2), refusing] }).Problems).Code);
    }

    [Fact]
    public void A_group_that_a_roll_out_has_not_bootstrapped_yet_is_degraded()
    {
        var verdict = HealthAnalyzer.Analyze(Shop with { Groups = [Stock, Second with { Name = "orders", OriginalName = "orders", Store = "orders", LeaderlessSince = Now.AddMinutes(-5) }] });
        Assert.Equal((Level.Degraded, "'orders' has not been bootstrapped yet."), (verdict.Level, Assert.Single(verdict.Problems).Summary));
        Assert.Equal("Let the roll-out continue, or start 2 more replicas.", verdict.Problems[0].Fix);
    }

    [Theory]
    [InlineData("abc-", 0, 0), InlineData("----", 0, 0), InlineData("aab-", 0, 1), InlineData("aaa-", 0, 1), InlineData("aabc", 1, 0)]
    public void A_zone_that_holds_a_quorum_is_a_problem_if_the_voters_could_be_spread(string zones, int problems, int notices)
    {
        var verdict = HealthAnalyzer.Analyze(Shop with { Nodes = [.. zones.Select(static (zone, i) => Node(i + 1) with { Configuration = new() { Zone = $"{zone}".Trim('-') } })] });
        Assert.Equal((problems, notices), (verdict.Problems.Count, verdict.Notices.Count));
        Assert.All(verdict.Problems.Concat(verdict.Notices), static found => Assert.Equal("Zone a holds a quorum of the voters of 'stock'.", found.Summary));
    }

    [Theory]
    [InlineData("abc", true, "", "Every group keeps its quorum if any one host fails.")]
    [InlineData("aab", false, "single-host", "The failure of host a would cost a quorum, which affects 'stock'. Hosts are identified by their machine names")]
    [InlineData("aaa", true, "single-host", "The failure of host a would cost a quorum")]
    [InlineData("aaa", false, "", "The failure of host a would cost a quorum")]
    [InlineData("abcd", true, "zones-unknown", "Every group keeps its quorum if any one host fails.")]
    public void Shared_hosts_and_unknown_zones_are_only_notices(string hosts, bool isConfigured, string notice, string tolerance)
    {
        var overview = Shop with
        {
            Nodes = [.. hosts.Select((host, i) => Node(i + 1) with { Host = new($"{host}", isConfigured) })],
            Groups = [Stock with { Members = [.. Enumerable.Range(1, hosts.Length).Select(Member)] }],
        };
        var verdict = HealthAnalyzer.Analyze(overview);
        Assert.Equal((Level.Healthy, notice), (verdict.Level, string.Concat(verdict.Notices.Select(static found => found.Code))));
        Assert.Collection(
            FaultTolerance.Describe(overview),
            line => Assert.StartsWith(tolerance, line, StringComparison.Ordinal),
            static line => Assert.StartsWith("The zone is unknown for web-1, web-2 and web-3", line, StringComparison.Ordinal));
    }

    [Fact]
    public void Voters_that_are_not_among_the_running_nodes_are_unknown() => Assert.Collection(
        FaultTolerance.Describe(Shop with { Nodes = [Node(4)], Groups = [Stock] }),
        static line => Assert.StartsWith("The host is unknown for the voters of 'stock'", line, StringComparison.Ordinal),
        static line => Assert.StartsWith("The zone is unknown for the voters of 'stock'", line, StringComparison.Ordinal));

    [Fact]
    public void A_group_that_lacks_a_voter_survives_no_failure_of_the_remaining_zones()
    {
        var overview = Shop with
        {
            Nodes = [.. "ab".Select(static (zone, i) => Node(i + 1) with { Configuration = new() { Zone = $"{zone}" } })],
            Groups = [WithoutThird],
        };
        Assert.Equal("The failure of any of the zones a and b would cost a quorum, which affects 'stock'.", FaultTolerance.Describe(overview).Last());
    }

    [Theory, InlineData(true, Healthy), InlineData(false, "'stock' changes its leader frequently.")]
    public void The_leader_changes_of_a_rolling_update_are_no_problem(bool hasLeft, string headline)
    {
        NodeEvent[] change = [new(NodeEventKind.NewLeader, Web[1]) { OtherPeer = Web[2], Subject = Stock.Id }, new(NodeEventKind.Left, hasLeft ? Web[2] : Web[3])];
        var events = Enumerable.Range(0, 6).SelectMany(_ => change, static (n, item) => new EventView(n, Now.AddMinutes(-n), item, [Web[1]]));
        Assert.Equal(headline, HealthAnalyzer.Analyze(Shop with { Events = [.. events] }).Headline);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void A_table_is_not_called_unused_while_a_refused_node_may_declare_it(bool isRefused)
    {
        var overview = isRefused ? Suspended("Map<String, Int64>", voters: 3) : Shop;
        var table = new SchemaView(new SchemaObject(1, IsDeclared: false, "notes", Kind: "table", State: SchemaObject.Ready), DeclaredBy: [], UnknownMembers: []);
        var verdict = HealthAnalyzer.Analyze(overview with { Groups = [overview.Groups[0] with { Schema = [table] }] });
        Assert.Equal(!isRefused, verdict.Notices.Any(static notice => notice.Fix.Contains("database drop", StringComparison.Ordinal)));
    }

    private static void Expect(NetworkOverview overview, Level level, string what, string why, string impact, string fix)
    {
        var verdict = HealthAnalyzer.Analyze(overview);
        var problem = Assert.Single(verdict.Problems.Concat(verdict.Notices));
        Assert.Equal((level, what), (problem.Level, problem.Summary));
        Assert.NotEmpty(problem.Code);
        Assert.Contains(why, problem.Cause, StringComparison.Ordinal);
        Assert.Contains(impact, problem.Impact, StringComparison.Ordinal);
        Assert.Contains(fix, problem.Fix, StringComparison.Ordinal);
    }

    private static NodeView Node(int n) => new(Web[n], $"web-{n}", NodeState.Up) { Uptime = TimeSpan.FromHours(1), Address = $"10.0.0.{n}:7001", Configuration = new() { SeedCount = 1 } };

    private static MemberView Member(int n) =>
        new(Web[n], "follower") { Status = new GroupFigures { Id = "stock", Role = GroupRole.Voter, Committed = new LogIndex(7) }, ConfiguredVoterCount = 3 };

    private static FaultView Fault(int witness, ContactFaultKind kind, string target, PeerId? peer = null, int seconds = 10) =>
        new(Web[witness], new ContactFault(kind, target) { Peer = peer, LastSeenAt = TimeSpan.FromSeconds(seconds) }, Now.AddSeconds(-seconds));

    private static NetworkOverview Suspended(string type, int voters) => Shop with
    {
        Groups = [WithoutThird],
        Suspensions = [new(Web[3], "stock", new("second", SuspensionCause.DefinitionConflict, "it differs") { Type = type, Store = Stock.Store, ConfiguredVoterCount = voters })],
    };

    private static NetworkOverview Silent(OutageReason why, params int[] nodes) => Shop with
    {
        Nodes = [.. Enumerable.Range(1, 3).Select(n => nodes.Contains(n) ? Node(n) with { State = NodeState.Unresponsive, Outage = (Now, why) } : Node(n))],
        Groups = [Stock with { Members = [.. Enumerable.Range(1, 3).Select(n => nodes.Contains(n) ? new MemberView(Web[n], "?") : Member(n))], PresentVoterCount = 3 - nodes.Length }],
    };
}
