using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups.Sync;

/// <summary>A member catches up although the writes during its snapshot transfer exceed its buffer and the leader's fixed tail.</summary>
public sealed class CatchUpUnderLoadTests : IDisposable
{
    // A state of 1 MB takes 5 s on the link, during which 250 kB are written.
    private const int Items = 1000, ItemBytes = 1000, Bandwidth = 250_000, Limit = 10_000;
    private const double Pause = 0.02;

    private static readonly GroupKey Key = GroupKey.FromSecret("ring");

    private readonly GroupWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    /// <summary>At the larger scale the missed writes take several pages.</summary>
    [Theory, Slow]
    [InlineData(false, 1), InlineData(true, 1), InlineData(false, 40), InlineData(true, 40)]
    public void A_member_of_a_collection_catches_up(bool isMajority, int scale) => _world.Run(async () =>
    {
        var options = new CollectionOptions
        {
            Safety = isMajority ? Safety.Majority(1) : Safety.Available,
            Sync = new SnapshotSyncOptions { MaxBufferedBytes = Limit * scale, RetainedBytes = Limit * scale, ChunkSoftLimitBytes = Limit * scale },
        };
        var first = await _world.StartAsync();
        await using var writer = first.Collections.Map<int, byte[]>("ring", options);
        await _world.WithinAsync(writer.When.Online().WaitAsync(), 60);
        var written = 0;
        while (written < Items)
            await WriteAsync();

        await using var late = (await JoinAsync(first, scale)).Collections.MapReader<int, byte[]>("ring", options);
        await WriteUntilAsync(WriteAsync, () => late.When.Online().IsMet);

        // The member is not online with the snapshot alone: it lacks at most the writes since the leader sent the last page.
        Assert.InRange(written - late.Max(static entry => BitConverter.ToInt32(entry.Value)), 0, 75);
        await _world.WithinAsync(late.When.Reaches(await WriteAsync()).WaitAsync(), 5);
        Assert.Equal(writer.Select(static e => (e.Key, BitConverter.ToInt32(e.Value))), late.Select(static e => (e.Key, BitConverter.ToInt32(e.Value))));

        async Task<Revision> WriteAsync() => await writer.SetAsync(written % Items, Item(written++, scale));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_member_with_a_state_machine_catches_up_and_the_leader_then_prunes(bool isMajority) => _world.Run(async () =>
    {
        var (leader, late, store) = await StartRingAsync(isMajority);
        await WriteUntilAsync(async () => await leader.ExecuteAsync(Item(0)), () => late.IsOnline);

        await _world.WithinAsync(late.When.Committed().Reaches(leader.Committed).WaitAsync(), 5);
        Assert.Equal((await leader.QueryAsync(default)).Result, (await late.QueryAsync(default)).Result);
        await _world.UntilAsync(() => Kept(store) <= Limit + ItemBytes, 5, "the log is pruned");
    });

    [Fact]
    public void The_leader_keeps_a_bounded_log_for_a_member_that_is_too_slow() => _world.Run(async () =>
    {
        var (leader, late, store) = await StartRingAsync(isMajority: true);
        var most = 0L;
        for (var i = 0; i < 1500; i++)
        {
            await leader.ExecuteManyAsync(Enumerable.Repeat(Item(0), 4));
            await _world.DelayAsync(Pause);
            most = Math.Max(most, Kept(store));
        }

        Assert.False(late.IsOnline);
        Assert.InRange(most, 10 * Limit, (2 * Limit) + (2 * Items * ItemBytes) + (5 * ItemBytes));
    });

    private static long Kept(InMemoryLogStore store) => (long)(store.Available.End.Value - store.Available.Start.Value) * ItemBytes;

    private static byte[] Item(int number, int scale = 1) => [.. BitConverter.GetBytes(number), .. new byte[(scale * ItemBytes) - sizeof(int)]];

    private async Task<(Group<byte[], Unit, int> Leader, Group<byte[], Unit, int> Late, InMemoryLogStore Store)> StartRingAsync(bool isMajority)
    {
        var options = (isMajority ? GroupOptions.Replicas(1) : new GroupOptions()) with { MaxBufferedBytes = Limit };
        var (first, store) = (await _world.StartAsync(), new InMemoryLogStore());
        var leader = first.Groups.Join(Key, new Ring(), options with { LogStore = store });
        await _world.WithinAsync(leader.When.IsLeader().WaitAsync(), 60);
        await leader.ExecuteManyAsync(Enumerable.Range(0, Items).Select(static i => Item(i)));
        return (leader, (await JoinAsync(first)).Groups.Join(Key, new Ring(), options with { AllowBootstrap = false }), store);
    }

    private async Task<Network> JoinAsync(Network first, int scale = 1)
    {
        var node = await _world.StartAsync(log: _log);
        await _world.DiscoverAsync(first, node);
        _world.Transports.Links.Default = new LinkConditions { Bandwidth = Bandwidth * scale };
        return node;
    }

    private async Task WriteUntilAsync(Func<Task> write, Func<bool> isOnline)
    {
        for (var end = _world.Now + TimeSpan.FromSeconds(30); !isOnline(); await _world.DelayAsync(Pause))
        {
            Assert.True(_world.Now < end, string.Join('\n', _log.Lines.Select(static line => line.Text).TakeLast(20)));
            await write();
        }
    }

    /// <summary>Counts its commands and keeps the latest ones, so that its snapshot has a constant size.</summary>
    private sealed class Ring : IStateMachine<byte[], Unit, int>, ISnapshotable
    {
        private readonly Queue<byte[]> _items = [];
        private int _count;

        public UniqueId Signature { get; } = UniqueId.From("ring");

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Ring)) { RetainedBytes = Limit };

        public void Apply(byte[] command, in ApplyContext context)
        {
            _items.Enqueue(command);
            if (++_count > Items)
                _items.Dequeue();
        }

        public int Query(Unit query) => _count;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_count), .. _items];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            _count = BitConverter.ToInt32(pieces[0].Span);
            _items.Clear();
            foreach (var piece in pieces.Skip(1))
                _items.Enqueue(piece.ToArray());
        }
    }
}
