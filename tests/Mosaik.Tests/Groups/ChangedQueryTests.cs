using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups;

/// <summary>A follower's release has a property in its queries that the leader's release lacks.</summary>
public sealed class ChangedQueryTests : IDisposable
{
    // Only the new release can answer for the first account, and no release can for the second.
    private const string NewAccount = "new", UnknownAccount = "unknown";

    private readonly GroupWorld _world = new();

    private interface IBalance
    {
        bool IsInDollars();
    }

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(true, true), InlineData(false, true), InlineData(true, false)]
    public void The_follower_answers_from_its_own_state_and_sees_every_acknowledged_write(bool isJson, bool hasQuorum) => _world.Run(async () =>
    {
        var (leader, updated, _) = await StartAsync(isJson, hasQuorum);
        for (var i = 1; i <= 5; i++)
        {
            await leader.ExecuteAsync(1);
            Assert.Equal($"{i} USD from the new release", (await updated.QueryAsync(new("ann", "USD"), Consistency.Strong)).Result);
        }

        Assert.Equal("5 USD from the new release", (await updated.QueryAsync(new("ann", "USD"), Consistency.Strong, new CallOptions())).Result);
        Assert.Equal("5 EUR from the old release", (await updated.QueryAsync(new("ann"), Consistency.Strong)).Result);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void The_follower_answers_a_query_that_fails_on_the_leader(bool hasQuorum) => _world.Run(async () =>
    {
        var (leader, updated, _) = await StartAsync(isJson: true, hasQuorum);
        for (var i = 1; i <= 5; i++)
        {
            await leader.ExecuteAsync(1);
            Assert.Equal($"{i} EUR from the new release", (await updated.QueryAsync(new(NewAccount), Consistency.Strong)).Result);
        }

        await Assert.ThrowsAsync<KeyNotFoundException>(() => updated.QueryAsync(new(UnknownAccount), Consistency.Strong).AsTask());
    });

    // Mosaik 0.3 announces no layout at all for such a group. A custom codec for the leader's queries has the same effect.
    [Theory, InlineData(true, true), InlineData(false, true), InlineData(true, false), InlineData(false, false)]
    public void The_queries_of_a_group_without_described_commands_are_checked_too(bool isJson, bool isAnnounced) => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var options = new GroupOptions { Safety = Safety.Majority(1), Format = isJson ? DatumFormat.Json() : DatumFormat.Postcard };
        var hiddenCodec = isAnnounced ? null : new HiddenCodec(options.Format.GetCodec<OldBalance>());
        var leader = nodes[0].Groups.Join(GroupWorld.Key, () => new Ticker<OldBalance>(hiddenCodec), options);
        await leader.ExecuteAsync(default, new CallOptions());
        var updated = nodes[1].Groups.Join(GroupWorld.Key, static () => new Ticker<NewBalance>(null), options with { Role = GroupRole.Learner });
        await _world.DiscoverAsync(nodes);
        await updated.When.Online();
        await leader.ExecuteAsync(default);

        Assert.Equal("2 USD from the new release", (await updated.QueryAsync(new("ann", "USD"), Consistency.Strong)).Result);
        Assert.Equal($"2 EUR from the {(isAnnounced ? "old" : "new")} release", (await updated.QueryAsync(new("ann"), Consistency.Strong)).Result);
    });

    [Fact]
    public void A_member_without_the_data_gets_a_transient_error() => _world.Run(async () =>
    {
        var (leader, updated, nodes) = await StartAsync(isJson: true, hasQuorum: true);
        await updated.DisposeAsync();
        await leader.ExecuteManyAsync(Enumerable.Repeat(1, 2000));

        // The member fetches one command per round trip, so it needs far longer than the query's timeout.
        _world.Transports.Links.Default = _world.Transports.Links.Default with { MinLatency = TimeSpan.FromMilliseconds(50), MaxLatency = TimeSpan.FromMilliseconds(50) };
        updated = nodes[2].Groups.Join(GroupWorld.Key, () => new Ledger<NewBalance>(), leader.Options);
        await _world.DiscoverAsync(nodes);
        await _world.UntilAsync(() => updated.Leader is not null, 30, "the member knows the leader");

        var error = await Assert.ThrowsAsync<GroupQueryOfflineException<NewBalance>>(() => updated.QueryAsync(new("ann", "USD"), Consistency.Strong).AsTask());

        Assert.Equal((OfflineReason.UpgradePending, true), (error.Reason, error.IsTransient));
        Assert.Contains("Currency", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void The_schema_of_JSON_queries_follows_the_fields_that_earlier_versions_read()
    {
        var layout = new PostcardDatumCodec<OldBalance>().Layout;
        var earlier = new LayoutClaim(layout, LocalProgress.HasEntries, 3);
        var claim = earlier with { JsonQuerySchema = layout };

        Assert.True(claim.Encode().AsSpan().StartsWith(earlier.Encode()));
        Assert.Equal((claim, earlier), (LayoutClaim.Decode(claim.Encode()), LayoutClaim.Decode(earlier.Encode())));
    }

    private async Task<(Group<int, OldBalance, string> Leader, Group<int, NewBalance, string> Updated, Network[] Nodes)> StartAsync(bool isJson, bool hasQuorum)
    {
        var nodes = await _world.StartManyAsync(3);
        var options = new GroupOptions { Safety = hasQuorum ? Safety.Majority(2) : Safety.Available, Format = isJson ? DatumFormat.Json() : DatumFormat.Postcard };
        var old = Array.ConvertAll(nodes[..2], node => node.Groups.Join(GroupWorld.Key, () => new Ledger<OldBalance>(), options));
        await _world.DiscoverAsync(nodes);
        await _world.DelayAsync(20);
        var updated = nodes[2].Groups.Join(GroupWorld.Key, () => new Ledger<NewBalance>(), options);
        await _world.DiscoverAsync(nodes);
        await updated.When.Online();
        return (Assert.Single(old, static group => group.IsLeader), updated, nodes);
    }

    [WireName("Balance")]
    private sealed record OldBalance(string Account) : IBalance
    {
        public bool IsInDollars() => false;
    }

    [WireName("Balance")]
    private sealed record NewBalance(string Account, string? Currency = null) : IBalance
    {
        public bool IsInDollars() => Currency == "USD";
    }

    private sealed class HiddenCodec(IDatumCodec<OldBalance> inner) : IDatumCodec<OldBalance>
    {
        public void Encode(OldBalance datum, IBufferWriter<byte> writer) => inner.Encode(datum, writer);

        public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out OldBalance datum) => inner.TryDecode(payload, out datum);
    }

    [WireName("Ticker")]
    private sealed class Ticker<TQuery>(IDatumCodec<TQuery>? queryCodec) : IStateMachine<Unit, TQuery, string>
        where TQuery : IBalance
    {
        private readonly Ledger<TQuery> _ledger = new();

        public UniqueId Signature => _ledger.Signature;

        public IStateSync StateSync => _ledger.StateSync;

        public IDatumCodec<TQuery>? QueryCodec => queryCodec;

        public void Apply(Unit command, in ApplyContext context) => _ledger.Apply(1, context);

        public string Query(TQuery query) => _ledger.Query(query);
    }

    [WireName("Ledger")]
    private sealed class Ledger<TQuery> : IStateMachine<int, TQuery, string>
        where TQuery : IBalance
    {
        private int _amount;

        public UniqueId Signature { get; } = UniqueId.From("ledger");

        public IStateSync StateSync { get; } = new LogReplaySync(typeof(ChangedQueryTests)) { BatchSize = 1 };

        public void Apply(int command, in ApplyContext context) => _amount += command;

        public string Query(TQuery query) => query is OldBalance(NewAccount or UnknownAccount) or NewBalance(UnknownAccount, _)
            ? throw new KeyNotFoundException("There is no such account.")
            : $"{_amount} {(query.IsInDollars() ? "USD" : "EUR")} from the {(query is OldBalance ? "old" : "new")} release";
    }
}
