using System.Buffers;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Calls;

/// <summary>Idempotent calls are retried until their outcome is known, and are applied once.</summary>
public sealed class RepeatedCallTests : IDisposable
{
    private static readonly GroupKey Key = GroupKey.FromSecret("ledger");

    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_call_that_commits_without_a_response_is_not_executed_again() => _world.Run(async () =>
    {
        var (nodes, groups) = await ClusterAsync(GroupOptions.Replicas(3));
        var leader = Array.FindIndex(groups, static g => g.IsLeader);
        var others = nodes.Where((_, i) => i != leader).ToArray();
        await groups[leader].ExecuteAsync("first");

        // The followers receive the command, but the leader does not receive their responses. One of them becomes leader and commits it.
        foreach (var other in others)
            _world.Transports.Links.Block(GroupWorld.HostOf(other), GroupWorld.HostOf(nodes[leader]));
        var call = groups[leader].ExecuteOnceAsync("once").AsTask();
        var next = groups.First(g => g != groups[leader]);
        await _world.UntilAsync(() => next.Leader is { } id && id != nodes[leader].Local.Id, 30, "another leader");
        await next.ExecuteAsync("later");
        Assert.False(call.IsCompleted);
        _world.Transports.Links.Heal();

        var answer = await call.WaitAsync(TimeSpan.FromSeconds(60), _world.Time);
        Assert.Equal("once is line 2", answer.Reply);
        await _world.UntilAsync(() => groups.All(g => g.Committed == groups[leader].Committed), 5, "all members have all");
        foreach (var group in groups)
            Assert.Equal("first,once,later", (await group.QueryAsync(default)).Result);
    });

    [Theory]
    [InlineData(false, true), InlineData(true, true), InlineData(true, false)]
    public void A_call_whose_id_was_evicted_is_not_executed_again(bool hasSnapshots, bool bondsEnd) => _world.Run(async () =>
    {
        var (nodes, groups) = await ClusterAsync(GroupOptions.Replicas(3) with { DeduplicationCapacity = 10 }, hasSnapshots);
        var leader = Array.FindIndex(groups, static g => g.IsLeader);
        foreach (var other in nodes.Where((_, i) => i != leader))
            _world.Transports.Links.Block(GroupWorld.HostOf(other), GroupWorld.HostOf(nodes[leader]));
        var call = groups[leader].ExecuteOnceAsync("once").AsTask();
        var next = groups.First(g => g != groups[leader]);
        await _world.UntilAsync(() => next.Leader is { } id && id != nodes[leader].Local.Id, 30, "another leader");
        for (var i = 0; i < 30; i++)
            await next.ExecuteOnceAsync($"{i}");
        if (bondsEnd)
            await _world.UntilAsync(() => groups[leader].Bonds.Count == 0, 10, "the bonds of the old leader end");
        Assert.Equal((false, bondsEnd ? 0 : 2), (call.IsCompleted, groups[leader].Bonds.Count));
        _world.Transports.Links.Heal();

        // Log entries reveal the call's outcome, and bonds that stay open deliver all of them. After a snapshot, the outcome is unknown.
        if (hasSnapshots && bondsEnd)
        {
            var error = await Assert.ThrowsAsync<GroupOfflineException<string>>(() => call.WaitAsync(TimeSpan.FromSeconds(60), _world.Time));
            Assert.Equal((OfflineOutcome.Unknown, OfflineReason.Overwritten), (error.Outcome, error.Reason));
        }
        else
        {
            Assert.Equal("once is line 1", (await call.WaitAsync(TimeSpan.FromSeconds(60), _world.Time)).Reply);
        }

        await groups[leader].ExecuteAsync("last");
        Assert.Single((await groups[leader].QueryAsync(default)).Result.Split(','), "once");
    });

    [Fact]
    public void A_snapshot_with_evicted_ids_does_not_fail_unsubmitted_calls() => _world.Run(async () =>
    {
        var (nodes, groups) = await ClusterAsync(GroupOptions.Replicas(3) with { DeduplicationCapacity = 10 }, hasSnapshots: true);
        for (var i = 0; i < 30; i++)
            await groups[0].ExecuteOnceAsync($"{i}");
        var node = await _world.StartAsync();
        var options = groups[0].Options with { Role = GroupRole.Learner };
        var late = node.Groups.Join<string, Unit, string, string>(Key, new Ledger { HasSnapshots = true }, options);
        var call = late.ExecuteOnceAsync("new").AsTask();
        await _world.DelayAsync(1);
        await _world.DiscoverAsync([.. nodes, node]);
        Assert.Equal("new is line 31", (await call.WaitAsync(TimeSpan.FromSeconds(60), _world.Time)).Reply);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void The_same_call_from_several_members_is_executed_once(bool isMajority) => _world.Run(async () =>
    {
        var (_, groups) = await ClusterAsync(isMajority ? GroupOptions.Replicas(3) : new GroupOptions());
        var id = UniqueId.From("order 4711");
        var calls = groups.SelectMany(g => new[] { g.ExecuteOnceAsync("order", id).AsTask(), g.ExecuteAsync("plain").AsTask() }).ToArray();
        var answers = await Task.WhenAll(calls);
        var places = answers.Where(static a => a.Reply.StartsWith("order", StringComparison.Ordinal)).ToArray();
        Assert.Equal(3, places.Length);
        Assert.Single(places.Distinct());

        // A later caller learns that the command was executed, but does not get the reply.
        var late = await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await groups[0].ExecuteOnceAsync("order", id));
        Assert.Equal(OfflineReason.ReplyLost, late.Reason);
        Assert.Equal("order,plain,plain,plain", string.Join(',', (await groups[0].QueryAsync(default)).Result.Split(',').Order()));
    });

    [Fact]
    public void A_canceled_call_can_be_retried_with_the_same_id() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        await using var group = node.Groups.Join<string, Unit, string>(Key, new Ledger(), new GroupOptions { RepeatableCalls = true });
        var id = UniqueId.From("transfer");
        using var cancellation = new CancellationTokenSource();
        var early = group.ExecuteOnceAsync("paid", id, cancellation.Token).AsTask();
        cancellation.Cancel(); // synchronously, because the simulation is single-threaded
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => early);
        var first = await _world.WithinAsync(group.ExecuteOnceAsync("paid", id), 30); // waits for the first leader
        var second = await group.ExecuteOnceAsync("paid", id);
        Assert.Equal((1UL, 2UL), (first.Value, second.Value));
        Assert.Equal("paid", (await group.QueryAsync(default)).Result);
    });

    [Fact]
    public void A_rolled_back_call_can_be_executed_again() => _world.Run(async () =>
    {
        // Two nodes bootstrap the group separately. The longer log wins.
        var nodes = await _world.StartManyAsync(2);
        var groups = nodes.Select(n => n.Groups.Join(Key, () => new Ledger(), new GroupOptions { RepeatableCalls = true })).ToArray();
        foreach (var group in groups)
            await _world.WithinAsync(group.When.IsLeader().WaitAsync(), GroupWorld.ElectionWait);
        await groups[0].ExecuteManyAsync(["a", "b"]);
        var id = UniqueId.From("order 4711");
        await groups[1].ExecuteOnceAsync("order", id);
        await _world.DiscoverAsync(nodes);
        await _world.WithinAsync(groups[1].When.Committed().Reaches(new LogIndex(2)).WaitAsync(), 20);
        Assert.Equal("a,b", (await groups[1].QueryAsync(default)).Result);
        Assert.Equal("order is line 3", (await groups[1].ExecuteOnceAsync("order", id)).Reply);
    });

    [Fact]
    public void A_snapshot_includes_the_applied_call_ids() => _world.Run(async () =>
    {
        var options = new GroupOptions { RepeatableCalls = true };
        var nodes = await _world.StartManyAsync(2);
        var first = nodes[0].Groups.Join(Key, new Ledger { HasSnapshots = true }, options);
        await _world.WithinAsync(first.When.IsLeader().WaitAsync(), GroupWorld.ElectionWait);
        var id = UniqueId.From("order 4711");
        await first.ExecuteOnceAsync("order", id);
        await first.ExecuteManyAsync(Enumerable.Range(0, 50).Select(static i => $"{i}"));

        var late = nodes[1].Groups.Join(Key, new Ledger { HasSnapshots = true }, options);
        await _world.DiscoverAsync(nodes);
        await _world.WithinAsync(late.When.Committed().Reaches(first.Committed).WaitAsync(), 30);
        await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await late.ExecuteOnceAsync("order", id));
        var state = (await late.QueryAsync(default)).Result;
        Assert.Equal((51, state), (state.Split(',').Length, (await first.QueryAsync(default)).Result));
    });

    [Fact]
    public void Members_without_repeatable_calls_are_in_another_group() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        await using var with = node.Groups.Join(Key, new Ledger(), new GroupOptions { RepeatableCalls = true });
        await using var without = node.Groups.Join(Key, new Ledger());
        Assert.NotEqual(with.Id, without.Id);
        var error = await Assert.ThrowsAsync<InvalidOperationException>(async () => await without.ExecuteOnceAsync("x"));
        Assert.Contains(nameof(GroupOptions.RepeatableCalls), error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void The_oldest_call_id_is_evicted_first()
    {
        var calls = new AppliedCalls();
        for (uint i = 0; i < AppliedCalls.DefaultCapacity; i++)
            Assert.True(calls.TryAdd(UniqueId.FromUInt32(i)));
        Assert.False(calls.TryAdd(UniqueId.FromUInt32(0)));
        Assert.True(calls.TryAdd(UniqueId.From("one more")));
        Assert.False(calls.TryAdd(UniqueId.FromUInt32(1)));
        Assert.True(calls.TryAdd(UniqueId.FromUInt32(0)));

        // A full table fits in one snapshot chunk, and keeps its eviction order after loading.
        var saved = calls.Save();
        Assert.InRange(saved.Length, 1, ISnapshotable.MaxPieceBytes);
        var loaded = new AppliedCalls();
        loaded.TryAdd(UniqueId.From("of another state"));
        Assert.False(loaded.Load(saved.Span)); // calls applied between the two states may have been evicted
        Assert.True(loaded.Load(saved.Span));
        Assert.Equal(saved.ToArray(), loaded.Save().ToArray());
        Assert.True(loaded.TryAdd(UniqueId.From("of another state")));
        Assert.True(loaded.TryAdd(UniqueId.FromUInt32(2)));
    }

    [Fact]
    public void A_malformed_call_table_is_rejected()
    {
        var calls = new AppliedCalls();
        Assert.Throws<MosaikDecodeException>(() => calls.Load(new byte[33]));
        Assert.Throws<MosaikDecodeException>(() => calls.Load(new byte[64]));
        Assert.Throws<MosaikDecodeException>(() => calls.Load(new byte[(AppliedCalls.DefaultCapacity + 1) * UniqueId.Length]));
    }

    [Fact]
    public void An_envelope_round_trips()
    {
        foreach (var id in (UniqueId?[])[null, UniqueId.From("id")])
        {
            var bytes = new ArrayBufferWriter<byte>();
            CallEnvelope.Write(id, bytes);
            bytes.Write("command"u8);
            var rest = bytes.WrittenSpan;
            Assert.True(CallEnvelope.TryRead(ref rest, out var read));
            Assert.Equal(id, read);
            Assert.Equal("command"u8.ToArray(), rest.ToArray());
        }

        foreach (var wrong in (byte[][])[[], [2], [1, 2, 3]])
        {
            ReadOnlySpan<byte> rest = wrong;
            Assert.False(CallEnvelope.TryRead(ref rest, out _));
        }
    }

    private async Task<(Network[] Nodes, Group<string, Unit, string, string>[] Groups)> ClusterAsync(
        GroupOptions options, bool hasSnapshots = false)
    {
        var nodes = await _world.StartManyAsync(3);
        await _world.DiscoverAsync(nodes);
        var groups = nodes.Select(n => n.Groups.Join(
            Key, new Ledger { HasSnapshots = hasSnapshots }, options with { RepeatableCalls = true })).ToArray();
        foreach (var group in groups)
            await _world.WithinAsync(group.When.RosterComplete().WaitAsync(), 30);
        return (nodes, groups);
    }

    /// <summary>A list that replies with the number of each new line.</summary>
    [WireName("ledger")]
    private sealed class Ledger : IStateMachine<string, Unit, string, string>, ISnapshotable, IResettable
    {
        private readonly List<string> _lines = [];

        public bool HasSnapshots { get; init; }

        public UniqueId Signature { get; } = UniqueId.From("ledger");

        public IStateSync StateSync => HasSnapshots
            ? new SnapshotSync(typeof(Ledger)) { RetainedCommands = 10 }
            : new LogReplaySync(typeof(Ledger));

        public string Apply(string command, in ApplyContext context)
        {
            _lines.Add(command);
            return $"{command} is line {_lines.Count}";
        }

        public string Query(Unit query) => string.Join(',', _lines);

        public IEnumerable<ReadOnlyMemory<byte>> Save() => [System.Text.Encoding.UTF8.GetBytes(Query(default))];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            _lines.Clear();
            _lines.AddRange(System.Text.Encoding.UTF8.GetString(pieces[0].Span).Split(','));
        }

        public void Reset() => _lines.Clear();
    }
}
