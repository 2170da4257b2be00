using Mosaik.Groups;
using Mosaik.Primitives;
using PolyType;

namespace Mosaik.Bench.Probe;

/// <summary>The same state machine as in the Rust node: a counter without snapshots.</summary>
internal sealed class Counter : IStateMachine<CounterCommand, CounterQuery, long>
{
    private long _value;

    public UniqueId Signature => UniqueId.From("counter");

    public void Apply(CounterCommand command, in ApplyContext context) => _value += command switch
    {
        CounterCommand.Increment increment => increment.Amount,
        CounterCommand.Decrement decrement => -decrement.Amount,
        _ => throw new ArgumentOutOfRangeException(nameof(command)),
    };

    public long Query(CounterQuery query) => _value;
}

[GenerateShape]
[DerivedTypeShape(typeof(Increment), Tag = 0)]
[DerivedTypeShape(typeof(Decrement), Tag = 1)]
internal abstract partial record CounterCommand
{
    internal sealed record Increment(uint Amount) : CounterCommand;

    internal sealed record Decrement(uint Amount) : CounterCommand;
}

[GenerateShape]
internal readonly partial record struct CounterQuery;
