using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>The workload and model of a write-once value: the first write in the log wins.</summary>
internal sealed class OnceSubject : Subject
{
    public override CollectionReader Open(NetworkCollections collections, CollectionOptions options, bool isWriter) =>
        isWriter ? collections.Once<ulong>("c", options) : collections.OnceReader<ulong>("c", options);

    public override Func<Content> Capture(CollectionReader handle) => ValueSubject.OfValue(((ValueReader<ulong>)handle).Value);

    public override Write Draw(CollectionReader writer, SimulationRandom random)
    {
        var value = NextValue(random);
        return new Write($"write {value}", c => ((Once<ulong>)writer).WriteAsync(value, c), s =>
        {
            if (s.Count == 0)
                s.Items.Add(new Item(value));
        });
    }
}
