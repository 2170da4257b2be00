using System.Security.Cryptography;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Styles;

/// <summary><c>Load</c> receives the chunks that <c>Save</c> has returned, also those that exceed one message.</summary>
public sealed class LargeChunkTests : IDisposable
{
    private const int Limit = ISnapshotable.MaxPieceBytes;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-chunks-");
    private readonly SimulatedWorld _world = new();

    public void Dispose()
    {
        _world.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public void Large_chunks_reach_a_new_member_and_survive_a_restore() => _world.Run(async () =>
    {
        var url = new Uri(_folder.FullName).AbsoluteUri;
        var first = await _world.StartAsync("blobs", new() { Replicas = 1, Backup = url });
        var group = first.Groups.Join(GroupWorld.Key, () => new Blobs());
        await group.When.Online();
        await group.ExecuteManyAsync([Limit + 1, 0, Limit, 2 * Limit, 3]);
        await _world.DelayAsync(TimeSpan.FromSeconds(10));
        string expected = await group.QueryAsync(default);
        Assert.Equal(5, expected.Split(' ').Length);

        var second = await _world.StartAsync("blobs", new() { Replicas = 1 });
        var joined = second.Groups.Join(GroupWorld.Key, () => new Blobs());
        await joined.When.Online();
        Assert.Equal(expected, (await joined.QueryAsync(default)).Result);
        await second.DisposeAsync();
        await first.DisposeAsync();

        // The first restore replays commands and uploads a snapshot, which the second one loads.
        for (var i = 0; i < 2; i++)
        {
            await using var node = await _world.StartAsync("blobs", new NetworkOptions { Replicas = 1, Backup = url }.Restoring());
            var restored = node.Groups.Join(GroupWorld.Key, () => new Blobs());
            await restored.When.Online();
            Assert.Equal(expected, (await restored.QueryAsync(default)).Result);
            await _world.DelayAsync(TimeSpan.FromSeconds(10));
        }
    });

    [Fact]
    public void A_short_part_and_an_end_inside_a_chunk_are_malformed()
    {
        var assembler = new ChunkAssembler();
        Assert.False(assembler.TryAdd(new(1, IsEnd: false, new byte[1]) { IsPartial = true }));
        assembler.Clear();
        Assert.True(assembler.TryAdd(new(1, IsEnd: false, new byte[Limit]) { IsPartial = true }));
        Assert.False(assembler.TryAdd(new(1, IsEnd: true, default)));
        Assert.Empty(assembler.Chunks);
    }

    [Fact]
    public void A_part_has_the_tag_11()
    {
        var payload = new StateMessage.Chunk(7, IsEnd: false, new byte[] { 0xab }) { IsPartial = true }.ToFrame().Payload[1..].ToArray();
        Assert.Equal("0B0701AB", Convert.ToHexString(payload.AsSpan(1)));
        Assert.True(Assert.IsType<StateMessage.Chunk>(StateMessage.Read(payload, 0)).IsPartial);
    }

    /// <summary>Each command adds a chunk of the given size.</summary>
    private sealed class Blobs : IStateMachine<int, Unit, string>, ISnapshotable
    {
        private List<ReadOnlyMemory<byte>> _blobs = [];

        public UniqueId Signature => UniqueId.From("blobs");

        public IStateSync StateSync => new SnapshotSync(typeof(Blobs)) { RetainedCommands = 1 };

        public void Apply(int command, in ApplyContext context)
        {
            var blob = new byte[command];
            for (var i = 0; i < blob.Length; i += 997)
                blob[i] = (byte)(i + _blobs.Count);
            _blobs.Add(blob);
        }

        public string Query(Unit query) => string.Join(' ', _blobs.Select(static blob => Convert.ToHexString(SHA256.HashData(blob.Span))));

        public IEnumerable<ReadOnlyMemory<byte>> Save() => _blobs;

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _blobs = [.. pieces];
    }
}
