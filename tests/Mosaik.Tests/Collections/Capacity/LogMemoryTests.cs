using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Collections.Capacity;

/// <summary>The log does not occupy memory in proportion to the state.</summary>
public sealed class LogMemoryTests : IDisposable
{
    private readonly StoredWorld _stored = new();

    public void Dispose() => _stored.Dispose();

    [Fact]
    public void Applied_entries_refer_to_the_values_of_the_state()
    {
        byte[][] values = [.. Enumerable.Range(10, 4).Select(static i => Enumerable.Repeat((byte)i, 300).ToArray())];
        var log = new InMemoryLogStore();
        Array.ForEach(Entries(), entry => log.Append(Term.One, entry));
        log.ShareValues(LogRange.FromBounds(1, 4), [.. values]);
        values[1][7] = values[2][0] = 99; // the log sees this only if it has no copy
        Assert.Equal(Entries(), log.GetRange(log.Available).Select(static entry => entry.Bytes.ToArray()));

        byte[][] Entries() => [[1, .. values[0], 2, 3, .. values[1], 4], [5], [.. values[2]], new byte[400]];
    }

    [Fact]
    public void An_entry_that_changes_after_its_verification_is_not_replayed()
    {
        var (disk, random, batch) = (_stored.NewDisk().Root, new SimulationRandom(1), new JournalBatch());
        var log = new StoredLog(disk);
        batch.Append(LogIndex.One, Term.One, new byte[500]);
        using (var empty = Open())
            empty.Write(batch, Term.One, null, LogIndex.One);
        using var files = Open();
        using var segment = disk.OpenFile(files.EndPosition.Name);
        segment.Write(JournalBlock.Size + 400, [1]);
        Assert.Throws<IOException>(() => log.TryGet(LogIndex.One, out _));

        JournalFiles Open() => JournalFiles.Open(disk, default, Incarnation.Random(random), random, log, out _);
    }

    [Fact]
    public void Reading_a_short_log_allocates_no_buffer_for_the_preallocated_rest_of_its_segment()
    {
        var (disk, random, batch) = (_stored.NewDisk().Root, new SimulationRandom(1), new JournalBatch());
        var log = new StoredLog(disk);
        batch.Append(LogIndex.One, Term.One, "entry"u8.ToArray());
        using (var empty = Open())
            empty.Write(batch, Term.One, null, LogIndex.One);
        using var files = Open();

        var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        Assert.True(log.TryGet(LogIndex.One, out _));
        log.ReleaseBuffers();
        Assert.True(log.TryGet(LogIndex.One, out var entry));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, 0, new SegmentSizes().MinBytes / 4);
        Assert.Equal("entry"u8, entry.Bytes.Span);

        JournalFiles Open() => JournalFiles.Open(disk, default, Incarnation.Random(random), random, log, out _);
    }

    [Fact, Slow]
    public void A_restart_compacts_the_log_while_it_replays_it() => _stored.Run(async () =>
    {
        _stored.Limits = new JournalLimits();
        var host = (await _stored.StartAsync(1))[0];
        var options = new GroupOptions { Safety = Safety.Majority(1) };
        var group = host.Node.Groups.Join(StoredWorld.Key, new LogProbe(), options);
        await group.When.Online();
        for (var i = 0; i < 60; i++)
            await group.ExecuteAsync(new byte[100_000]);
        await _stored.StopAsync(host);
        await _stored.StartAsync(host);
        host.Node.Groups.Context.Memory.HeapLimit = 512 << 20; // a larger heap has larger slices
        var probe = new LogProbe { LogBytes = () => host.Node.Groups.Drivers.Single().LogBytes };
        await host.Node.Groups.Join(StoredWorld.Key, probe, options).When.Online();
        Assert.Equal(60, probe.Sizes.Count);
        Assert.InRange(probe.Sizes.Max(), 100_000, 2_000_000);
    });

    [Fact]
    public void Idle_groups_shorten_their_tails_to_the_limit_of_the_node() => _stored.Run(async () =>
    {
        var node = (await _stored.StartAsync(1))[0].Node;
        var memory = node.Groups.Context.Memory;
        foreach (var name in (string[])["one", "two"])
        {
            var table = node.Collections.Table<int, string>(name, new() { Safety = Safety.Majority(1) });
            await table.When.Online();
            for (var i = 0; i < 20; i++)
                await table.SetAsync(0, new string('v', 50_000));
        }

        await _stored.World.DelayAsync(30);
        Assert.InRange(memory.TailBytes, 2_000_000, 2_100_000);
        memory.TailLimit = 800_000;
        await _stored.World.DelayAsync(0.001);
        Assert.InRange(node.Groups.Drivers.Sum(static group => group.LogBytes), 600_000, 800_000);
        await node.DisposeAsync();
        Assert.Equal(0, memory.TailBytes);
    });

    [WireName("log probe")]
    private sealed class LogProbe : IStateMachine<byte[], Unit, Unit>, ISnapshotable
    {
        public Func<long> LogBytes { get; init; } = static () => 0;

        public List<long> Sizes { get; } = [];

        public UniqueId Signature => UniqueId.From("log probe");

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(LogProbe)) { RetainedCommands = 2 };

        public void Apply(byte[] command, in ApplyContext context) => Sizes.Add(LogBytes());

        public Unit Query(Unit query) => query;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => [];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Sizes.Clear();
    }
}
