using System.Text.Json;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Native;

/// <summary>A state machine with a typed state, which is saved and loaded as JSON.</summary>
internal sealed class BasketMachine : IStateMachine<OrderLine, string, int>, ISnapshotable<Dictionary<string, OrderLine>>
{
    public Dictionary<string, OrderLine> State { get; set; } = new() { ["x"] = new("x", 1) }; // joining saves and loads this state

    public JsonSerializerOptions SerializerOptions => NativeJson.Default.Options;

    public UniqueId Signature => UniqueId.From("native basket 1");

    public void Apply(OrderLine command, in ApplyContext context) => State[command.Article] = command with { Count = Query(command.Article) + command.Count };

    public int Query(string query) => State.GetValueOrDefault(query).Count;
}
