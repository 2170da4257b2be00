using Mosaik.Groups;
using Mosaik.Groups.Driver.States;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;
using Ledger = Mosaik.Groups.IStateMachine<int, Mosaik.Groups.Unit, long>;
using LedgerGroup = Mosaik.Groups.Group<int, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Groups.Styles;

/// <summary>A snapshot equals the state at its index, however <c>Save</c> is written.</summary>
public sealed class SnapshotStyleTests : IDisposable
{
    private const int SecondsUntilPruned = 300;

    private static readonly GroupOptions Options = GroupOptions.Replicas(3) with { AgreesOnTime = true };

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-styles-");
    private long _acknowledged;
    private int _loadCount, _instanceCount;

    public static TheoryData<Type> Styles =>
    [
        typeof(IteratorLedger), typeof(LinqEntityLedger), typeof(JsonMergeLedger), typeof(ReusedStreamLedger), typeof(PooledBufferLedger),
        typeof(HeaderAndShardsLedger), typeof(ImmutableLedger), typeof(LiveViewLedger), typeof(KeptMemoryLedger), typeof(LazyLinqLedger),
        typeof(TypedLedger),
    ];

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory, Slow, MemberData(nameof(Styles))]
    public void The_state_survives_a_join_a_catch_up_and_a_restart_under_load(Type style) => JoinCatchUpAndRestart(style);

    [Theory, InlineData(false), InlineData(true)]
    public void A_Load_that_only_adds_gets_a_new_instance(bool rejectsDuplicates)
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var hosts = await stored.StartAsync(3);
            var groups = hosts.Select(host => JoinSet(host.Node)).ToList();
            await stored.DiscoverAllAsync();
            await stored.World.UntilAsync(() => groups.TrueForAll(static group => group.When.RosterComplete().IsMet), 60, "the roster is complete");
            await AddAsync(1);
            await stored.StopAsync(hosts[2]);
            await stored.World.DelayAsync(10);
            await groups[0].ExecuteAsync(-1);
            await AddAsync(101);

            await stored.StartAsync(hosts[2]);
            var returned = JoinSet(hosts[2].Node);
            await returned.When.Online();
            Assert.Equal(59, (await returned.QueryAsync(default, Consistency.Strong)).Result);
            Assert.Equal(5, _instanceCount);

            async Task AddAsync(int first)
            {
                foreach (var id in Enumerable.Range(first, 30))
                    await groups[0].ExecuteAsync(id);
                await stored.World.DelayAsync(SecondsUntilPruned);
            }
        });

        LedgerGroup JoinSet(Network node) => node.Groups.Join(StoredWorld.Key, () =>
        {
            _instanceCount++;
            return new ShortLog(new AddingSet(rejectsDuplicates), static () => { });
        }, Options);
    }

    [Theory, MemberData(nameof(Styles))]
    public void A_copy_beyond_the_memory_budget_is_read_back_from_a_file(Type style)
    {
        var (ledger, replica, errors) = (Create(style), Create(style), new List<Exception?>());
        for (var account = 0; account < 1000; account++)
            ledger.Apply(account, default);
        var copy = ApplicationSnapshots.Capture((ISnapshotable)ledger, maxHeapBytes: 1000, errors.Add);
        ledger.Apply(0, default);
        ((ISnapshotable)replica).Load([.. copy]);

        Assert.Equal(1000, replica.Query(default));
        Assert.Null(Assert.Single(errors));
    }

    private void JoinCatchUpAndRestart(Type style)
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var hosts = await stored.StartAsync(4);
            List<LedgerGroup> groups = [.. hosts[..3].Select(host => Join(host.Node, style))];
            await stored.DiscoverAllAsync();
            await stored.World.UntilAsync(() => groups.TrueForAll(static group => group.When.RosterComplete().IsMet), 60, "the roster is complete");
            await WriteAsync(groups[0], rounds: 30);
            await stored.World.DelayAsync(SecondsUntilPruned);
            groups.Add(Join(hosts[3].Node, style));
            await WriteAsync(groups[0], rounds: 30);
            await AssertAllAsync();
            Assert.Equal(1, _loadCount);

            // The member that returns loads a second snapshot, although some styles of Load only add to the state that they find.
            await stored.StopAsync(hosts[3]);
            await WriteAsync(groups[0], rounds: 30);
            await stored.World.DelayAsync(SecondsUntilPruned);
            await stored.StartAsync(hosts[3]);
            groups[3] = Join(hosts[3].Node, style);
            await WriteAsync(groups[0], rounds: 30);
            await AssertAllAsync();
            Assert.Equal(3, _loadCount); // from its disk, and then from a peer
            Assert.Equal(6, _instanceCount);

            await stored.CutPowerAsync(hosts);
            foreach (var host in hosts)
                await stored.StartAsync(host);
            groups = [.. hosts.Select(host => Join(host.Node, style))];
            await stored.DiscoverAllAsync();
            await AssertAllAsync();

            async Task AssertAllAsync()
            {
                await stored.World.UntilAsync(() => groups.TrueForAll(static group => group.IsOnline), 60, "all members are online");
                var index = await groups[0].ExecuteAsync(0);
                _acknowledged++;
                await stored.World.UntilAsync(() => groups.TrueForAll(group => group.Committed >= index), 60, "all members have caught up");
                foreach (var group in groups)
                    Assert.Equal(_acknowledged, (await group.QueryAsync(default)).Result);
            }
        });
    }

    [Theory, Slow, MemberData(nameof(Styles))]
    public void The_state_survives_a_restore(Type style)
    {
        var url = new Uri(_folder.FullName).AbsoluteUri;
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            // The second and third node each upload a snapshot of the state that they have restored, while commands arrive.
            var options = new NetworkOptions { Replicas = 1, Backup = url };
            foreach (var isRestored in (bool[])[false, true, true])
            {
                await using var node = await world.StartAsync("bank", isRestored ? options.Restoring() : options);
                var group = node.Groups.Join(StoredWorld.Key, () => Create(style));
                await group.When.Online();
                Assert.Equal(_acknowledged, (await group.QueryAsync(default, Consistency.Strong)).Result);
                await WriteAsync(group, rounds: 30);
                await world.DelayAsync(TimeSpan.FromSeconds(10));
            }
        });
    }

    [Theory, MemberData(nameof(Styles))]
    public void The_test_helper_accepts_every_style_whose_Load_replaces_the_state(Type style)
    {
        var error = Record.Exception(() => StateMachineAssert.Replicates(() => Create(style), Enumerable.Range(0, 40).Select(static i => i * 37 % 1000)));
        if (style == typeof(JsonMergeLedger) || style == typeof(ReusedStreamLedger) || style == typeof(LazyLinqLedger))
            Assert.Contains("Load must replace the state", error?.Message, StringComparison.Ordinal);
        else
            Assert.Null(error);
    }

    private static Ledger Create(Type style) => Assert.IsType<Ledger>(Activator.CreateInstance(style), exactMatch: false);

    private LedgerGroup Join(Network node, Type style) => node.Groups.Join(StoredWorld.Key, () =>
    {
        _instanceCount++;
        return new ShortLog(Create(style), () => _loadCount++);
    }, Options);

    // Several callers keep commands in flight, so that some are applied while a snapshot is being read.
    private Task WriteAsync(LedgerGroup group, int rounds) => Task.WhenAll(Enumerable.Range(0, 4).Select(async caller =>
    {
        for (var round = 0; round < rounds; round++)
        {
            await group.ExecuteManyAsync(Enumerable.Range(0, 10).Select(i => (int)((_acknowledged + (31 * caller) + i) % 1000)));
            _acknowledged += 10;
        }
    }));

    /// <summary>Retains so few commands that a lagging member needs a snapshot.</summary>
    private sealed class ShortLog(Ledger ledger, Action onLoad) : Ledger, ISnapshotable
    {
        public UniqueId Signature => ledger.Signature;

        public IStateSync StateSync => new SnapshotSync(typeof(ShortLog)) { RetainedCommands = 5 };

        public void Apply(int command, in ApplyContext context) => ledger.Apply(command, context);

        public long Query(Unit query) => ledger.Query(query);

        public IEnumerable<ReadOnlyMemory<byte>> Save() => ((ISnapshotable)ledger).Save();

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            onLoad();
            ((ISnapshotable)ledger).Load(pieces);
        }
    }

    /// <summary>A positive command adds an id, and a negative command removes it.</summary>
    private sealed class AddingSet(bool rejectsDuplicates) : Ledger, ISnapshotable
    {
        private readonly SortedSet<int> _ids = [];

        public UniqueId Signature => UniqueId.From("adding set");

        public void Apply(int command, in ApplyContext context) => _ = command > 0 ? _ids.Add(command) : _ids.Remove(-command);

        public long Query(Unit query) => _ids.Count;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => _ids.Select(static id => (ReadOnlyMemory<byte>)BitConverter.GetBytes(id));

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            foreach (var piece in pieces)
            {
                if (!_ids.Add(BitConverter.ToInt32(piece.Span)) && rejectsDuplicates)
                    throw new ArgumentException("The id exists.", nameof(pieces));
            }
        }
    }
}
