using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Collections;

/// <summary>Writes that wait for a leader, and are repeated where that cannot be seen.</summary>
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
    public void A_write_waits_no_longer_than_it_is_told(int seconds) => _world.Run(async () =>
    {
        var node = await _world.JoinAsync();
        var options = new CollectionOptions { Safety = Safety.Majority(3), WriteTimeout = TimeSpan.FromSeconds(seconds) };
        var start = _world.Nodes.Now;
        var write = node.Collections.Vec<int>("list", options).PushBackAsync(1).AsTask();
        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => write);
        Assert.Equal((OfflineOutcome.NotSubmitted, OfflineReason.NoLeader), (error.Outcome, error.Reason));
        Assert.InRange((_world.Nodes.Now - start).TotalSeconds, seconds, seconds + 0.1);
    });

    [Fact]
    public void A_write_that_waits_ends_with_its_caller_or_its_collection() => _world.Run(async () =>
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
    public void Writes_to_a_dead_leader_are_carried_out_once_and_in_their_order(bool isMajority) => _world.Run(async () =>
    {
        var lists = await OpenAsync(isMajority);
        List<Task> writes = [];
        var start = _world.Nodes.Now;
        for (var i = 0; i < 200; i++)
        {
            if (i == 20)
                _world.Nodes.Cut(_nodes[..1], _nodes[1..]);
            writes.Add(lists[1].PushBackAsync(i).AsTask());
            writes.Add(lists[2].PushBackAsync(1000 + i).AsTask());
            await _world.DelayAsync(i is > 15 and < 20 ? 0.2 : 0.02);
        }

        await Task.WhenAll(writes);
        Assert.InRange((_world.Nodes.Now - start).TotalSeconds, 4, 5);
        await _world.ReachAsync(lists[2].Revision, lists[1]);
        Assert.Equal(Enumerable.Range(0, 200), lists[1].Where(static i => i < 1000));
        Assert.Equal(Enumerable.Range(1000, 200), lists[1].Where(static i => i >= 1000));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void What_the_dead_leader_has_passed_on_is_done_and_not_repeated(bool isMajority) => _world.Run(async () =>
    {
        var lists = await OpenAsync(isMajority);
        Block(1, 0);
        Block(2, 0);
        var write = lists[0].PushBackAsync(7).AsTask();
        await _world.DelayAsync(0.1);
        _world.Nodes.Cut(_nodes[..1], _nodes[1..]);
        await _world.DelayAsync(3);
        Assert.False(write.IsCompleted);
        _world.Nodes.Transports.Links.Heal();
        await write;
        await _world.ReachAsync(await lists[0].PushBackAsync(8), lists);
        Assert.All(lists, static list => Assert.Equal([7, 8], list));
    });

    // Sent again it would come back after what another member has written since.
    [Fact]
    public void What_may_have_been_carried_out_is_not_repeated() => _world.Run(async () =>
    {
        var lists = await OpenAsync(isMajority: true);
        Block(0, 1);
        var write = lists[1].PushBackAsync(7).AsTask();
        await _world.Nodes.UntilAsync(() => lists[2].Count == 1, 1, "the write is committed");
        _world.Nodes.Cut(_nodes[..1], _nodes[1..]);
        Assert.Equal(OfflineOutcome.Unknown, (await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => write)).Outcome);
        await lists[1].PushBackAsync(8);
        Assert.Equal([7, 8], lists[1]);
    });

    // Beside plain members a follower fetches the state of each new leader, and a state does not say what is in it.
    [Fact]
    public void Among_plain_members_the_next_leader_repeats_and_the_others_do_not_guess() => _world.Run(async () =>
    {
        var lists = await OpenAsync(isMajority: false, isPlain: true);
        await _world.ReachAsync(await lists[0].PushBackAsync(0), lists);
        _world.Nodes.Cut(_nodes[..1], _nodes[1..]);
        Task[] writes = [lists[1].PushBackAsync(1).AsTask(), lists[2].PushBackAsync(2).AsTask()];
        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => Task.WhenAll(writes));
        var leader = _nodes[1].Groups.Find(lists[1].GroupId)!.Status.Current.IsLeader ? 1 : 2; // it has joined
        Assert.Equal((OfflineOutcome.Unknown, true), (error.Outcome, writes[leader - 1].IsCompletedSuccessfully));
        Assert.Equal([0, leader], lists[leader]);
    });

    [Fact]
    public void Options_do_not_show_their_secret()
    {
        var secret = Mosaik.Primitives.UniqueId.From("secret");
        Assert.DoesNotContain(secret.ToString()[..8], new CollectionOptions { Secret = secret }.ToString(), StringComparison.Ordinal);
    }

    private void Block(int from, int to) => _world.Nodes.Transports.Links.Block(GroupWorld.HostOf(_nodes[from]), GroupWorld.HostOf(_nodes[to]));

    /// <summary>Three members, of which the first one leads.</summary>
    private async Task<Vec<int>[]> OpenAsync(bool isMajority, bool isPlain = false)
    {
        _nodes = await _world.StartAsync(3);
        var options = new CollectionOptions { Safety = isMajority ? Safety.Majority(3) : Safety.Available, IsPlain = isPlain };
        List<Vec<int>> lists = [];
        foreach (var node in _nodes)
        {
            lists.Add(node.Collections.Vec<int>("list", options));
            await _world.DelayAsync(1);
        }

        await _world.OnlineAsync([.. lists]);
        await _world.DelayAsync(3);
        Assert.True(_nodes[0].Groups.Find(lists[0].GroupId)!.Status.Current.IsLeader); // it has joined
        return [.. lists];
    }
}
