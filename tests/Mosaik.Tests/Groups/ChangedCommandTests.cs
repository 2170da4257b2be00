using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Primitives;
using Mosaik.Tests.Groups.Restarts;
using PolyType;
using static Mosaik.Tests.Codecs.ChangedTypes;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Groups;

/// <summary>The members of a group run releases with different commands, queries and results.</summary>
public sealed class ChangedCommandTests : IDisposable
{
    private readonly StoredWorld _stored = new();

    [Flags]
    private enum OldRights
    {
        Read = 1,
    }

    [Flags]
    private enum NewRights
    {
        Read = 1,
        Write = 2,
    }

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Theory, InlineData(false), InlineData(true)]
    public void Incompatible_commands_suspend_the_group_and_a_rollback_finds_the_log(bool losesDisk) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var old = await RestartAsync<First>(hosts);
        await old[0].When.RosterComplete();
        await old[0].ExecuteAsync(Ann);
        await _stored.StopAsync(hosts[2]);
        if (losesDisk)
            hosts[2].Disk = _stored.NewDisk();

        var next = (await RestartAsync<MiddleRemoved>(hosts[2..]))[0];
        await World.DelayAsync(20);
        var error = await Assert.ThrowsAnyAsync<GroupOfflineException>(() => next.ExecuteAsync(new("Bob", Tier.Basic, 1)).AsTask());
        Assert.Contains("MiddleRemoved.Points is member 3 in this release and member 4", error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<GroupQueryOfflineException<Unit>>(() => next.QueryAsync(default).AsTask());

        var back = (await RestartAsync<First>(hosts[2..]))[0];
        await back.When.Online();
        Assert.Equal(1, (await back.QueryAsync(default)).Result);
    });

    [Fact]
    public void A_new_command_is_accepted_once_all_members_can_read_it() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var old = await RestartAsync<OldCommand>(hosts);
        await old[0].When.RosterComplete();
        var next = (await RestartAsync<NewCommand>(hosts[..1]))[0];
        foreach (var host in hosts[1..])
        {
            await World.DelayAsync(20);
            await next.ExecuteAsync(new NewCommand.Add([], 1));
            await IsPendingAsync();

            // A voter that is down may come back with the same release.
            await _stored.StopAsync(host);
            await World.DelayAsync(1);
            await IsPendingAsync();
            await RestartAsync<NewCommand>([host]);
        }

        await World.DelayAsync(20);
        await next.ExecuteAsync(new NewCommand.Clear());
        Assert.Equal(3, (await next.QueryAsync(default)).Result);

        async Task IsPendingAsync()
        {
            var call = next.ExecuteAsync(new NewCommand.Clear()).AsTask(); // the task fails, as for any other reason
            var error = await Assert.ThrowsAsync<GroupOfflineException<NewCommand>>(() => call);
            Assert.Equal((OfflineReason.UpgradePending, OfflineOutcome.NotSubmitted, true), (error.Reason, error.Outcome, error.IsTransient));
            Assert.Contains("does not know NewCommand.Clear", error.Message, StringComparison.Ordinal);
        }
    });

    [Fact]
    public void A_retry_that_is_held_back_does_not_claim_that_nothing_was_submitted() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var groups = await RestartAsync<NewCommand>(hosts);
        await World.UntilAsync(() => groups.All(static group => group.When.RosterComplete().IsMet), 60, "the roster is complete");
        var leader = Array.FindIndex(hosts, host => host.Node.Local.Id == groups[0].Leader);
        var others = Array.FindAll(hosts, host => host != hosts[leader]);
        World.Partition([hosts[leader].Node], [others[0].Node, others[1].Node]);
        var call = groups[leader].ExecuteOnceAsync(new NewCommand.Clear()).AsTask();
        await World.DelayAsync(30);

        // The others have continued without the entry. After the network heals, only one of them returns, running the old release.
        foreach (var host in others)
            await _stored.StopAsync(host);
        World.Transports.Links.Heal();
        await World.DelayAsync(120); // the isolated node drops its connections to the stopped processes
        await RestartAsync<OldCommand>(others[..1]);
        var error = await Assert.ThrowsAsync<GroupOfflineException<NewCommand>>(() => call);
        Assert.Equal((OfflineReason.UpgradePending, OfflineOutcome.Unknown), (error.Reason, error.Outcome));
    });

    [Fact]
    public void Only_commands_that_use_an_addition_are_held_back()
    {
        var codec = new PostcardDatumCodec<NewCommand>();
        var (own, other) = (GroupLayouts.Create(codec, codec, codec)!, GroupLayouts.Create(new PostcardDatumCodec<OldCommand>(), codec, codec)!);
        Assert.Null(own.Data.FindConflict(other.Data));
        Assert.Null(other.FindUnreadableParts(new LayoutClaim(own.Data, LocalProgress.None, 1)));

        // A member that only remembers the additions does not know them.
        foreach (var layout in new[] { other.Data, other.Data.Merge(own.Data) })
        {
            var gap = own.FindUnreadableParts(new LayoutClaim(layout, LocalProgress.None, 1))!;
            string? Unknown(NewCommand command) => gap.FindUnknownPart(codec.Converter.Encode(command));
            NewLine plain = new("a", LongerTier.Gold, [null, "b"], new() { ["k"] = NewRights.Read });
            Assert.Null(Unknown(new NewCommand.Add([plain, plain with { Note = null, Tier = null }], int.MinValue)));
            Assert.Null(Unknown(new NewCommand.Add([], int.MaxValue)));
            Assert.Equal("NewCommand.Clear", Unknown(new NewCommand.Clear()));
            Assert.Equal("Add.Remark", Unknown(new NewCommand.Add([plain], 1, "late")));
            Assert.Equal("Add.Level", Unknown(new NewCommand.Add([plain], 1, Level: 0)));
            Assert.Equal("values of Add.Amount that do not fit int", Unknown(new NewCommand.Add([], int.MaxValue + 1L)));
            Assert.Equal("values of Add.Amount that do not fit int", Unknown(new NewCommand.Add([], int.MinValue - 1L)));
            Assert.Equal("LongerTier.Platinum", Unknown(new NewCommand.Add([plain, plain with { Tier = LongerTier.Platinum }], 1)));
            Assert.Equal("NewRights.Write", Unknown(new NewCommand.Add([plain with { Rights = new() { ["k"] = NewRights.Read | NewRights.Write } }], 1)));
        }
    }

    [Fact]
    public void An_incompatible_result_fails_strong_queries_and_nothing_else() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var leader = hosts[0].Node.Groups.Join(StoredWorld.Key, new Tally<int, First>(static _ => Ann));
        await leader.When.Online();
        var member = hosts[1].Node.Groups.Join(StoredWorld.Key, new Tally<int, Reordered>(static count => new("Ann", Tier.Gold, count, 0)));
        await member.When.Online();
        await member.ExecuteAsync(1);
        Assert.Equal(1, (await member.QueryAsync(default)).Result.Points);
        var error = await Assert.ThrowsAsync<MosaikDecodeException>(() => member.QueryAsync(default, Consistency.Strong).AsTask());
        Assert.Contains("Reordered.Points is member 3", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_truncated_layout_claim_decodes_as_null()
    {
        var layout = new PostcardDatumCodec<NewCommand>().Layout;
        var claim = new LayoutClaim(layout, LocalProgress.HasEntries, 300) { Result = layout };
        var bytes = claim.Encode();
        Assert.Equal(claim, LayoutClaim.Decode([.. bytes, 1, 2, 3]));
        Assert.Equal(1, bytes[^1]); // release 0.3 refuses grown keys while a member lacks this flag
        Assert.All(Enumerable.Range(0, bytes.Length), length => Assert.Null(LayoutClaim.Decode(bytes.AsSpan(0, length))));
    }

    private async Task<Group<TCommand, Unit, int>[]> RestartAsync<TCommand>(Host[] hosts)
    {
        foreach (var host in hosts.Where(static host => host.Running is not null))
            await _stored.StopAsync(host);
        foreach (var host in hosts)
            await _stored.StartAsync(host);
        var options = GroupOptions.Replicas(3) with { RepeatableCalls = true };
        return Array.ConvertAll(hosts, host => host.Node.Groups.Join(StoredWorld.Key, new Tally<TCommand, int>(static count => count), options));
    }

    [DerivedTypeShape(typeof(Add), Tag = 0)]
    private abstract record OldCommand
    {
        public sealed record Add(List<OldLine> Lines, int Amount) : OldCommand;
    }

    [DerivedTypeShape(typeof(Add), Tag = 0), DerivedTypeShape(typeof(Clear), Tag = 1)]
    private abstract record NewCommand
    {
        public sealed record Add(List<NewLine> Lines, long Amount, string? Remark = null, int Level = 3) : NewCommand;

        public sealed record Clear : NewCommand;
    }

    private sealed record OldLine(string? Note, Tier? Tier, List<string?> Tags, Dictionary<string, OldRights> Rights);

    private sealed record NewLine(string? Note, LongerTier? Tier, List<string?> Tags, Dictionary<string, NewRights> Rights);

    /// <summary>Counts its commands. Its class name is not part of the id, so all its type arguments meet in one group.</summary>
    private sealed class Tally<TCommand, TResult>(Func<int, TResult> answer) : IStateMachine<TCommand, Unit, TResult>
    {
        private int _count;

        public UniqueId Signature { get; } = UniqueId.From("tally");

        public IStateSync StateSync { get; } = new LogReplaySync(typeof(Lines));

        public void Apply(TCommand command, in ApplyContext context) => _count++;

        public TResult Query(Unit query) => answer(_count);
    }
}
