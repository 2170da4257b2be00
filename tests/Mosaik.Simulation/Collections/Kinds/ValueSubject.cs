using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>The workload and model of a cell or register, mostly concurrent compare-exchanges.</summary>
internal sealed class ValueSubject(bool isCell) : Subject
{
    public override CollectionReader Open(NetworkCollections collections, CollectionOptions options, bool isWriter) =>
        (isCell, isWriter) switch
        {
            (true, true) => collections.Cell<ulong>("c", options),
            (true, false) => collections.CellReader<ulong>("c", options),
            (false, true) => collections.Register<ulong>("c", options),
            (false, false) => collections.RegisterReader<ulong>("c", options),
        };

    public override Func<Content> Capture(CollectionReader handle) => OfValue(((ValueReader<ulong>)handle).Value);

    public override Write Draw(CollectionReader writer, SimulationRandom random)
    {
        var register = (Register<ulong>)writer;
        var value = NextValue(random);
        switch (Below(random, 6))
        {
            case 0:
                return new Write($"write {value}", c => register.WriteAsync(value, c), s => Replace(s, value));
            case 1 when Below(random, 4) == 0:
                return new Write("clear", c => register.ClearAsync(c), static s => Replace(s, default));
            default:
                var expected = Below(random, 6) == 0 ? value : register.Value;
                var replacement = Below(random, 6) == 0 ? default(Optional<ulong>) : value;
                return new Write(
                    $"exchange {expected} by {replacement}", c => register.CompareExchangeAsync(expected, replacement, c), s =>
                    {
                        if (s.Count == 0 ? !expected.HasValue : expected.HasValue && expected.Value == s.Items[0].Key)
                            Replace(s, replacement);
                    });
        }
    }

    /// <summary>The only item, or none.</summary>
    internal static Func<Content> OfValue(Optional<ulong> value) =>
        () => value.HasValue ? new Content([new Item(value.Value)]) : new Content();

    private static void Replace(Content content, Optional<ulong> value)
    {
        content.Items.Clear();
        if (value.HasValue)
            content.Items.Add(new Item(value.Value));
    }
}
