using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol;
using Mosaik.Primitives;
using CounterGroup = Mosaik.Groups.Group<Mosaik.Tests.Groups.CounterCommand, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Groups;

/// <summary>Commands of concurrent callers are batched, with a bounded delay.</summary>
public sealed class BatchPaceTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_batch_starts_when_none_is_in_flight_or_after_a_millisecond()
    {
        var pace = new BatchPacer();
        var at = TimeSpan.FromSeconds(5);
        Assert.True(pace.CanStartBatch(LogIndex.Zero, at));
        pace.OnBatchAppended(new LogIndex(7), at);
        Assert.False(pace.CanStartBatch(new LogIndex(6), at));
        Assert.True(pace.CanStartBatch(new LogIndex(7), at));
        Assert.True(pace.CanStartBatch(new LogIndex(6), at + BatchPacer.MaxDelay));
        Assert.Equal(at + BatchPacer.MaxDelay, pace.NextBatchAt);
    }

    [Fact]
    public void A_held_command_does_not_wake_the_loop_but_a_query_does()
    {
        var wakes = 0;
        var queue = new CallQueue(10, () => wakes++);
        var taken = new List<GroupCall>();
        Assert.False(queue.HasWork(areCommandsPaused: true));
        queue.Add(new Call(1));
        Assert.Equal(0, wakes);
        queue.DequeueBatch(taken, 10, areCommandsPaused: true, now: default);
        Assert.Empty(taken);
        Assert.True(queue.HasWork(areCommandsPaused: false));
        queue.Add(new Call(0));
        Assert.Equal(1, wakes);
        queue.DequeueBatch(taken, 10, areCommandsPaused: false, now: default);
        Assert.Equal(2, taken.Count);
    }

    [Fact]
    public void Calls_above_the_capacity_wait_until_others_have_ended()
    {
        var queue = new CallQueue(3, static () => { });
        var taken = new List<GroupCall>();
        foreach (var commands in new[] { 2, 2, 1 })
            queue.Add(new Call(commands));
        queue.DequeueBatch(taken, 10, areCommandsPaused: false, now: default);
        Assert.Equal(2, Assert.Single(taken).CommandCount); // the third call does not overtake the second
        Assert.False(queue.HasWork(areCommandsPaused: false));
        queue.ReleaseCapacity(2, 0, now: default);
        queue.DequeueBatch(taken, 10, areCommandsPaused: false, now: default);
        Assert.Equal(3, taken.Count);
    }

    [Fact]
    public void Many_callers_at_once_need_few_round_trips() => _world.Run(async () =>
    {
        var (_, groups) = await _world.ClusterAsync(3);
        var start = _world.Now;
        await groups[0].ExecuteAsync(GroupWorld.Increment(1));
        var one = _world.Now - start;

        const int callers = 500;
        start = _world.Now;
        await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => groups[0].ExecuteAsync(GroupWorld.Increment(1)).AsTask()));
        Assert.InRange(_world.Now - start, TimeSpan.Zero, 3 * (one + BatchPacer.MaxDelay));
        Assert.Equal(501L, (await groups[0].QueryAsync(default)).Result);
    });

    [Fact]
    public void Fed_commands_are_appended_without_waiting_for_a_commit() => _world.Run(async () =>
    {
        var (nodes, groups) = await _world.ClusterAsync(3);
        _world.Partition(nodes[..1], nodes[1..]);
        var lost = groups[0].ExecuteAsync(GroupWorld.Increment(1)).AsTask();
        var start = _world.Now;
        for (var i = 0; i < 10; i++)
            await groups[0].FeedAsync(GroupWorld.Increment(1));
        Assert.InRange(_world.Now - start, TimeSpan.Zero, 11 * BatchPacer.MaxDelay);
        Assert.False(lost.IsCompleted);
    });

    [Fact]
    public void Fed_commands_use_queue_capacity_until_they_are_committed() => _world.Run(async () =>
    {
        var (nodes, groups) = await _world.ClusterAsync(3, _ => new GroupOptions { CommandQueueCapacity = 4 });
        _world.Partition(nodes[..1], nodes[1..]);
        var fed = Feed(groups[0], 10);
        await _world.DelayAsync(0.3);
        Assert.Equal([true, true, true, true, false], fed[..5].Select(t => t.IsCompletedSuccessfully));
        _world.Transports.Links.Heal();
        await _world.WithinAsync(new ValueTask(Task.WhenAll(fed)), 5);

        // Repeat on a follower, which forwards the commands.
        await _world.WithinAsync(new ValueTask(Task.WhenAll(Feed(groups[1], 10))), 5);
        await _world.WithinAsync(groups[1].When.Committed().Reaches(new LogIndex(20)).WaitAsync(), 5);
    });

    [Fact]
    public void Fed_commands_are_released_by_their_commit_or_by_a_leader_change()
    {
        var (leader, other) = (SecretKey.FromSeed(new byte[32]).PeerId, (PeerId?)null);
        var fed = new UncommittedFeeds();
        Assert.Equal((0L, 0L), fed.RemoveCompleted(LogIndex.Zero, leader, Term.One));
        fed.OnAppended(new LogIndex(2), 2, 20);
        fed.OnAppended(new LogIndex(5), 3, 30);
        Assert.Equal((0L, 0L), fed.RemoveCompleted(new LogIndex(1), leader, Term.One));
        Assert.Equal((2L, 20L), fed.RemoveCompleted(new LogIndex(4), leader, Term.One));
        fed.OnAppended(new LogIndex(6), 1, 10);
        Assert.Equal((4L, 40L), fed.RemoveCompleted(new LogIndex(4), leader, new Term(2)));
        fed.OnAppended(new LogIndex(5), 1, 1);
        Assert.Equal((1L, 1L), fed.RemoveCompleted(new LogIndex(4), other, new Term(2)));
        Assert.Equal((0L, 0L), fed.RemoveCompleted(new LogIndex(9), other, new Term(2)));
    }

    private static Task<LogIndex>[] Feed(CounterGroup group, int count) =>
        [.. Enumerable.Range(0, count).Select(_ => group.FeedAsync(GroupWorld.Increment(1)).AsTask())];

    private sealed class Call(int commands) : GroupCall
    {
        public override int CommandCount => commands;

        public override void Start(GroupDriver driver) => throw new NotSupportedException("has no driver");

        public override void Fail(Exception error) => throw error;
    }
}
