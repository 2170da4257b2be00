using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;
using TallyGroup = Mosaik.Groups.Group<long, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>No change of a stored group's definition starts it empty silently, and groups that share a key on purpose still run.</summary>
public sealed class ChangedDefinitionTests : IDisposable
{
    private readonly StoredWorld _stored = new();

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Theory]
    [InlineData("base", "repeatable", ""), InlineData("base", "time", ""), InlineData("base", "snapshots", ""), InlineData("heartbeat", "base", "")]
    [InlineData("base", "repeatable time snapshots heartbeat", "identity"), InlineData("repeatable time snapshots", "base", "identity")]
    [InlineData("base", "snapshots", "identity definition"), InlineData("base", "hosted repeatable", "identity"), InlineData("hosted", "time", "")]
    public void Other_options_suspend_a_stored_group_until_they_are_reverted(string before, string after, string missingLines) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var groups = await DeployAsync(hosts, before);
        await AddAsync(groups[0], 10);
        await StopAsync(hosts);
        foreach (var folder in hosts.Select(host => host.FolderOf(groups[0].Id)))
        {
            // Earlier releases did not write these lines.
            var file = Assert.IsType<GroupFile>(GroupFile.Read(folder));
            file = missingLines.Contains("identity", StringComparison.Ordinal) ? file with { RegistrationFingerprint = null } : file;
            (missingLines.Contains("definition", StringComparison.Ordinal) ? file with { DefinitionFingerprint = null } : file).Write(folder);
        }

        await AssertSuspendedAsync(hosts, await DeployAsync(hosts, after), "with other options");
        await AssertSumAsync(10, await DeployAsync(hosts, before));
    });

    [Fact]
    public void A_replica_with_an_empty_disk_does_not_start_the_changed_group_alone() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        await AddAsync((await DeployAsync(hosts[..1], "base", replicas: null))[0], 10);
        await AssertSuspendedAsync(hosts, await DeployAsync(hosts, "repeatable", replicas: null), "AllowEmptyStart");
    });

    [Theory]
    [InlineData("repeatable"), InlineData("v2")]
    public void An_allowed_empty_start_keeps_the_earlier_data(string change) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        await AddAsync((await DeployAsync(hosts, "base"))[0], 10);
        await AssertSuspendedAsync(hosts, await DeployAsync(hosts, change), change == "v2" ? "another Signature" : "with other options");

        await AddAsync((await DeployAsync(hosts, $"{change} empty"))[0], 1);
        Assert.Null(GetFindingLevel(hosts[0]));
        await AssertSumAsync(1, await DeployAsync(hosts, change));
        Assert.Equal(FindingLevel.Notice, GetFindingLevel(hosts[0]));
        await AssertSumAsync(10, await DeployAsync(hosts, "base"));
    });

    [Fact]
    public void A_group_that_has_started_empty_stays_unready_until_the_earlier_group_is_opened() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        await AddAsync((await DeployAsync(hosts, "base"))[0], 10);
        await AssertSumAsync(0, await DeployAsync(hosts, "v2 empty"));

        // A group that exists is not suspended, but it is not accepted while it is still empty.
        await AssertSumAsync(0, await DeployAsync(hosts, "v2"));
        Assert.Matches("has started empty.*Migration.*AllowEmptyStart", Assert.Single(hosts[0].Node.CheckReadiness().Reasons));
        Assert.False(hosts[0].Node.CheckReadiness().IsReady);

        await AssertSumAsync(10, Join(hosts[0], "base"));
        Assert.Null(GetFindingLevel(hosts[0]));
        await World.UntilAsync(() => hosts[0].Node.CheckReadiness().IsReady, 60, "the node is ready");
    });

    [Theory]
    [InlineData("repeatable"), InlineData("v2")]
    public void Two_groups_run_side_by_side_in_any_order(string other) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        await AddAsync((await DeployAsync(hosts, "base"))[0], 10);

        // A new group waits only until the process opens the stored one.
        var second = (await DeployAsync(hosts, other))[0];
        await AssertSuspendedAsync(hosts, [second], "AllowEmptyStart");
        await AssertSumAsync(10, Join(hosts[0], "base"));
        await AddAsync(second, 1);

        // Once both are stored, neither waits for the other.
        await AssertSumAsync(1, await DeployAsync(hosts, other));
        await AssertSumAsync(10, await DeployAsync(hosts, "base"));
        await AssertSumAsync(1, Join(hosts[0], other));
        Assert.Null(GetFindingLevel(hosts[0]));
    });

    [Fact]
    public void A_node_joins_a_group_that_a_peer_runs_beside_the_stored_one() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var groups = await DeployAsync(hosts, "base", replicas: null);
        await AddAsync(groups[0], 10);
        await AssertSumAsync(10, groups);
        await AddAsync(Join(hosts[0], "repeatable"), 1);
        await AssertSumAsync(1, await DeployAsync(hosts[1..], "repeatable", replicas: null));
    });

    [Theory]
    [InlineData("repeatable"), InlineData("v2")]
    public void A_replica_with_earlier_data_joins_the_group_of_a_quorum_and_is_degraded(string change) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(4);
        await AddAsync((await DeployAsync(hosts[..1], "base"))[0], 10);
        await StopAsync(hosts);

        // The node cannot know whether its volume is old, or replicas with empty disks have started a changed release.
        await AddAsync((await DeployAsync(hosts[1..], change, replicas: 3))[0], 1);
        await AssertSumAsync(1, await DeployAsync(hosts[..1], change, replicas: 3));
        Assert.Equal(FindingLevel.Degraded, GetFindingLevel(hosts[0]));
        await World.UntilAsync(() => hosts[0].Node.CheckReadiness().IsReady, 60, "the node is ready");
    });

    [Fact]
    public void A_group_without_a_quorum_does_not_release_a_replica_with_earlier_data() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        await AddAsync((await DeployAsync(hosts[..1], "base", replicas: null))[0], 10);
        await StopAsync(hosts);
        await AddAsync((await DeployAsync(hosts[1..], "repeatable", replicas: null))[0], 1);
        await AssertSuspendedAsync(hosts[..1], await DeployAsync(hosts[..1], "repeatable", replicas: null), "with other options");
    });

    [Theory]
    [InlineData(null), InlineData(1)]
    public void Replicas_with_empty_disks_do_not_start_a_changed_group_beside_running_ones(int? replicas) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var groups = await DeployAsync(hosts[..1], "base", replicas);
        await AddAsync(groups[0], 10);
        await AssertSuspendedAsync(hosts[1..], await DeployAsync(hosts[1..], "repeatable", replicas), "with other options");
        await AssertSumAsync(10, groups);

        // Once both groups exist, a restart does not depend on the option.
        await AddAsync((await DeployAsync(hosts[1..], "repeatable empty", replicas))[0], 1);
        await AssertSumAsync(1, await DeployAsync(hosts[1..], "repeatable", replicas));
    });

    [Fact]
    public void A_group_without_state_changes_its_options_freely() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        foreach (var definition in (string[])["base", "heartbeat"])
        {
            await RestartAsync(hosts, replicas: 1);
            await World.WithinAsync(hosts[0].Node.Groups.Join(StoredWorld.Key, GetOptions(definition)).When.IsLeader().WaitAsync(), 60);
            Assert.Null(GetFindingLevel(hosts[0]));
        }
    });

    [Theory]
    [InlineData("new"), InlineData(null)]
    public void Another_secret_is_refused_until_the_earlier_collection_is_opened(string? secret) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        await RestartAsync(hosts, replicas: 1);
        await Open("old").SetAsync("apples", 12);
        await RestartAsync(hosts, replicas: 1);
        var changed = Open(secret);
        await World.DelayAsync(60);
        Assert.Contains("AllowEmptyStart", changed.MissingVoters, StringComparison.Ordinal);

        // An application with a secret per tenant has opened another collection of that name.
        Assert.Equal(12, (await Open("old").GetAsync("apples")).Value);
        await Open("third").SetAsync("plums", 1);
        Assert.Null(GetFindingLevel(hosts[0]));

        Map<string, int> Open(string? text) =>
            hosts[0].Node.Collections.Map<string, int>("stock", new() { Secret = text is null ? default(UniqueId?) : UniqueId.From(text) });
    });

    private static FindingLevel? GetFindingLevel(Host host) =>
        host.Node.Local.Findings.GetFindings().SingleOrDefault(static finding => finding.Code == "unopened-data")?.Level;

    private static GroupOptions GetOptions(string definition)
    {
        var words = definition.Split(' ').ToHashSet(StringComparer.Ordinal);
        return new GroupOptions
        {
            RepeatableCalls = words.Contains("repeatable"),
            AgreesOnTime = words.Contains("time"),
            AllowEmptyStart = words.Contains("empty"),
            IsHosted = words.Contains("hosted"),
            Name = words.Contains("hosted") ? "tally" : null,
            Consensus = words.Contains("heartbeat") ? new() { HeartbeatInterval = TimeSpan.FromMilliseconds(300) } : new(),
        };
    }

    private static TallyGroup Join(Host host, string definition) => host.Node.Groups.Join(
        StoredWorld.Key,
        new Tally(definition.StartsWith("v2", StringComparison.Ordinal) ? "v2" : "v1", definition.Contains("snapshots", StringComparison.Ordinal)),
        GetOptions(definition));

    private Task<TallyGroup[]> DeployAsync(Host[] hosts, string definition) => DeployAsync(hosts, definition, hosts.Length);

    private async Task<TallyGroup[]> DeployAsync(Host[] hosts, string definition, int? replicas)
    {
        await RestartAsync(hosts, replicas);
        return Array.ConvertAll(hosts, host => Join(host, definition));
    }

    private async Task RestartAsync(Host[] hosts, int? replicas)
    {
        await StopAsync(hosts);
        foreach (var host in hosts)
        {
            host.Replicas = replicas;
            await _stored.StartAsync(host);
        }
    }

    private Task StopAsync(Host[] hosts) => Task.WhenAll(hosts.Where(static host => host.Running is not null).Select(_stored.StopAsync));

    private async Task AddAsync(TallyGroup group, long amount)
    {
        await World.WithinAsync(group.When.Online().WaitAsync(), 60);
        await group.ExecuteAsync(amount);
        await World.DelayAsync(1);
    }

    private async Task AssertSumAsync(long sum, params TallyGroup[] groups)
    {
        await World.UntilAsync(() => groups.All(static group => group.IsOnline), 60, "all are online");
        Assert.Equal(sum, (await groups[0].QueryAsync(default, Consistency.Strong)).Result);
    }

    private async Task AssertSuspendedAsync(Host[] hosts, TallyGroup[] groups, string reason)
    {
        await World.DelayAsync(60);
        Assert.All(groups, group => Assert.Contains(reason, group.MissingVoters, StringComparison.Ordinal));
        Assert.All(groups, static group => Assert.Contains("declare a Migration", group.MissingVoters, StringComparison.Ordinal));
        Assert.DoesNotContain(groups, static group => group.IsOnline);
        Assert.DoesNotContain(hosts, static host => host.Node.CheckReadiness().IsReady);
    }
}
