using System.Text;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups;

/// <summary>Application state machines that support snapshots.</summary>
public sealed class SnapshotGroupTests : IDisposable
{
    private static readonly GroupKey Key = GroupKey.FromSecret("notes");

    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_joining_member_gets_a_snapshot_and_the_log_stays_short(bool isMajority) => _world.Run(async () =>
    {
        var log = new InMemoryLogStore();
        var nodes = await _world.StartManyAsync(4);
        await _world.DiscoverAsync(nodes);
        var options = isMajority ? GroupOptions.Replicas(3) : new GroupOptions();
        var groups = nodes[..3].Select((n, i) => n.Groups.Join(Key, new Notes(), i == 0 ? options with { LogStore = log } : options)).ToList();
        foreach (var group in groups)
            await _world.WithinAsync(group.When.Online().WaitAsync(), 30);
        for (var i = 0; i < 10; i++)
            await groups[i % 3].ExecuteManyAsync(Enumerable.Range(0, 100).Select(k => $"{i}.{k}"));
        await _world.UntilAsync(() => log.Available.End.Value - log.Available.Start.Value <= Notes.Retained + 1, 5, "the log is pruned");

        var late = nodes[3].Groups.Join(Key, new Notes(), options);
        Assert.Equal(1000, (await _world.WithinAsync(late.QueryAsync(default), 10)).Result.Split('\n').Length);
        await late.ExecuteAsync("last");
        await _world.WithinAsync(groups[0].When.Committed().Reaches(late.Committed).WaitAsync(), 5);
        Assert.Equal((await groups[0].QueryAsync(default)).Result, (await late.QueryAsync(default)).Result);
    });

    [Fact]
    public void A_failed_snapshot_is_logged_and_the_group_continues() => _world.Run(async () =>
    {
        var log = new ListLogger();
        var nodes = new[] { await _world.StartAsync(log: log), await _world.StartAsync() };
        await _world.DiscoverAsync(nodes);
        var first = nodes[0].Groups.Join(Key, new Notes { IsBroken = true });
        await _world.WithinAsync(first.When.IsLeader().WaitAsync(), GroupWorld.ElectionWait);
        await first.ExecuteManyAsync(Enumerable.Range(0, 100).Select(k => $"{k}"));
        var second = nodes[1].Groups.Join(Key, new Notes());
        await _world.UntilAsync(() => log.Lines.Exists(l => l.Id == 4045), 20, "the warning");
        Assert.False(second.IsOnline);
        Assert.Equal(101UL, (await first.ExecuteAsync("goes on")).Value);
    });

    [Fact]
    public void A_separately_bootstrapped_member_reports_lost_commands_when_it_adopts_a_longer_log() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var (few, many) = (nodes[0].Groups.Join(Key, new Notes()), nodes[1].Groups.Join(Key, new Notes()));
        await _world.WithinAsync(few.When.IsLeader().WaitAsync(), GroupWorld.ElectionWait);
        await _world.WithinAsync(many.When.IsLeader().WaitAsync(), GroupWorld.ElectionWait);
        await few.ExecuteManyAsync(["lost", "lost, too"]);
        await many.ExecuteManyAsync(Enumerable.Range(0, 10).Select(i => $"{i}"));
        await using var divergences = few.DivergencesAsync().GetAsyncEnumerator(TestContext.Current.CancellationToken);

        await _world.DiscoverAsync(nodes);
        Assert.True(await _world.WithinAsync(divergences.MoveNextAsync(), 60));
        Assert.Equal(["lost", "lost, too"], divergences.Current.Lost);
        await _world.WithinAsync(few.When.Committed().Reaches(many.Committed).WaitAsync(), 10);
        Assert.Equal((await many.QueryAsync(default)).Result, (await few.QueryAsync(default)).Result);
    });

    [Fact]
    public void SnapshotSync_requires_ISnapshotable() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var error = Assert.Throws<MosaikConfigurationException>(() => node.Groups.Join(Key, new Forgetful()));
        Assert.Contains("ISnapshotable", error.Message, StringComparison.Ordinal);
    });

    [WireName("notes")]
    private sealed class Notes : IStateMachine<string, Unit, string>, ISnapshotable
    {
        public const int Retained = 20;

        private readonly List<string> _all = [];

        public bool IsBroken { get; init; }

        public UniqueId Signature { get; } = UniqueId.From("notes v1");

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Notes)) { RetainedCommands = Retained };

        public void Apply(string command, in ApplyContext context) => _all.Add(command);

        public string Query(Unit query) => string.Join('\n', _all);

        public IEnumerable<ReadOnlyMemory<byte>> Save()
        {
            if (IsBroken)
                throw new NotSupportedException("cannot be saved");
            return _all.ToArray().Chunk(7).Select(lines => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(string.Join('\n', lines)));
        }

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            _all.Clear();
            foreach (var piece in pieces)
                _all.AddRange(Encoding.UTF8.GetString(piece.Span).Split('\n'));
        }
    }

    private sealed class Forgetful : IStateMachine<string, Unit, string>
    {
        public UniqueId Signature { get; } = UniqueId.From("forgetful");

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Forgetful));

        public void Apply(string command, in ApplyContext context)
        {
        }

        public string Query(Unit query) => "";
    }
}
