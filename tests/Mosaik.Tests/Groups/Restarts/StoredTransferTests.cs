using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>State machines with a custom state transfer, on nodes with disks.</summary>
public sealed class StoredTransferTests : IDisposable
{
    private readonly StoredWorld _world = new();
    private readonly List<ReadOnlyMemory<byte>[]> _offered = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_state_fetched_by_a_custom_transfer_is_persisted() => _world.Run(async () =>
    {
        var options = new GroupOptions { RejoinTimeout = TimeSpan.FromSeconds(1) };
        var first = (await _world.StartAsync(1))[0];
        var group = first.Node.Groups.Join(StoredWorld.Key, new OfferedLines(_offered), options);
        await group.When.Online();
        string[] lines = [.. Enumerable.Range(0, 40).Select(static i => $"line {i}")];
        foreach (var line in lines)
            await group.ExecuteAsync(line);

        var late = (await _world.StartAsync(1))[0];
        var machine = new OfferedLines(_offered);
        group = late.Node.Groups.Join(StoredWorld.Key, machine, options);
        await _world.DiscoverAllAsync();
        await _world.AssertLinesAsync(lines, group);
        Assert.Equal(1, machine.Fetches);

        await _world.World.DelayAsync(5); // Available writes to disk asynchronously
        await _world.CutPowerAsync(first, late);
        _offered.Clear();
        await _world.StartAsync(late);
        await _world.AssertLinesAsync(lines, late.Node.Groups.Join(StoredWorld.Key, new OfferedLines(_offered), options));
    });

    /// <summary>Offers its state as an index into a list that all members share.</summary>
    private sealed class OfferedLines(List<ReadOnlyMemory<byte>[]> offered) : IStateMachine<string, Unit, string>, IStateTransfer
    {
        private readonly Lines _lines = new(usesSnapshots: true);

        public int Fetches { get; private set; }

        public UniqueId Signature => _lines.Signature;

        public IStateSync StateSync => _lines.StateSync;

        public void Apply(string command, in ApplyContext context) => _lines.Apply(command, context);

        public string Query(Unit query) => _lines.Query(query);

        public IEnumerable<ReadOnlyMemory<byte>> Save() => _lines.Save();

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _lines.Load(pieces);

        public ReadOnlyMemory<byte> Offer()
        {
            offered.Add([.. Save()]);
            return BitConverter.GetBytes(offered.Count - 1);
        }

        public Task<IReadOnlyList<ReadOnlyMemory<byte>>> FetchAsync(PeerId source, ReadOnlyMemory<byte> offer, CancellationToken cancellationToken)
        {
            Fetches++;
            return Task.FromResult<IReadOnlyList<ReadOnlyMemory<byte>>>(offered[BitConverter.ToInt32(offer.Span)]);
        }
    }
}
