using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tests.Groups.Restarts;
using Change = Mosaik.Groups.GroupChange<string, int>;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;
using LedgerGroup = Mosaik.Groups.Group<string, Mosaik.Groups.Unit, int, int>;

namespace Mosaik.Tests.Groups.Watching;

/// <summary>The change feed of a group, on whole nodes in virtual time.</summary>
public sealed partial class ChangeFeedTests : IDisposable
{
    private readonly StoredWorld _stored = new();
    private GroupOptions _options = new() { WatchCapacity = 1000 };
    private bool _usesSnapshots;

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Fact]
    public void Every_member_delivers_a_deduplicated_command_once_with_its_reply_and_index() => _stored.Run(async () =>
    {
        _options = _options with { Safety = Safety.Majority(3), RepeatableCalls = true, AgreesOnTime = true };
        var groups = await JoinAsync(await _stored.StartAsync(3));
        var first = await groups[0].ExecuteOnceAsync("a", UniqueId.From("a"));
        await ((Group<string, Unit, int>)groups[1]).ExecuteOnceAsync("a", UniqueId.From("a"));
        var batch = await groups[2].ExecuteManyAsync(["b", "c"]);

        Assert.Equal(first.Index.Value + 2, batch[0].Index.Value);
        foreach (var group in groups)
        {
            var changes = await ReadAsync(group);
            Assert.Equal("a=1 b=2 c=3", Describe(changes));
            Assert.Equal([first.Index, batch[0].Index, batch[1].Index], changes.Select(static change => change.Index));
        }
    });

    [Fact]
    public void A_group_without_replies_delivers_commands_that_nobody_else_can_modify() => _stored.Run(async () =>
    {
        var group = (await World.StartAsync()).Groups.Join(GroupWorld.Key, new Eraser(), _options);
        await group.When.Online();
        await group.ExecuteAsync([1, 2]);
        for (var i = 0; i < 2; i++)
        {
            var command = (await group.WatchAsync().FirstAsync()).Command;
            Assert.Equal([1, 2], command);
            Array.Clear(command);
        }
    });

    [Theory]
    [InlineData(3, 1000, "gap 8=8 9=9 10=10")]
    [InlineData(1000, 5, "gap 9=9 10=10")]
    [InlineData(1000, 1, "gap 10=10")]
    public void A_slow_reader_gets_a_gap_and_does_not_delay_the_group(int capacity, long maxBytes, string expected) => _stored.Run(async () =>
    {
        _options = _options with { WatchCapacity = capacity, MaxWatchBytes = maxBytes };
        var group = (await JoinAsync(await _stored.StartAsync(1)))[0];
        await ExecuteAsync(group, 1, 1);
        await using var feed = group.WatchAsync().GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync());
        await ExecuteAsync(group, 2, 10);

        var changes = await ReadAsync(group, feed.Current.Checkpoint);
        Assert.Equal(expected, Describe(changes));
        Assert.True(await feed.MoveNextAsync());
        Assert.Equal((true, changes[1].Index.Previous), (feed.Current.IsGap, feed.Current.Index));
        Assert.Contains("IsGap", Assert.Throws<InvalidOperationException>(() => feed.Current.Reply).Message, StringComparison.Ordinal);
        Assert.Throws<InvalidOperationException>(() => feed.Current.Command);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_checkpoint_that_is_ahead_of_the_member_waits(bool usesSnapshots) => _stored.Run(async () =>
    {
        (_options, _usesSnapshots) = (_options with { Safety = Safety.Majority(3) }, usesSnapshots);
        var hosts = await _stored.StartAsync(3);
        var groups = await JoinAsync(hosts);
        var (leader, behind) = (groups.Single(static group => group.IsLeader), Array.FindIndex(groups, static group => !group.IsLeader));
        World.Partition([hosts[behind].Node], hosts.Where(host => host != hosts[behind]).Select(static host => host.Node));
        await ExecuteAsync(leader, 1, 3);
        var changes = Follow(groups[behind], (await leader.WatchAsync().ElementAtAsync(1)).Checkpoint);
        await World.DelayAsync(5);
        Assert.Empty(changes);

        World.Transports.Links.Heal();
        await World.UntilAsync(() => changes.Count > 0, 60, "the member catches up");
        Assert.Equal("3=3", Describe(changes));
    });

    [Fact]
    public void A_checkpoint_can_be_stored_in_a_table() => _stored.Run(async () =>
    {
        _options = _options with { Safety = Safety.Majority(1) };
        var host = (await _stored.StartAsync(1))[0];
        var group = (await JoinAsync(host))[0];
        await ExecuteAsync(group, 1, 2);
        var table = host.Node.Collections.Table<string, GroupCheckpoint>("checkpoints", new() { Safety = Safety.Majority(1) });
        await table.SetAsync("reader", (await group.WatchAsync().FirstAsync()).Checkpoint);

        Assert.True(table.TryGetValue("reader", out var checkpoint));
        Assert.Equal("2=2", Describe(await ReadAsync(group, checkpoint)));
    });

    [Fact]
    public void The_feed_throws_when_it_is_canceled_or_the_group_stops() => _stored.Run(async () =>
    {
        var group = (await JoinAsync(await _stored.StartAsync(1)))[0];
        await ExecuteAsync(group, 1, 2);
        using var cancellation = new CancellationTokenSource();
        var waiting = group.WatchAsync(default, cancellation.Token).CountAsync().AsTask();
        await using var busy = group.WatchAsync().GetAsyncEnumerator(cancellation.Token);
        Assert.True(await busy.MoveNextAsync());
        cancellation.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await busy.MoveNextAsync());

        waiting = group.WatchAsync().CountAsync().AsTask();
        await group.DisposeAsync();
        await Assert.ThrowsAsync<GroupTerminatedException>(() => waiting);
        Assert.Throws<ObjectDisposedException>(() => group.WatchAsync());
    });

    [Fact]
    public void The_feed_throws_the_cause_of_a_failure() => _stored.Run(async () =>
    {
        var group = (await JoinAsync(await _stored.StartAsync(1)))[0];
        await ExecuteAsync(group, 1, 1);
        await Assert.ThrowsAsync<GroupTerminatedException>(async () => await group.ExecuteAsync(Ledger.Poison));

        await using var feed = group.WatchAsync().GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync());
        var error = await Assert.ThrowsAsync<GroupTerminatedException>(async () => await feed.MoveNextAsync());
        Assert.IsType<InvalidDataException>(error.InnerException);
    });

    [Fact]
    public void A_group_that_retains_nothing_names_the_option() => _stored.Run(async () =>
    {
        var node = await World.StartAsync();
        var group = node.Groups.Join(GroupWorld.Key, new Ledger(usesSnapshots: false));
        Assert.Null(Assert.Single(node.Groups.Drivers).Context.ChangeFeed);
        var error = Assert.Throws<InvalidOperationException>(() => group.WatchAsync());
        Assert.Contains(nameof(GroupOptions.WatchCapacity), error.Message, StringComparison.Ordinal);
    });

    private static string Describe(IEnumerable<Change> changes) =>
        string.Join(' ', changes.Select(static change => change.IsGap ? "gap" : $"{change.Command}={change.Reply}"));

    private static string Describe(int first, int last) => string.Join(' ', Enumerable.Range(first, last - first + 1).Select(static i => $"{i}={i}"));

    private static async Task ExecuteAsync(LedgerGroup group, int first, int last)
    {
        for (var i = first; i <= last; i++)
            await group.ExecuteAsync($"{i}", new CallOptions());
    }

    /// <summary>Collects the feed in the background until the group stops. The checkpoint is passed as text, as if it had been stored.</summary>
    private static List<Change> Follow(LedgerGroup group, GroupCheckpoint after = default)
    {
        List<Change> changes = [];
        _ = CollectAsync();
        return changes;

        async Task CollectAsync()
        {
            await foreach (var change in group.WatchAsync(GroupCheckpoint.Parse(after.Token)))
                changes.Add(change);
        }
    }

    /// <summary>Returns what the feed delivers within a second of virtual time.</summary>
    private async Task<Change[]> ReadAsync(LedgerGroup group, GroupCheckpoint after = default)
    {
        var changes = Follow(group, after);
        await World.DelayAsync(1);
        return [.. changes];
    }

    private async Task<LedgerGroup[]> JoinAsync(params Host[] hosts)
    {
        LedgerGroup[] groups = [.. hosts.Select(host => host.Node.Groups.Join(StoredWorld.Key, () => new Ledger(_usesSnapshots), _options))];
        await _stored.DiscoverAllAsync();
        await World.UntilAsync(() => groups.All(static group => group.HasSettled && group.IsOnline), 90, "the members are online");
        await World.DelayAsync(2);
        return groups;
    }

    private sealed class Eraser : IStateMachine<byte[], Unit, Unit>
    {
        public UniqueId Signature { get; } = UniqueId.From("eraser");

        public void Apply(byte[] command, in ApplyContext context) => Array.Clear(command);

        public Unit Query(Unit query) => default;
    }
}
