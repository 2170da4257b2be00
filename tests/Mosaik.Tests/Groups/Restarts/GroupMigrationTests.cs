using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Networking;
using Mosaik.Primitives;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;
using TallyGroup = Mosaik.Groups.Group<long, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A group keeps its state when a release changes its signature, its snapshots or its options.</summary>
public sealed class GroupMigrationTests : IDisposable
{
    private static readonly CallOptions Briefly = new() { Timeout = TimeSpan.FromSeconds(3) };

    private readonly StoredWorld _stored = new();
    private readonly Dictionary<Host, TallyGroup> _groups = [];
    private Func<long, long> _convert = static sum => sum;

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Theory, Slow]
    [InlineData("base", "typed"), InlineData("base", "snapshots"), InlineData("snapshots", "typed"), InlineData("typed", "typed v2")]
    [InlineData("typed", "typed repeatable"), InlineData("snapshots", "snapshots time"), InlineData("repeatable time", "typed v2")]
    [InlineData("hosted base", "hosted typed repeatable time"), InlineData("hosted typed repeatable time", "hosted typed v2 time")]
    public void The_state_survives_a_full_stop_a_new_replica_and_the_removal_of_the_migration(string before, string after) => _stored.Run(async () =>
    {
        var hosts = await StartAsync(before);
        var lastIndex = _groups[hosts[0]].Committed;
        _convert = static sum => 100 * sum;
        await DeployAsync(hosts, after, source: before);
        await AssertSumAsync(1000, hosts);
        Assert.True(await _groups[hosts[0]].ExecuteAsync(1) > lastIndex);

        _convert = static _ => throw new InvalidOperationException("The state is converted only once.");
        await DeployAsync(hosts, after, source: before);
        hosts = [.. hosts, .. await _stored.StartAsync(1)];
        await DeployAsync(hosts[3..], after, source: before);
        await AssertSumAsync(1001, hosts);
        Assert.All(hosts.SelectMany(static host => host.Node.Groups.Drivers), static driver => Assert.Null(GroupFindings.Diagnose(driver)));

        await RollAsync(hosts, after);
        await AssertSumAsync(1001, hosts);
        await RollAsync(hosts, after, source: before);
        await AssertSumAsync(1001, hosts);
    });

    [Theory]
    [InlineData("base", true), InlineData("hosted typed", true), InlineData("hosted typed", false)]
    public void A_rolling_update_keeps_every_acknowledged_command(string before, bool hasDisks) => _stored.Run(async () =>
    {
        var after = $"{before} typed v2";
        var hosts = await StartAsync(before, hasDisks);
        var client = (await _stored.StartAsync(1))[0];
        await DeployAsync([client], $"{before} learner");
        await AssertSumAsync(10, client);
        var (acknowledged, unknown) = (10, 0);
        var writing = WriteUntilSealedAsync();

        await RollAsync(hosts[..2], after, source: before);
        var pending = await Assert.ThrowsAsync<GroupOfflineException<long>>(() => _groups[hosts[0]].ExecuteAsync(1).AsTask());
        Assert.Equal((OfflineReason.MigrationPending, OfflineOutcome.NotSubmitted), (pending.Reason, pending.Outcome));
        Assert.Contains("does not yet", pending.Message, StringComparison.Ordinal);
        Assert.False(writing.IsCompleted);
        await RollAsync(hosts[2..], after, source: before);
        await writing;

        var sum = (await _groups[client].QueryAsync(default, Consistency.Strong, Briefly)).Result;
        Assert.InRange(sum, acknowledged, acknowledged + unknown);
        await AssertSumAsync(sum, hosts);
        Assert.Equal("migration-sealed", GroupFindings.Diagnose(_groups[client].Driver)?.Code); // its reads are stale from now on

        async Task WriteUntilSealedAsync()
        {
            while (true)
            {
                try
                {
                    await _groups[client].ExecuteAsync(1, Briefly);
                    acknowledged++;
                }
                catch (GroupOfflineException error)
                {
                    unknown += error.Outcome == OfflineOutcome.Unknown ? 1 : 0;
                    if (error.Reason == OfflineReason.MigrationPending)
                        return;
                }

                await World.DelayAsync(0.02);
            }
        }
    });

    [Theory, Slow]
    [InlineData(1), InlineData(3)]
    public void A_power_failure_at_any_moment_only_delays_the_migration(int victims)
    {
        // Each run cuts the power of the converting node later, until the migration is complete before the cut.
        var wasComplete = false;
        for (var delay = 0.0; !wasComplete; delay += 0.02 + (delay / 10))
        {
            using var test = new GroupMigrationTests();
            test._stored.Run(async () => wasComplete = await test.CutPowerDuringMigrationAsync(victims, delay));
        }
    }

    [Fact]
    public void A_function_that_throws_stops_the_rolling_update_and_changes_nothing() => _stored.Run(async () =>
    {
        var hosts = await StartAsync("base");
        _convert = static _ => throw new InvalidOperationException("a bug");
        await DeployAsync(hosts[..1], "typed", source: "base");
        await AssertUnreadyAsync("conversion has failed", hosts[0]);
        Assert.Contains(hosts[0].Node.Groups.Drivers, static driver => GroupFindings.Diagnose(driver)?.Code == "migration-stopped");
        await _groups[hosts[1]].ExecuteAsync(1);

        await DeployAsync(hosts, "typed", source: "base");
        await AssertUnreadyAsync("conversion has failed", hosts);
        Assert.DoesNotContain(hosts[0].Node.Groups.Drivers, static driver => driver.Status.Current.Core.ActiveLevel > 1);

        _convert = static sum => sum;
        await DeployAsync(hosts, "typed", source: "base");
        await AssertSumAsync(11, hosts);
    });

    [Theory, Slow]
    [InlineData("base"), InlineData("hosted typed")]
    public void A_replica_that_has_missed_the_migration_or_lost_its_disk_rejoins(string before) => _stored.Run(async () =>
    {
        var after = $"{before} typed v2";
        Host[] hosts = [.. await StartAsync(before), .. await _stored.StartAsync(1)];
        await DeployAsync(hosts[3..], before);
        await AssertSumAsync(10, hosts);
        await _stored.StopAsync(hosts[3]);
        await DeployAsync(hosts[..3], after, source: before);
        await AssertSumAsync(10, hosts[..3]);
        await _groups[hosts[0]].ExecuteAsync(1);

        await DeployAsync(hosts[3..], before);
        await World.DelayAsync(120);
        await _stored.StopAsync(hosts[0]);
        hosts[0].Disk = _stored.NewDisk();
        await RollAsync([hosts[0], hosts[3]], after, source: before);
        await AssertSumAsync(11, hosts);
    });

    [Theory, Slow]
    [InlineData("base"), InlineData("hosted typed")]
    public void A_rollout_that_is_abandoned_halfway_can_be_repeated(string before) => _stored.Run(async () =>
    {
        var hosts = await StartAsync(before);
        await RollAsync(hosts[..2], $"{before} typed v2", source: before);
        await RollAsync(hosts[..2], before);
        await _groups[hosts[0]].ExecuteAsync(1, new CallOptions());
        await AssertSumAsync(11, hosts);
        await RollAsync(hosts, $"{before} typed v2", source: before);
        await AssertSumAsync(11, hosts);
    });

    [Theory]
    [InlineData("base", true), InlineData("base", false), InlineData("hosted typed", true)]
    public void A_group_that_began_without_a_quorum_can_migrate(string before, bool setsReplicasFirst) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        foreach (var host in hosts)
            _groups[host] = Join(host, before, source: null);
        await _groups[hosts[0]].ExecuteAsync(10, new CallOptions());
        await AssertSumAsync(10, hosts);
        if (setsReplicasFirst)
        {
            await DeployAsync(hosts, before);
            await AssertSumAsync(10, hosts);
        }

        await DeployAsync(hosts, $"{before} typed v2", source: before);
        await AssertSumAsync(10, hosts);
        Assert.DoesNotContain(hosts.SelectMany(static host => host.Log.Lines), static line => line.Id == 9452);
    });

    [Fact]
    public void A_restart_does_not_make_an_empty_group_without_a_quorum_ready_or_healthy() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        await Join(hosts[0], "base", source: null).ExecuteAsync(10, new CallOptions());
        await RestartAsync(hosts, replicas: null);
        await Join(hosts[0], "v2 empty", source: null).When.Online();
        for (var restart = 0; restart < 2; restart++)
        {
            await RestartAsync(hosts, replicas: null);
            var group = Join(hosts[0], "v2", source: null);
            await AssertUnreadyAsync("has started empty", hosts);
            Assert.Equal(FindingLevel.Degraded, GroupFindings.Diagnose(group.Driver)?.Level);
        }
    });

    [Fact]
    public void A_new_installation_starts_with_the_converted_initial_state() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        _convert = static sum => sum + 5;
        await DeployAsync(hosts, "typed", source: "base");
        await AssertSumAsync(5, hosts);
    });

    [Theory]
    [InlineData("v0", "declare the source"), InlineData("repeatable", "options of the previous release"), InlineData("hosted v0", "another Signature, or other options that are part of its id; declare the source")]
    public void A_wrong_source_is_refused_until_it_is_corrected(string wrongSource, string reason) => _stored.Run(async () =>
    {
        var before = wrongSource.StartsWith("hosted", StringComparison.Ordinal) ? "hosted base" : "base";
        var hosts = await StartAsync(before);
        await DeployAsync(hosts, $"{before} typed v2", wrongSource);
        await AssertUnreadyAsync(reason, hosts);
        await DeployAsync(hosts, $"{before} typed v2", source: before);
        await AssertSumAsync(10, hosts);
    });

    [Fact]
    public void A_signature_that_was_started_empty_by_mistake_does_not_hide_the_state() => _stored.Run(async () =>
    {
        var hosts = await StartAsync("base");
        await DeployAsync(hosts, "typed v2 empty");
        await AssertSumAsync(0, hosts);
        await DeployAsync(hosts, "typed v2");
        await AssertUnreadyAsync("GroupOptions.Migration", hosts);
        await DeployAsync(hosts, "typed v2"); // a restart is the first reaction to a node that is not ready
        await AssertUnreadyAsync("GroupOptions.Migration", hosts);
        await DeployAsync(hosts, "typed v2", source: "base");
        await AssertUnreadyAsync("another Signature", hosts);
        await DeployAsync(hosts, "typed v3 empty", source: "base"); // the group of the mistake is left behind deliberately
        await AssertSumAsync(10, hosts);
    });

    [Fact]
    public void After_a_rollback_the_operator_chooses_which_commands_to_keep() => _stored.Run(async () =>
    {
        var hosts = await StartAsync("base");
        await RollAsync(hosts, "typed v2", source: "base");
        await AssertSumAsync(10, hosts);
        await _groups[hosts[0]].ExecuteAsync(100);

        await RollAsync(hosts, "base");
        await _groups[hosts[0]].ExecuteAsync(1, new CallOptions());
        await AssertSumAsync(11, hosts);

        await DeployAsync(hosts, "typed v2", source: "base");
        while (hosts.Any(host => _groups[host].MissingVoters?.Contains("IgnoreLateWrites", StringComparison.Ordinal) != true))
        {
            Assert.DoesNotContain(hosts, host => _groups[host].HasBeenOnline);
            await World.DelayAsync(0.1);
        }

        await AssertUnreadyAsync("IgnoreLateWrites", hosts);
        await DeployAsync(hosts, "typed v2 ignore", source: "base");
        await AssertSumAsync(110, hosts);
        await DeployAsync(hosts, "typed v3 empty", source: "base");
        await AssertSumAsync(11, hosts);
    });

    [Theory]
    [InlineData("repeatable time"), InlineData("typed repeatable time")]
    public void A_call_that_the_old_group_has_executed_is_not_executed_again(string before) => _stored.Run(async () =>
    {
        var hosts = await StartAsync(before);
        var id = UniqueId.From("order 4711");
        await _groups[hosts[0]].ExecuteOnceAsync(5, id);
        await _groups[hosts[1]].ExecuteOnceAsync(5, id);
        var time = _groups[hosts[1]].Time.Current;

        await DeployAsync(hosts, "typed v2 repeatable time", source: before);
        await AssertSumAsync(15, hosts);
        Assert.Equal(time, _groups[hosts[1]].Time.Current);
        await _groups[hosts[0]].ExecuteOnceAsync(5, id);
        await AssertSumAsync(15, hosts);
    });

    [Fact, Slow]
    public void A_state_may_exceed_the_largest_message_and_the_function_may_change_its_argument() => _stored.Run(async () =>
    {
        var hosts = await StartAsync("base");
        var migration = GroupMigration.From(static () => new Tally(), static (Tally old) =>
        {
            old.Apply(60, default);
            return new Ballast { Megabytes = old.Query(default) };
        }, static options => options with { IsStored = true });
        await RestartAsync(hosts);
        foreach (var host in hosts)
            _groups[host] = host.Node.Groups.Join(StoredWorld.Key, new Ballast(), new() { Migration = migration, IsStored = false }); // the fake disk is slow
        await AssertSumAsync(70, hosts);
        await DeployAsync(hosts, "base");
        await AssertSumAsync(10, hosts);
    });

    [Theory]
    [InlineData("typed", "typed", 3, "itself as its source"), InlineData("base", "v2", 3, "needs snapshots"), InlineData("base", "typed", null, "needs a quorum")]
    public void An_impossible_declaration_is_rejected(string before, string after, int? replicas, string reason) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        await RestartAsync(hosts, replicas);
        Assert.Contains(reason, Assert.Throws<MosaikConfigurationException>(() => Join(hosts[0], after, before)).Message, StringComparison.Ordinal);
        await World.UntilAsync(() => hosts[0].Node.Groups.Drivers.Length == 0, 10, "the source is left");
    });

    [Fact]
    public void A_function_with_the_wrong_result_type_is_rejected() => _stored.Run(async () =>
    {
        var host = (await _stored.StartAsync(1))[0];
        var options = GroupOptions.Replicas(1) with { Migration = GroupMigration.From(static () => new Tally(), static (Tally _) => "text") };
        var error = Assert.Throws<MosaikConfigurationException>(() => host.Node.Groups.Join(StoredWorld.Key, new TypedTally(), options));
        Assert.Contains("must return a TypedTally or the type of its State", error.Message, StringComparison.Ordinal);
    });

    private static bool Has(string definition, string word) => definition.Split(' ').Contains(word, StringComparer.Ordinal);

    private static IStateMachine<long, Unit, long> CreateMachine(string definition)
    {
        var signature = definition.Split(' ').FirstOrDefault(static word => word[0] == 'v') ?? "v1";
        return Has(definition, "typed") ? new TypedTally(signature) : new Tally(signature, Has(definition, "snapshots"));
    }

    private static GroupOptions Configure(GroupOptions options, string definition) =>
        options with { RepeatableCalls = Has(definition, "repeatable"), AgreesOnTime = Has(definition, "time") };

    private TallyGroup Join(Host host, string definition, string? source) => host.Node.Groups.Join(
        StoredWorld.Key, () => CreateMachine(definition), Configure(new(), definition) with
        {
            IsHosted = Has(definition, "hosted"),
            Name = Has(definition, "hosted") ? "tally" : null,
            Role = Has(definition, "learner") ? GroupRole.Learner : null,
            AllowEmptyStart = Has(definition, "empty"),
            IgnoreLateWrites = Has(definition, "ignore"),
            Migration = source is null ? null : Declare(definition, source),
        });

    private GroupMigration Declare(string definition, string source)
    {
        return Has(definition, "typed") ? From(static sum => sum) : From(sum =>
        {
            var machine = (Tally)CreateMachine(definition);
            machine.Apply(sum, default);
            return machine;
        });

        GroupMigration From<TNew>(Func<long, TNew> create) => GroupMigration.From(
            () => CreateMachine(source), (IStateMachine<long, Unit, long> old) => create(_convert(old.Query(default))), options => Configure(options, source));
    }

    // Starts three replicas whose sum is 10.
    private async Task<Host[]> StartAsync(string definition, bool hasDisks = true)
    {
        var hosts = await _stored.StartAsync(3);
        foreach (var host in hosts.Where(_ => !hasDisks))
            host.Disk = null;
        await DeployAsync(hosts, definition);
        await AssertSumAsync(0, hosts);
        await _groups[hosts[0]].ExecuteManyAsync([7, 3]);
        await AssertSumAsync(10, hosts);
        return hosts;
    }

    private async Task RestartAsync(Host[] hosts, int? replicas = 3)
    {
        await Task.WhenAll(hosts.Where(static host => host.Running is not null).Select(_stored.StopAsync));
        foreach (var host in hosts)
        {
            host.Replicas = replicas;
            await _stored.StartAsync(host);
        }
    }

    private async Task DeployAsync(Host[] hosts, string definition, string? source = null)
    {
        await RestartAsync(hosts);
        foreach (var host in hosts)
            _groups[host] = Join(host, definition, source);
    }

    private async Task RollAsync(Host[] hosts, string definition, string? source = null)
    {
        foreach (var host in hosts)
        {
            await DeployAsync([host], definition, source);
            await WaitUntilAsync(() => host.Node.CheckReadiness().IsReady, host);
        }
    }

    private async Task<bool> CutPowerDuringMigrationAsync(int victims, double delay)
    {
        var hosts = await StartAsync("base");
        _convert = static sum => 100 * sum;
        await DeployAsync(hosts, "typed", source: "base");
        hosts = [.. hosts.OrderBy(static host => host.Node.Local.Id)];
        while (!hosts[0].Node.Groups.Drivers.Any(static driver => driver.Status.Current.Core.ActiveLevel > 1))
            await World.DelayAsync(0.002);
        await World.DelayAsync(delay);
        var wasComplete = hosts.All(host => _groups[host].IsOnline);
        await _stored.CutPowerAsync(hosts[..victims]);
        await DeployAsync(hosts[..victims], "typed", source: "base");
        await AssertSumAsync(1000, hosts);
        return wasComplete;
    }

    private async Task WaitUntilAsync(Func<bool> condition, params Host[] hosts)
    {
        for (var deadline = World.Now + TimeSpan.FromSeconds(120); !condition(); await World.DelayAsync(0.1))
        {
            if (World.Now > deadline)
                Assert.Fail(string.Join('\n', hosts.Select(static host => host.Node.CheckReadiness())));
        }
    }

    private async Task AssertSumAsync(long sum, params Host[] hosts)
    {
        await WaitUntilAsync(() => hosts.All(host => _groups[host].HasSettled && _groups[host].IsOnline && host.Node.CheckReadiness().IsReady), hosts);
        var answer = await _groups[hosts[0]].QueryAsync(default, Consistency.Strong, new CallOptions());
        await WaitUntilAsync(() => hosts.All(host => _groups[host].Committed >= answer.Position), hosts);
        foreach (var host in hosts)
            Assert.Equal(sum, (await _groups[host].QueryAsync(default)).Result);
    }

    private async Task AssertUnreadyAsync(string reason, params Host[] hosts)
    {
        await World.DelayAsync(60);
        Assert.DoesNotContain(hosts, static host => host.Node.CheckReadiness().IsReady);
        Assert.All(hosts, host => Assert.Contains(reason, $"{host.Node.CheckReadiness()}", StringComparison.Ordinal));
    }

    /// <summary>A state machine whose snapshot has a given size.</summary>
    private sealed class Ballast : IStateMachine<long, Unit, long>, ISnapshotable
    {
        public long Megabytes { get; set; }

        public UniqueId Signature => UniqueId.From("ballast");

        public IStateSync StateSync => new SnapshotSync(typeof(Ballast));

        public void Apply(long command, in ApplyContext context) => Megabytes += command;

        public long Query(Unit query) => Megabytes;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => Enumerable.Repeat<ReadOnlyMemory<byte>>(new byte[1 << 20], (int)Megabytes);

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Megabytes = pieces.Sum(static piece => piece.Length >> 20);
    }
}
