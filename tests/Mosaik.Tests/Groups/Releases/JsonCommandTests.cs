using System.Text.Json.Serialization;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;
using PolyType;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Groups.Releases;

/// <summary>A release adds a subclass and a property to JSON commands, and is rolled out and back.</summary>
public sealed class JsonCommandTests : IDisposable
{
    private static readonly CallOptions Retries = new();

    private readonly StoredWorld _stored = new();
    private readonly HashSet<Host> _earlierLibraries = [];
    private Host[] _hosts = [];

    private interface IAmount
    {
        long GetChange();
    }

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Theory, InlineData(false), InlineData(true)]
    public void A_release_whose_additions_were_never_used_is_rolled_back(bool losesDisk) => _stored.Run(async () =>
    {
        await StartAsync();
        await (await DeployAsync<NewCommand>(_hosts))[0].ExecuteAsync(new NewCommand.Deposit(1), Retries);
        if (losesDisk)
            await ReplaceDiskAsync(_hosts[0]);
        await AssertBalancesAsync(101, await DeployAsync<OldCommand>(_hosts));

        // The members remember the other release, but no longer check their commands.
        Assert.All(_hosts, static host => Assert.True(host.Node.Groups.Drivers.Single().Context.Layouts is { MaySkipValues: false, Members.All: [] }));

        // The next release need not keep the abandoned additions.
        await AssertBalancesAsync(101, await DeployAsync<OtherCommand>(_hosts));
    });

    [Theory, InlineData(0, true), InlineData(1, true), InlineData(1, false), InlineData(3, false)]
    public void A_new_subclass_is_refused_until_all_members_know_it(int sender, bool isNewReleaseLeading) => _stored.Run(async () =>
    {
        await StartAsync(count: 4);
        var old = await DeployAsync<OldCommand>(_hosts[2]);
        var groups = await DeployAsync<NewCommand>(_hosts[0], _hosts[1], _hosts[3]);
        await LeadAsync(_hosts[isNewReleaseLeading ? 0 : 2]);
        var group = groups[Math.Min(sender, 2)];
        var batch = group.ExecuteManyAsync([new NewCommand.Deposit(1), new NewCommand.Refund(5)], Retries).AsTask();
        await AssertPendingAsync(batch, $"{_hosts[2].Node.Local.Id:N} does not know the subclass Refund");
        await AssertBalancesAsync(100, old);

        await _stored.StopAsync(_hosts[2]);
        await World.DelayAsync(10);
        await AssertPendingAsync(group.ExecuteAsync(new NewCommand.Refund(5), Retries).AsTask(), "the subclass Refund");
        await group.ExecuteAsync(new NewCommand.Deposit(1));
        await DeployAsync<NewCommand>(_hosts[2]);
        await group.ExecuteAsync(new NewCommand.Refund(5));
        await AssertBalancesAsync(96, groups);
    });

    [Fact]
    public void A_call_that_precedes_the_first_connection_is_refused_too() => _stored.Run(async () =>
    {
        await StartAsync();
        var group = await RestartAsync<NewCommand>(_hosts[0]);
        await AssertPendingAsync(group.ExecuteAsync(new NewCommand.Refund(5), Retries).AsTask(), "the subclass Refund");
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_value_that_a_member_would_skip_is_refused(bool isEarlierLibrary) => _stored.Run(async () =>
    {
        await StartAsync(isEarlierLibrary: isEarlierLibrary);
        _earlierLibraries.Remove(_hosts[0]);
        var group = (await DeployAsync<NewCommand>(_hosts[0]))[0];
        await group.ExecuteAsync(new NewCommand.Deposit(1), Retries);
        await AssertPendingAsync(group.ExecuteAsync(new NewCommand.Deposit(1, Factor: 2)).AsTask(), "does not know Deposit.Factor");
        await AssertPendingAsync(group.ExecuteAsync(new NewCommand.Deposit(1) { Limit = 0 }).AsTask(), "does not know Deposit.Limit");
        await AssertBalancesAsync(101, group);
    });

    [Theory]
    [InlineData("rollback", true), InlineData("new disk", true), InlineData("absence", true)]
    [InlineData("rollback", false), InlineData("new disk", false), InlineData("absence", false)]
    public void An_old_replica_stays_unready_after_an_addition_was_used(string cause, bool isSubclass) => _stored.Run(async () =>
    {
        await StartAsync();
        if (cause == "absence")
            await _stored.CutPowerAsync(_hosts[2]);
        var groups = await DeployAsync<NewCommand>(cause == "absence" ? _hosts[..2] : _hosts);
        NewCommand command = isSubclass ? new NewCommand.Refund(5) : new NewCommand.Deposit(5, Factor: -1);
        await groups[0].ExecuteAsync(command, Retries);
        if (cause == "new disk")
            await ReplaceDiskAsync(_hosts[2]);
        await RestartAsync<OldCommand>(_hosts[2]);
        await World.DelayAsync(20);
        AssertStopped(_hosts[2].Node, $"a command in its log uses {(isSubclass ? "the subclass Refund" : "Deposit.Factor")}");

        foreach (var group in groups[..2])
            await group.ExecuteAsync(command, Retries);
        await AssertBalancesAsync(85, groups[..2]);
        await AssertBalancesAsync(85, await DeployAsync<NewCommand>(_hosts[2]));
    });

    [Fact]
    public void A_rollback_that_would_round_a_number_is_refused() => _stored.Run(async () =>
    {
        await StartAsync();
        await DeployAsync<NarrowCommand>(_hosts);
        await (await DeployAsync<WideCommand>(_hosts))[0].ExecuteAsync(new WideCommand.Deposit(0, 16_777_217), Retries);
        await RestartAsync<NarrowCommand>(_hosts[2]);
        await World.DelayAsync(20);
        Assert.False(_hosts[2].Node.CheckReadiness().IsReady);
        Assert.Contains(_hosts[2].Log.Lines, static line => line.Text.Contains("Single in this release and Double in the other", StringComparison.Ordinal));
    });

    [Fact]
    public void A_leader_keeps_out_a_command_whose_sender_has_not_checked_it() => _stored.Run(async () =>
    {
        await StartAsync(count: 4);
        _earlierLibraries.Add(_hosts[3]);
        var groups = await DeployAsync<NewCommand>(_hosts[0], _hosts[3]);
        await LeadAsync(_hosts[0]);
        await Assert.ThrowsAnyAsync<GroupOfflineException>(() => groups[1].ExecuteAsync(new NewCommand.Refund(5)).AsTask());
        await World.DelayAsync(20);
        await groups[1].ExecuteAsync(new NewCommand.Deposit(1), Retries);
        await AssertBalancesAsync(101, groups);
        Assert.All(_hosts, static host => Assert.True(host.Node.CheckReadiness().IsReady));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void An_upgrade_and_a_downgrade_of_the_library_refuse_no_unchanged_program(bool losesDisks) => _stored.Run(async () =>
    {
        await StartAsync(isEarlierLibrary: true);
        await (await DeployAsync<NewCommand>(_hosts))[0].ExecuteAsync(new NewCommand.Refund(5), Retries);
        var balance = 95;
        foreach (var host in _hosts.Concat(_hosts))
        {
            if (!_earlierLibraries.Remove(host))
                _earlierLibraries.Add(host);
            if (losesDisks)
                await ReplaceDiskAsync(host);
            var group = (await DeployAsync<NewCommand>(host))[0];
            await group.ExecuteManyAsync([new NewCommand.Refund(1), new NewCommand.Deposit(1, Factor: 2)], Retries);
            await AssertBalancesAsync(++balance, group);
        }
    });

    [Fact]
    public void A_release_that_also_upgrades_the_library_is_held_back_and_rolled_back() => _stored.Run(async () =>
    {
        await StartAsync(isEarlierLibrary: true);
        _earlierLibraries.Clear();
        var canary = (await DeployAsync<NewCommand>(_hosts[0]))[0];
        await AssertPendingAsync(canary.ExecuteAsync(new NewCommand.Refund(5)).AsTask(), "the subclass Refund");
        await (await DeployAsync<NewCommand>(_hosts))[0].ExecuteAsync(new NewCommand.Deposit(1), Retries);
        _earlierLibraries.UnionWith(_hosts);
        await AssertBalancesAsync(101, await DeployAsync<OldCommand>(_hosts));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void The_old_release_restores_a_backup_unless_an_addition_was_used(bool isUsed)
    {
        var store = Directory.CreateTempSubdirectory();
        var data = Directory.CreateTempSubdirectory();
        using var world = new SimulatedWorld();
        var options = new NetworkOptions { Replicas = 1, Format = DatumFormat.Json(), Backup = new Uri(store.FullName).AbsoluteUri };
        var stored = options with { DataDirectory = data.FullName, SecretKey = SecretKey.FromText("the stored node") };
        try
        {
            world.Run(async () =>
            {
                await RunAsync<OldCommand>(new OldCommand.Deposit(100));
                await RunAsync<NewCommand>(new NewCommand.Deposit(0), isUsed ? new NewCommand.Refund(5) : new NewCommand.Deposit(1));
                var node = await world.StartAsync("shop", options.Restoring());
                var group = node.Groups.Join(StoredWorld.Key, static () => new Account<OldCommand>());
                await world.DelayAsync(TimeSpan.FromSeconds(60));
                if (isUsed)
                    AssertStopped(node, "the subclass Refund");
                else
                    Assert.Equal(101, (await group.QueryAsync(default)).Result);
            });
        }
        finally
        {
            store.Delete(recursive: true);
            data.Delete(recursive: true);
        }

        async Task RunAsync<T>(params T[] commands)
            where T : IAmount
        {
            await using var node = await world.StartAsync("shop", stored);
            var group = node.Groups.Join(StoredWorld.Key, static () => new Account<T>());
            foreach (var command in commands) // the backup has a release's first command in a snapshot, and the next one in its log
            {
                await group.ExecuteAsync(command, Retries);
                await world.DelayAsync(TimeSpan.FromSeconds(60));
            }
        }
    }

    [Theory, InlineData(0, true), InlineData(5, false)]
    public void A_snapshot_with_a_used_property_stops_an_old_replica(int held, bool isReady) => _stored.Run(async () =>
    {
        _hosts = await _stored.StartAsync(3);
        var groups = new List<Group<int, Unit, int>>();
        foreach (var host in _hosts)
            groups.Add(await JoinAsync(host, () => new Holds<NewState>(new(), static (state, amount) => state.Held += amount)));
        await groups[0].ExecuteAsync(held, Retries);
        for (var i = 0; i < 100; i++)
            await groups[0].ExecuteAsync(0);
        await JoinAsync(_hosts[2], () => new Holds<OldState>(new(), static (_, _) => { }));
        await World.DelayAsync(20);
        if (!isReady)
            AssertStopped(_hosts[2].Node, "its snapshot uses NewState.Held");
        Assert.Equal(isReady, _hosts[2].Node.CheckReadiness().IsReady);

        await JoinAsync(_hosts[2], () => new Holds<DiscardingState>(new(), static (_, _) => { }));
        await UntilReadyAsync(_hosts[2]);

        async Task<Group<int, Unit, int>> JoinAsync(Host host, Func<IStateMachine<int, Unit, int>> create)
        {
            await _stored.StopAsync(host);
            await _stored.StartAsync(host);
            return host.Node.Groups.Join(StoredWorld.Key, create, GroupOptions.Replicas(3));
        }
    });

    private static void AssertStopped(Network node, string reason)
    {
        Assert.False(node.CheckReadiness().IsReady);
        Assert.Contains(reason, $"{node.CheckReadiness()}", StringComparison.Ordinal);
    }

    private static async Task AssertPendingAsync(Task call, string detail)
    {
        var error = await Assert.ThrowsAnyAsync<GroupOfflineException>(() => call);
        Assert.Equal((OfflineReason.UpgradePending, OfflineOutcome.NotSubmitted), (error.Reason, error.Outcome));
        Assert.Contains(detail, error.Message, StringComparison.Ordinal);
    }

    private async Task AssertBalancesAsync<T>(long balance, params Group<T, Unit, long>[] groups)
    {
        await World.DelayAsync(2);
        foreach (var group in groups)
            Assert.Equal(balance, (await group.QueryAsync(default)).Result);
    }

    private async Task StartAsync(int count = 3, bool isEarlierLibrary = false)
    {
        _hosts = await _stored.StartAsync(count);
        _earlierLibraries.UnionWith(isEarlierLibrary ? _hosts : []);
        var groups = new List<Group<OldCommand, Unit, long>>();
        foreach (var host in _hosts)
            groups.Add(await RestartAsync<OldCommand>(host));
        await UntilReadyAsync(_hosts);
        await groups[0].ExecuteAsync(new OldCommand.Deposit(100), Retries);
        await World.DelayAsync(2);
    }

    private async Task LeadAsync(Host leader)
    {
        foreach (var host in _hosts.Except([leader]))
            await host.Node.Groups.Drivers.Single().StepDownAsync(leader.Node.Local.Id);
        await World.DelayAsync(2);
        Assert.True(leader.Node.Groups.Drivers.Single().Status.Current.IsLeader);
    }

    private async Task ReplaceDiskAsync(Host host)
    {
        await _stored.StopAsync(host);
        host.Disk = _stored.NewDisk();
    }

    private async Task<Group<T, Unit, long>[]> DeployAsync<T>(params Host[] hosts)
        where T : IAmount
    {
        var groups = new List<Group<T, Unit, long>>();
        foreach (var host in hosts)
        {
            groups.Add(await RestartAsync<T>(host));
            await UntilReadyAsync(host);
            await World.DelayAsync(2);
        }

        return [.. groups];
    }

    private Task UntilReadyAsync(params Host[] hosts) => World.UntilAsync(() => hosts.All(static host => host.Node.CheckReadiness().IsReady), 90, "the replicas are ready");

    // A host in _earlierLibraries stores the schema of its commands without a history, and checks none of them. The fourth host has no vote.
    private async Task<Group<T, Unit, long>> RestartAsync<T>(Host host)
        where T : IAmount
    {
        if (host.Running is not null)
            await _stored.StopAsync(host);
        await _stored.ReturnAsync(host);
        var contract = ((JsonDatumCodec<T>)MachineFormat.GetCodec<T>(DatumFormat.Json())).WithoutNonPublicSetters().ReadContract;
        return host.Node.Groups.Join(StoredWorld.Key, static () => new Account<T>(), GroupOptions.Replicas(3) with
        {
            Format = DatumFormat.Json(),
            Role = Array.IndexOf(_hosts, host) < 3 ? GroupRole.Voter : GroupRole.Learner,
            Layouts = _earlierLibraries.Contains(host) ? new GroupLayouts(JsonLayout.Extend(keyLayout: null, contract, GroupLayouts.MaxBytes)!) : null,
        });
    }

    [DerivedTypeShape(typeof(Deposit), Tag = 0)]
    private abstract record OldCommand : IAmount
    {
        public long GetChange() => ((Deposit)this).Amount;

        public sealed record Deposit(int Amount) : OldCommand;
    }

    [DerivedTypeShape(typeof(Deposit), Tag = 0), DerivedTypeShape(typeof(Refund), Tag = 1)]
    private abstract record NewCommand : IAmount
    {
        public long GetChange() => this is Deposit deposit ? deposit.Amount * deposit.Factor : -((Refund)this).Amount;

        public sealed record Deposit(int Amount, int Factor = 1) : NewCommand
        {
            public TimeSpan Delay { get; init; } = TimeSpan.FromMinutes(5);

            public int? Limit { get; init; }
        }

        public sealed record Refund(int Amount) : NewCommand;
    }

    [DerivedTypeShape(typeof(Deposit), Tag = 0), DerivedTypeShape(typeof(Audit), Tag = 2)]
    private abstract record OtherCommand : IAmount
    {
        public long GetChange() => this is Deposit deposit ? deposit.Amount : 0;

        public sealed record Deposit(int Amount) : OtherCommand;

        public sealed record Audit : OtherCommand;
    }

    [DerivedTypeShape(typeof(Deposit), Tag = 0)]
    private abstract record NarrowCommand : IAmount
    {
        public long GetChange() => (long)((Deposit)this).Bonus;

        public sealed record Deposit(int Amount, float Bonus = 0) : NarrowCommand;
    }

    [DerivedTypeShape(typeof(Deposit), Tag = 0)]
    private abstract record WideCommand : IAmount
    {
        public long GetChange() => (long)((Deposit)this).Bonus;

        public sealed record Deposit(int Amount, double Bonus = 0) : WideCommand;
    }

    private sealed class OldState
    {
        public int Count { get; set; }
    }

    private sealed class NewState
    {
        public int Count { get; set; }

        public int Held { get; set; } = 10;

        public List<string> Notes { get; set; } = [];
    }

    [IntendedChange("Held")]
    private sealed class DiscardingState
    {
        public int Count { get; set; }
    }

    [WireName("account")]
    private sealed class Account<T> : IStateMachine<T, Unit, long>, ISnapshotable<long>
        where T : IAmount
    {
        public long State { get; set; }

        public UniqueId Signature => UniqueId.From("account v1");

        public void Apply(T command, in ApplyContext context) => State += command.GetChange();

        public long Query(Unit query) => State;
    }

    private sealed class Holds<TState>(TState initial, Action<TState, int> hold) : IStateMachine<int, Unit, int>, ISnapshotable<TState>
    {
        [JsonIgnore]
        private readonly Action<TState, int> _hold = hold;

        public TState State { get; set; } = initial;

        public UniqueId Signature => UniqueId.From("holds v1");

        public IStateSync StateSync => new SnapshotSync(typeof(Lines)) { RetainedCommands = 5 };

        public void Apply(int command, in ApplyContext context) => _hold(State, command);

        public int Query(Unit query) => 0;
    }
}
