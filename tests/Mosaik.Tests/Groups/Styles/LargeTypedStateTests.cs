using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Groups;
using Mosaik.Groups.Driver.States;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups.Styles;

/// <summary>A typed state is saved and loaded without a second copy on the heap.</summary>
public sealed class LargeTypedStateTests
{
    private static readonly string Line = new('x', 10_000);

    [Fact]
    public void A_state_without_room_for_a_copy_is_saved_and_loaded_in_chunks()
    {
        var machine = new Lines { State = [.. Enumerable.Repeat(Line, 2000)] };
        var state = new TypedState<List<string>>(machine) { Memory = new() { HeapLimit = 32 << 20 } };
        state.Save().Dispose(); // fills the pool of buffers

        var before = GC.GetAllocatedBytesForCurrentThread();
        using var chunks = state.Save();
        Assert.Equal(chunks.Bytes - chunks[0].Length, state.Measure());
        Assert.Null(state.CaptureForHash().ComputeHash());
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, chunks.Bytes / 2);

        Assert.All(chunks, static chunk => Assert.InRange(chunk.Length, 1, ISnapshotable.MaxPieceBytes));
        var replica = new Lines();
        ((ISnapshotable)replica).Load(chunks);
        Assert.Equal(machine.State, replica.State);
    }

    [Fact]
    public void A_converter_that_cannot_read_a_stream_still_loads()
    {
        var machine = new Skipping { State = [.. Enumerable.Repeat(new Box(7), 10)] };
        var chunks = ((ISnapshotable)machine).Save().ToList();
        var replica = new Skipping();
        ((ISnapshotable)replica).Load([chunks[0], chunks[1][..5], chunks[1][5..]]);
        Assert.Equal(machine.State, replica.State);
    }

    [Fact]
    public void A_state_that_approaches_the_quota_is_measured_in_small_steps_and_reported()
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var log = new ListLogger();
            var node = await world.StartAsync("shop", new() { Replicas = 1, LoggerFactory = log });
            node.Groups.Context.Memory.HeapLimit = 16 << 20;
            var group = node.Groups.Join(GroupWorld.Key, static () => new Lines());
            await group.When.Online();
            for (var i = 0; i < 63; i++)
                await group.ExecuteAsync(10);
            Assert.InRange(node.Groups.Drivers.Single().Components.Machine.StateBytes ?? 0, 3 * 5_200_000, 3 * 6_400_000);
            Assert.Single(log.Lines, static line => line.Id == 9480);
        });
    }

    [Fact]
    public void A_restart_loads_a_large_snapshot_through_a_file()
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var host = (await stored.StartAsync(1))[0];
            var group = await JoinAsync(host.Node, []);
            await group.ExecuteAsync(500);
            for (var i = 0; i < 100; i++)
                await group.ExecuteAsync(0);
            await stored.StopAsync(host);
            await stored.StartAsync(host);
            List<string> replayed = [];
            Assert.Equal(500, (await (await JoinAsync(host.Node, replayed)).QueryAsync(default)).Result);
            Assert.Empty(replayed);
        });

        static async Task<Group<int, Unit, int>> JoinAsync(Network node, List<string> initialState)
        {
            node.Groups.Context.Memory.HeapLimit = 16 << 20;
            var group = node.Groups.Join(StoredWorld.Key, new Lines { State = initialState }, new() { Safety = Safety.Majority(1) });
            await group.When.Online();
            return group;
        }
    }

    private sealed class Lines : IStateMachine<int, Unit, int>, ISnapshotable<List<string>>
    {
        public List<string> State { get; set; } = [];

        public UniqueId Signature => UniqueId.From("lines");

        public void Apply(int command, in ApplyContext context) => State.AddRange(Enumerable.Repeat(Line, command));

        public int Query(Unit query) => State.Count;
    }

    private sealed class Skipping : ISnapshotable<List<Box>>
    {
        public List<Box> State { get; set; } = [];
    }

    [JsonConverter(typeof(BoxConverter))]
    private sealed record Box(int Number);

    private sealed class BoxConverter : JsonConverter<Box>
    {
        public override Box Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
        {
            reader.Read();
            var box = new Box(reader.GetInt32());
            reader.Read();
            reader.Skip(); // throws unless the reader has the end of the JSON
            reader.Read();
            return box;
        }

        public override void Write(Utf8JsonWriter writer, Box value, JsonSerializerOptions options) => writer.WriteRawValue($"[{value.Number},[\"{Line}\"]]");
    }
}
