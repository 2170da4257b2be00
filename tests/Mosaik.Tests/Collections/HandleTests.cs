using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Collections;

/// <summary>Opening, closing, waiting for and watching collection handles, and their errors.</summary>
public sealed class HandleTests : IDisposable
{
    private readonly CollectionWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Handles_with_the_same_name_share_one_replica() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        var reader = nodes[0].Collections.MapReader<string, ulong>("m");
        await _world.DelayAsync(30);
        Assert.False(reader.When.Online().IsMet); // readers do not lead
        await using var writer = nodes[0].Collections.Map<string, ulong>("m");
        await using var other = nodes[0].Collections.Map<string, ulong>("m");
        await _world.OnlineAsync(writer, other, reader);
        await writer.SetAsync("a", 1);
        Assert.Equal(1UL, reader["a"]);
        Assert.Same(reader.Snapshot(), other.Snapshot());
        await other.DisposeAsync();
        await other.DisposeAsync();
        await writer.SetAsync("b", 2);
        Assert.Equal(2, reader.Count);
        await reader.DisposeAsync();
        await writer.SetAsync("c", 3);
        Assert.Equal(3, reader.Count); // a closed handle is still readable
    });

    [Fact]
    public void A_reopened_collection_gets_a_new_replica() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        await using var writer = nodes[0].Collections.Vec<string>("v");
        var reader = nodes[1].Collections.VecReader<string>("v");
        await _world.OnlineAsync(writer, reader);
        await _world.ReachAsync(await writer.PushBackAsync("a"), reader);
        await reader.DisposeAsync();
        var revision = await writer.PushBackAsync("b");
        await using var again = nodes[1].Collections.VecReader<string>("v");
        await _world.ReachAsync(revision, again);
        Assert.Equal(["a", "b"], again);
        Assert.Equal(["a"], reader);
    });

    [Fact]
    public void A_different_kind_type_name_or_option_gives_a_different_group() => _world.Run(async () =>
    {
        var node = (await _world.StartAsync(1))[0];
        CollectionReader[] collections =
        [
            node.Collections.Register<string>("x"), node.Collections.Cell<string>("x"), node.Collections.Once<string>("x"),
            node.Collections.Register<ulong>("x"), node.Collections.Register<string>("y"),
            node.Collections.Register<string>("x", new CollectionOptions { Secret = UniqueId.From("hunter2") }),
            node.Collections.Register<string>("x", new CollectionOptions { Sync = new() { FetchBatchSize = 1 } }),
            node.Collections.PriorityQueue<int, int, int>("x"), node.Collections.PriorityQueue<int, int, int>("x", capacity: 3),
        ];
        Assert.Equal(collections.Length, collections.Select(c => c.GroupId).Distinct().Count());
        var error = Assert.Throws<MosaikConfigurationException>(() => node.Collections.Register<UniqueId>("ids") is { } first
            ? node.Collections.Register<NetworkId>("ids")
            : null);
        Assert.Contains("is already open on this node with UniqueId.", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void Types_that_cannot_work_are_refused() => _world.Run(async () =>
    {
        var collections = (await _world.StartAsync(1))[0].Collections;
        Assert.Contains("double", Refused(() => collections.Map<double, int>("m")), StringComparison.Ordinal);
        Assert.Contains("sorted set", Refused(() => collections.Set<HashSet<int>>("m")), StringComparison.Ordinal);
        Assert.Contains("floating-point", Refused(() => collections.PriorityQueue<double, int, int>("m")), StringComparison.Ordinal);
        Assert.Contains("FetchTimeout", Refused(() => collections.Vec<int>("m", new() { Sync = new() { FetchTimeout = default } })), StringComparison.Ordinal);

        static string Refused(Func<object> open) => Assert.Throws<MosaikConfigurationException>(open).Message;
    });

    [Theory]
    [InlineData(OfflineOutcome.NotSubmitted, true)]
    [InlineData(OfflineOutcome.Lost, true)]
    [InlineData(OfflineOutcome.Unknown, false)]
    public void Only_what_was_not_written_is_safe_to_repeat(OfflineOutcome outcome, bool isSafe)
    {
        var cause = new GroupOfflineException<int>("g", [1], outcome, OfflineReason.LeadershipLost, null);
        var error = new CollectionOfflineException<string>("m", "a", cause);
        Assert.Equal((true, isSafe), (error.IsTransient, error.IsSafeToRepeat));
    }

    [Fact]
    public void Ignored_options_of_a_second_handle_are_logged() => _world.Run(async () =>
    {
        var log = new Networking.ListLogger();
        var node = await _world.JoinAsync(log);
        await using var first = node.Collections.Map<int, int>("m");
        await using var second = node.Collections.Map<int, int>("m", new() { WriteTimeout = TimeSpan.Zero });
        Assert.DoesNotContain(log.Lines, static line => line.Id == 5020);
        await using var third = node.Collections.Map<int, int>("m", new() { Sync = new() { RetainedWrites = 5 } });
        Assert.Equal(first.GroupId, third.GroupId);
        Assert.Single(log.Lines, static line => line.Id == 5020);
    });

    [Fact]
    public void Errors_carry_the_arguments() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        await using var map = nodes[0].Collections.Map<string, string>("m", new() { MaxCommandBytes = 100, WriteTimeout = TimeSpan.Zero });
        var offline = await Assert.ThrowsAsync<CollectionOfflineException<KeyValuePair<string, string>>>(
            async () => await map.SetAsync("a", "b"));
        Assert.Equal(new("a", "b"), offline.Arguments);
        Assert.Equal((OfflineOutcome.NotSubmitted, true), (offline.Outcome, offline.IsTransient));
        await _world.OnlineAsync(map);
        var large = Assert.Throws<CollectionEncodingException<(string, Optional<string>, Optional<string>)>>(
            () => { _ = map.CompareExchangeAsync("a", default, new string('x', 100)); });
        Assert.Equal("a", large.Arguments.Item1);
        Assert.Contains("MaxCommandBytes", large.Message, StringComparison.Ordinal);
        var huge = Assert.Throws<CollectionEncodingException<string>>(() => { _ = map.RemoveAsync(new string('x', RaftWire.MaxCommandBytes + 1)); });
        Assert.Contains("MaxCommandBytes", huge.Message, StringComparison.Ordinal);
        Assert.Throws<CollectionEncodingException<string>>(() => { _ = map.RemoveAsync("\ud800"); });
        Assert.Contains($"{map.StoreId:S}", large.Message, StringComparison.Ordinal);
        await using var none = nodes[0].Collections.PriorityQueue<int, int, int>("q", capacity: 0);
        await none.SetAsync(1, 1, 1);
        Assert.Empty(none);
        Assert.Equal(default, map.Revision);
        await using var blobs = nodes[0].Collections.Set<byte[]>("s", new() { MaxCommandBytes = int.MaxValue });
        Assert.Throws<CollectionEncodingException<byte[]>>(() => { _ = blobs.AddAsync(new byte[RaftWire.MaxCommandBytes]); });
        await map.DisposeAsync();
        var closed = Assert.Throws<ObjectDisposedException>(() => { _ = map.RemoveAsync("a"); });
        Assert.Equal($"Map {map.StoreId:S}", closed.ObjectName);
    });

    [Fact]
    public void A_value_that_its_constructor_rejects_is_not_written() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        var maps = nodes.Select(static n => n.Collections.Map<string, Port>("m")).ToArray();
        await _world.OnlineAsync(maps);
        foreach (var map in maps)
        {
            // The default value bypasses the constructor's validation.
            var error = Assert.Throws<CollectionEncodingException<KeyValuePair<string, Port>>>(() => { _ = map.SetAsync("web", default); });
            Assert.Contains("Ports are positive", error.Message, StringComparison.Ordinal);
            await _world.ReachAsync(await map.SetAsync("web", new Port(80)), maps);
        }
    });

    [Fact]
    public void Pending_conditions_fail_when_the_node_stops() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        var map = nodes[0].Collections.Map<string, string>("m");
        Assert.True(map.When.Offline().IsMet);
        Assert.True(map.When.Authorized().IsMet);
        await _world.OnlineAsync(map);
        var updated = map.When.Updated();
        Assert.False(updated.IsMet);
        var revision = await map.SetAsync("a", "b");
        Assert.True(updated.IsMet && map.When.Reaches(revision).IsMet && map.When.Updated().Not().IsMet);
        var waiting = map.When.Reaches(new Revision(revision.Value + 1)).WaitAsync().AsTask();
        await nodes[0].DisposeAsync();
        Assert.Null((await Assert.ThrowsAsync<CollectionClosedException>(() => waiting)).Outcome);
        var refused = await Assert.ThrowsAsync<CollectionClosedException>(async () => await map.SetAsync("a", "c"));
        Assert.Equal((map.StoreId, OfflineOutcome.NotSubmitted, true), (refused.StoreId, refused.Outcome, refused.IsSafeToRepeat));
        Assert.True(map.When.Offline().IsMet);
        Assert.Equal("b", map["a"]);
    });

    [Fact]
    public void Writes_in_flight_report_an_unknown_outcome_when_the_collection_closes() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        await using var leading = nodes[0].Collections.Map<int, int>("m");
        await _world.OnlineAsync(leading);
        var map = nodes[1].Collections.Map<int, int>("m");
        await _world.OnlineAsync(map);
        var writes = Enumerable.Range(0, 100).Select(i => map.SetAsync(i, i).AsTask()).ToArray();
        await _world.DelayAsync(0.001); // they have left this node, and no answer can be here

        // Closing waits briefly for the answers, so they must not arrive.
        _world.Nodes.Transports.Links.Partition([GroupWorld.HostOf(nodes[0])], [GroupWorld.HostOf(nodes[1])]);
        await map.DisposeAsync();
        foreach (var write in writes)
        {
            var error = await Assert.ThrowsAsync<CollectionClosedException>(() => write);
            Assert.Equal((OfflineOutcome.Unknown, false), (error.Outcome, error.IsSafeToRepeat));
            Assert.Contains("may have been applied", error.Message, StringComparison.Ordinal);
        }
    });

    [Fact]
    public void A_watcher_sees_the_state_and_then_what_changes() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(1);
        await using var map = nodes[0].Collections.Map<string, ulong>("m");
        await _world.OnlineAsync(map);
        await map.SetManyAsync([new("a", 1), new("b", 2)]);
        await using var updates = map.WatchAsync().GetAsyncEnumerator();
        Assert.True(await updates.MoveNextAsync() && updates.Current.IsInitial);
        Assert.Equal(["a", "b"], updates.Current.Changes.Select(c => c.Key).Order());
        Assert.All(updates.Current.Changes, c => Assert.False(c.Old.HasValue));
        await map.SetAsync("a", 5);
        await map.RemoveAsync("b");
        var revision = await map.SetAsync("c", 3);
        Assert.True(await updates.MoveNextAsync() && !updates.Current.IsInitial);
        Assert.Equal(revision, updates.Current.Snapshot.Revision);
        Assert.Equal(
            [new("a", 1, 5), new("b", 2, default), new("c", default, 3)],
            updates.Current.Changes.OrderBy(c => c.Key));
        await nodes[0].DisposeAsync();
        await Assert.ThrowsAnyAsync<NetworkClosedException>(async () => await updates.MoveNextAsync());
    });

    [Fact]
    public void A_watcher_waits_until_something_has_changed() => _world.Run(async () =>
    {
        var options = new CollectionOptions { Safety = Safety.Majority(1) };
        var nodes = await _world.StartAsync(1);
        await using var map = nodes[0].Collections.Map<string, int>("m", options);
        await _world.OnlineAsync(map);
        await using var updates = map.WatchAsync().GetAsyncEnumerator();
        Assert.True(await updates.MoveNextAsync());
        var next = updates.MoveNextAsync().AsTask(); // the bootstrap entry is not a change
        await map.RemoveAsync("a");
        await map.CompareExchangeAsync("a", 1, 2);
        await using var late = (await _world.JoinAsync(nodes)).Collections.MapReader<string, int>("m", options);
        await _world.OnlineAsync(late);
        Assert.False(next.IsCompleted);
        var revision = await map.SetAsync("a", 1);
        Assert.True(await next);
        Assert.Equal(revision, updates.Current.Snapshot.Revision);
        Assert.Equal([new("a", default, 1)], updates.Current.Changes);
    });

    [Fact]
    public void Every_kind_can_be_watched() => _world.Run(async () =>
    {
        var collections = (await _world.StartAsync(1))[0].Collections;
        await using var set = collections.Set<string>("s");
        await using var vec = collections.Vec<string>("v");
        await using var register = collections.Register<string>("r");
        await using var queue = collections.PriorityQueue<int, string, string>("q");
        await _world.OnlineAsync(set, vec, register, queue);
        await set.AddManyAsync(["a", "b"]);
        await vec.PushBackManyAsync(["a", "b", "c"]);
        await register.WriteAsync("a");
        await queue.SetAsync(1, "a", "x");
        await using var sets = set.WatchAsync().GetAsyncEnumerator();
        await using var vecs = vec.WatchAsync().GetAsyncEnumerator();
        await using var registers = register.WatchAsync().GetAsyncEnumerator();
        await using var queues = queue.WatchAsync().GetAsyncEnumerator();
        Assert.True(await sets.MoveNextAsync() && await vecs.MoveNextAsync() && await registers.MoveNextAsync() && await queues.MoveNextAsync());
        Assert.Equal(0, vecs.Current.FirstChangedIndex);
        Assert.Equal([new("a", default, new PriorityEntry<int, string, string>(1, "a", "x"))], queues.Current.Changes);
        await set.RemoveAsync("a");
        await vec.RemoveAtAsync(1);
        await register.WriteAsync("b");
        await queue.UpdatePriorityAsync("a", 2);
        Assert.True(await sets.MoveNextAsync() && await vecs.MoveNextAsync() && await registers.MoveNextAsync() && await queues.MoveNextAsync());
        Assert.Equal([new SetChange<string>("a", false)], sets.Current.Changes);
        Assert.Equal(1, vecs.Current.FirstChangedIndex);
        Assert.Equal(("a", "b"), (registers.Current.Old.Value, registers.Current.Value.Value));
        Assert.Equal((1, 2), (queues.Current.Changes[0].Old.Value.Priority, queues.Current.Changes[0].New.Value.Priority));
        await queue.RemoveAsync("a");
        Assert.True(await queues.MoveNextAsync());
        Assert.Equal([new("a", new PriorityEntry<int, string, string>(2, "a", "x"), default)], queues.Current.Changes);
    });

    [Fact]
    public void The_first_value_is_waited_for() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        await using var writer = nodes[0].Collections.Once<string>("genesis");
        await using var reader = nodes[1].Collections.OnceReader<string>("genesis");
        var waiting = reader.WaitForValueAsync().AsTask();
        await _world.OnlineAsync(writer, reader);
        Assert.False(waiting.IsCompleted || reader.HasValue);
        await writer.WriteAsync("first");
        await writer.WriteAsync("second");
        Assert.Equal("first", await waiting);
        Assert.Equal("first", await reader.WaitForValueAsync());
        Assert.Equal("first", writer.Value.Value);
    });

    [Fact]
    public void A_full_queue_evicts_the_same_lowest_entries_on_all_members() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(3);
        var queues = nodes.Select(n => n.Collections.PriorityQueue<int, string, int>("q", capacity: 3)).ToArray();
        await _world.OnlineAsync(queues);
        await queues[0].SetManyAsync(Enumerable.Range(0, 10).Select(i => new PriorityEntry<int, string, int>(7, $"k{i}", i)));
        var revision = await queues[1].SetAsync(9, "top", 1);
        await _world.ReachAsync(revision, queues);
        Assert.All(queues, q => Assert.Equal(queues[0].ToArray(), q.ToArray()));
        Assert.Equal((3, 9), (queues[2].Count, queues[2].MaxPriority.Value));
        Assert.Equal(queues[0].Ascending().Reverse(), queues[0].Descending());
    });

    [Fact]
    public void Reads_are_those_of_ordinary_collections() => _world.Run(async () =>
    {
        var collections = (await _world.StartAsync(1))[0].Collections;
        await using var map = collections.Map<string, string>("m");
        await using var set = collections.Set<int>("s");
        await using var vec = collections.Vec<string>("v");
        await _world.OnlineAsync(map, set, vec);
        await map.SetAsync("key", "value");
        Assert.True(map.TryGetValue("a key".AsSpan(2), out var value) && value == "value");
        Assert.Same(value, map["key"]);
        Assert.Throws<KeyNotFoundException>(() => map["none"]);
        await set.AddManyAsync([1, 2, 3]);
        Assert.True(set.IsSubsetOf([3, 2, 1]) && set.SetEquals([1, 2, 3]) && set.Overlaps([3, 9]) && set.IsSupersetOf([1]));
        Assert.False(set.IsProperSubsetOf([1, 2, 3]) || set.IsProperSupersetOf([1, 2, 3]) || set.Overlaps([9]));
        Assert.True(set.IsSubsetOf(set));
        await using var bytes = collections.Set<byte[]>("b");
        await _world.OnlineAsync(bytes);
        await bytes.AddManyAsync([[1], [2]]);
        Assert.True(bytes.IsSubsetOf([[1], [2]]) && bytes.IsProperSubsetOf([[1], [2], [3]]) && bytes.IsProperSupersetOf([[1], [1]]));
        Assert.True(bytes.SetEquals([[2], [1], [2]]) && !bytes.SetEquals([[1], [1]]) && !bytes.IsProperSubsetOf([[1], [2], [2]]));
        await vec.PushBackManyAsync(["a", "b", "a"]);
        Assert.Equal((0, 1, -1), (vec.IndexOf("a"), vec.IndexOf("b"), vec.IndexOf("c")));
        Assert.True(vec.Contains("b") && vec.TryGetFirst(out var first) && first == "a" && vec.TryGetLast(out _) && !vec.TryGet(3, out _));
        Assert.Throws<ArgumentOutOfRangeException>(() => { _ = vec.RemoveAtAsync(-1); });
        var before = vec.Snapshot();
        await vec.ClearAsync();
        Assert.Equal(["a", "b", "a"], before);
        Assert.Empty(vec);
    });

    private readonly record struct Port
    {
        public Port(int number) => Number = number > 0 ? number : throw new ArgumentException("Ports are positive.", nameof(number));

        public int Number { get; }
    }
}
