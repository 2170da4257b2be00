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

internal sealed class BookCounter : IStateMachine<CounterCommand, Unit, long>, ISnapshotable<long>
{
    public long State { get; set; } // the library takes snapshots of this property

    public UniqueId Signature => UniqueId.From("counter v1"); // a new signature needs a migration

    public void Apply(CounterCommand command, in ApplyContext context) => State += command switch
    {
        CounterCommand.Increment(var by) => by,
        CounterCommand.Decrement(var by) => -by,
        _ => 0,
    };

    public long Query(Unit query) => State;
}
