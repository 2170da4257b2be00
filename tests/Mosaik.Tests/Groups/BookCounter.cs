using Mosaik.Groups;
using Mosaik.Primitives;
using PolyType;

namespace Mosaik.Tests.Groups.Book;

[GenerateShape]
[DerivedTypeShape(typeof(Increment), Tag = 0)]
[DerivedTypeShape(typeof(Decrement), Tag = 1)]
internal abstract partial record CounterCommand
{
    internal sealed record Increment(uint By) : CounterCommand;

    internal sealed record Decrement(uint By) : CounterCommand;
}

internal sealed class BookCounter : IStateMachine<CounterCommand, Unit, long>, ISnapshotable
{
    private long _value;

    // Part of the group's id: change it whenever the meaning of commands changes.
    public UniqueId Signature => UniqueId.From("counter v1");

    public void Apply(CounterCommand command, in ApplyContext context) => _value = command switch
    {
        CounterCommand.Increment(var by) => _value + by,
        CounterCommand.Decrement(var by) => _value - by,
        _ => _value,
    };

    public long Query(Unit query) => _value;

    // Snapshots bound the log. Without them, every member keeps every command in memory.
    public IStateSync StateSync => new SnapshotSync(typeof(BookCounter));

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_value)];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _value = BitConverter.ToInt64(pieces[0].Span);
}
