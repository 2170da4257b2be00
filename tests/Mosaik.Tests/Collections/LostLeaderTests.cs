using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Collections;

/// <summary>Writes wait for a leader, and are retried only if they cannot be applied twice.</summary>
public sealed class LostLeaderTests : IDisposable
{
    private readonly CollectionWorld _world = new();
    private Network[] _nodes = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void The_first_writes_wait_for_the_first_leader() => _world.Run(async () =>
    {
        var node = await _world.JoinAsync();
        var list = node.Collections.Vec<int>("list");
        await Task.WhenAll(Enumerable.Range(0, 100).Select(i => list.PushBackAsync(i).AsTask()).ToArray());
        Assert.Equal(Enumerable.Range(0, 100), list);
    });

    [Theory]
    [InlineData(0), InlineData(3)]
    public void A_write_waits_no_longer_than_its_timeout(int seconds) => _world.Run(async () =>
    {
        var node = await _world.JoinAsync();
        var options = new CollectionOptions { Safety = Safety.Majority(3), WriteTimeout = TimeSpan.FromSeconds(seconds) };
        var start = _world.Nodes.Now;
        var write = node.Collections.Vec<int>("list", options).PushBackAsync(1).AsTask();
        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => write);
        Assert.Equal((OfflineOutcome.NotSubmitted, OfflineReason.NoLeader), (error.Outcome, error.Reason));
        Assert.InRange((_world.Nodes.Now - start).TotalSeconds, seconds, seconds + 0.1);
        Assert.StartsWith($"{typeof(CollectionOfflineException)}: The collection {error.StoreId:N} could not", error.ToString(), StringComparison.Ordinal);
        Assert.Equal("list", error.StoreId);
    });

    [Fact]
    public void A_waiting_write_fails_when_it_is_cancelled_or_its_collection_closes() => _world.Run(async () =>
    {
        var node = await _world.JoinAsync();
        var (list, closed) = (node.Collections.Vec<int>("list"), node.Collections.Vec<int>("closed"));
        using var cancellation = new CancellationTokenSource();
        var (given, kept, cut) = (list.PushBackAsync(1, cancellation.Token).AsTask(), list.PushBackAsync(2).AsTask(), closed.PushBackAsync(3).AsTask());
        await _world.DelayAsync(1);
        cancellation.Cancel(); // in this thread, like everything here
        await closed.DisposeAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => given);
        Assert.Equal(OfflineOutcome.NotSubmitted, (await Assert.ThrowsAsync<CollectionClosedException>(() => cut)).Outcome);
        await kept;
        Assert.Equal([2], list);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Writes_to_a_failed_leader_are_applied_once_and_in_order(bool isMajority) => _world.Run(async () =>
    {
        var maps = await OpenAsync(static (node, options) => node.Collections.Map<int, int>("map", options), isMajority);
        List<Task<Revision>>[] writes = [[], []];
        var start = _world.Nodes.Now;
        for (var i = 0; i < 200; i++)
        {
            if (i == 20)
                _world.Nodes.Partition(_nodes[..1], _nodes[1..]);
            writes[0].Add(maps[1].CompareExchangeAsync(1, i == 0 ? default(Optional<int>) : i, i + 1).AsTask());
            writes[1].Add(maps[2].SetAsync(2, i + 1).AsTask());
            await _world.DelayAsync(i is > 15 and < 20 ? 0.2 : 0.02);
        }

        Revision[][] revisions = [await Task.WhenAll(writes[0]), await Task.WhenAll(writes[1])];
        Assert.InRange((_world.Nodes.Now - start).TotalSeconds, 4, 5);
        Assert.All(revisions, static own => Assert.Equal(own.Order(), own));
        await _world.ReachAsync(maps[2].Revision, maps[1]);
        Assert.Equal((200, 200), (maps[1][1], maps[1][2]));

        // Under Majority, a new leader first appends an entry of its own.
        var all = revisions.SelectMany(static r => r).ToArray();
        Assert.Equal(isMajority ? 400UL : 399UL, all.Max().Value - all.Min().Value);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_write_that_the_failed_leader_replicated_completes_without_a_retry(bool isMajority) => _world.Run(async () =>
    {
        var lists = await OpenAsync(isMajority);
        Block(1, 0);
        Block(2, 0);
        var write = lists[0].PushBackAsync(7).AsTask();
        await _world.DelayAsync(0.1);
        _world.Nodes.Partition(_nodes[..1], _nodes[1..]);
        await _world.DelayAsync(3);
        Assert.False(write.IsCompleted);
        _world.Nodes.Transports.Links.Heal();
        await write;
        await _world.DelayAsync(1); // a delayed response may complete the write before the old leader learns of the new one
        await _world.ReachAsync(await lists[0].PushBackAsync(8), lists);
        Assert.All(lists, static list => Assert.Equal([7, 8], list));
    });

    [Fact]
    public void Conditional_writes_that_the_next_leader_commits_keep_their_results() => _world.Run(async () =>
    {
        var maps = await OpenAsync(static (node, options) => node.Collections.Map<int, int>("map", options), isMajority: true);
        Block(1, 0);
        Block(2, 0);
        Task<bool>[] adds = [Add(1, 10), Add(1, 20), Add(2, 30)];
        var update = maps[0].UpdateAsync(3, static count => count + 1).AsTask();
        await _world.DelayAsync(0.1);
        _world.Nodes.Partition(_nodes[..1], _nodes[1..]);
        await _world.DelayAsync(8);
        await maps[1].SetAsync(4, 40);
        _world.Nodes.Transports.Links.Heal();

        var results = await Task.WhenAll(adds);
        Assert.Equal([true, false, true], results);
        Assert.Equal((1, 10, 1), (await update, maps[0][1], maps[0][3]));

        Task<bool> Add(int key, int value) => maps[0].TryCompareExchangeAsync(key, default, value).AsTask();
    });

    [Fact]
    public void A_recent_reply_is_found_only_at_its_own_index()
    {
        var recent = new RecentReplies();
        recent.Add(5, [true, false]);
        recent.Add(5 + RecentReplies.Capacity, [false]);

        bool?[] found = [recent.Find(4), recent.Find(5), recent.Find(6), recent.Find(5 + RecentReplies.Capacity), recent.Find(6 + RecentReplies.Capacity)];
        Assert.Equal([null, null, false, false, null], found);
    }

    // A retry could apply the write again, after another member's later write.
    [Fact]
    public void A_write_with_an_unknown_outcome_is_not_retried() => _world.Run(async () =>
    {
        var lists = await OpenAsync(isMajority: true);
        Block(0, 1);
        var write = lists[1].PushBackAsync(7).AsTask();
        await _world.Nodes.UntilAsync(() => lists[2].Count == 1, 1, "the write is committed");
        _world.Nodes.Partition(_nodes[..1], _nodes[1..]);
        Assert.Equal(OfflineOutcome.Unknown, (await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => write)).Outcome);
        await lists[1].PushBackAsync(8);
        Assert.Equal([7, 8], lists[1]);
    });

    // As far as this node can tell, that leader may append it at any time.
    [Fact]
    public void A_write_lost_without_a_leader_change_is_not_retried_and_blocks_no_other() => _world.Run(async () =>
    {
        var lists = await OpenAsync(isMajority: true);
        Block(1, 0);
        var lost = lists[1].PushBackAsync(7).AsTask();
        await _world.DelayAsync(0.1);
        var leader = _nodes[0].Groups.Find(lists[0].GroupId)!; // it has joined
        var (start, leadership) = (_world.Nodes.Now, leader.LeadershipToken);
        await leader.Bonds.Single(b => b.PeerId == _nodes[1].Local.Id).CloseAsync(CloseCode.Cancelled);
        _world.Nodes.Transports.Links.Heal();
        await _world.DelayAsync(0.1);
        await lists[1].PushBackAsync(8);
        Assert.Equal(OfflineOutcome.Unknown, (await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => lost)).Outcome);
        Assert.InRange((_world.Nodes.Now - start).TotalSeconds, 0, 3);
        Assert.False(leadership.IsCancellationRequested);
        Assert.Equal([8], lists[1]);
    });

    // With Rust-compatible members, a follower fetches a snapshot from each new leader, which does not show which writes it includes.
    [Fact]
    public void With_Rust_members_only_the_new_leader_retries_its_write() => _world.Run(async () =>
    {
        var sets = await OpenAsync(static (node, options) => node.Collections.Set<int>("set", options with { DisablesExtensions = true }), isMajority: false);
        await _world.ReachAsync(await sets[0].AddAsync(0), sets);
        _world.Nodes.Partition(_nodes[..1], _nodes[1..]);
        Task[] writes = [sets[1].AddAsync(1).AsTask(), sets[2].AddAsync(2).AsTask()];
        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => Task.WhenAll(writes));
        var leader = _nodes[1].Groups.Find(sets[1].GroupId)!.Status.Current.IsLeader ? 1 : 2; // it has joined
        Assert.Equal((OfflineOutcome.Unknown, true), (error.Outcome, writes[leader - 1].IsCompletedSuccessfully));
        Assert.Equal([0, leader], sets[leader].Order());
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_write_that_reached_only_an_isolated_leader_is_appended_once(bool isMajority) => _world.Run(async () =>
    {
        var lists = await OpenAsync(isMajority);
        Block(0, 1);
        Block(0, 2);
        var write = lists[1].PushBackAsync(7).AsTask();
        await _world.DelayAsync(0.1);
        _world.Nodes.Partition(_nodes[..1], _nodes[1..]);
        await _world.DelayAsync(10);
        Assert.Equal((true, isMajority), (write.IsCompleted, write.IsCompletedSuccessfully));
        await lists[1].PushBackAsync(8);
        _world.Nodes.Transports.Links.Heal();
        await _world.DelayAsync(30);
        Assert.All(lists, static list => Assert.Equal([7, 8], list.Order()));
    });

    [Fact]
    public void Options_do_not_show_their_secret()
    {
        var secret = UniqueId.From("secret");
        Assert.DoesNotContain(secret.ToString()[..8], new CollectionOptions { Secret = secret }.ToString(), StringComparison.Ordinal);
    }

    private void Block(int from, int to) => _world.Nodes.Transports.Links.Block(GroupWorld.HostOf(_nodes[from]), GroupWorld.HostOf(_nodes[to]));

    private Task<Vec<int>[]> OpenAsync(bool isMajority) => OpenAsync(static (node, options) => node.Collections.Vec<int>("list", options), isMajority);

    /// <summary>Three members, of which the first one leads.</summary>
    private async Task<T[]> OpenAsync<T>(Func<Network, CollectionOptions, T> open, bool isMajority)
        where T : CollectionReader
    {
        _nodes = await _world.StartAsync(3);
        var options = new CollectionOptions { Safety = isMajority ? Safety.Majority(3) : Safety.Available };
        List<T> lists = [];
        foreach (var node in _nodes)
        {
            lists.Add(open(node, options));
            await _world.DelayAsync(1);
        }

        await _world.OnlineAsync([.. lists]);
        await _world.DelayAsync(3);
        var leader = Array.FindIndex(_nodes, node => node.Groups.Find(lists[0].GroupId)!.Status.Current.IsLeader); // it has joined
        (_nodes[0], _nodes[leader], lists[0], lists[leader]) = (_nodes[leader], _nodes[0], lists[leader], lists[0]);
        return [.. lists];
    }
}
