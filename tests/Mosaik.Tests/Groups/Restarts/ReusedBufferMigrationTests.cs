using System.Text;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A migration between state machines whose immutable snapshots return all chunks in one buffer.</summary>
public sealed class ReusedBufferMigrationTests
{
    [Theory, InlineData(true, false), InlineData(false, true)]
    public void Every_chunk_keeps_its_content(bool sourceReusesBuffer, bool targetReusesBuffer)
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync("shop", new() { Replicas = 1 });
            var source = node.Groups.Join(StoredWorld.Key, new Letters("v1", sourceReusesBuffer));
            await source.ExecuteAsync("abc", new CallOptions());

            var migration = GroupMigration.From(
                () => new Letters("v1", sourceReusesBuffer), (Letters old) => new Letters("v2", targetReusesBuffer) { Text = old.Text });
            var target = node.Groups.Join(StoredWorld.Key, new Letters("v2", targetReusesBuffer), new GroupOptions { Migration = migration });
            await target.When.Online();
            Assert.Equal("abc", (await target.QueryAsync(default)).Result);
        });
    }

    private sealed class Letters(string signature, bool reusesBuffer) : IStateMachine<string, Unit, string>, ISnapshotable
    {
        public string Text { get; set; } = "";

        public UniqueId Signature => UniqueId.From(signature);

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Letters));

        public bool HasImmutablePieces => true;

        public void Apply(string command, in ApplyContext context) => Text += command;

        public string Query(Unit query) => Text;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => EncodeLetters(Text);

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Text = string.Concat(pieces.Select(static piece => Encoding.ASCII.GetString(piece.Span)));

        private IEnumerable<ReadOnlyMemory<byte>> EncodeLetters(string text)
        {
            var buffer = new byte[1];
            foreach (var letter in text)
            {
                buffer[0] = (byte)letter;
                yield return reusesBuffer ? buffer : buffer.ToArray();
            }
        }
    }
}
