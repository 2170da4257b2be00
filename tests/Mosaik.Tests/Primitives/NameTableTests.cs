using Mosaik.Primitives;

namespace Mosaik.Tests.Primitives;

public sealed class NameTableTests
{
    private const int Generation = 8;
    private static readonly UniqueId Prices = UniqueId.From("prices");
    private readonly NameTable _table = new(Generation);

    [Fact]
    public void A_name_survives_one_generation_of_other_names_and_not_two()
    {
        var others = 0;
        for (var round = 0; round < 2 * Generation; round++) // each round starts at another position in the generation
        {
            _table.Add(Prices, "prices");
            NoteOthers(Generation);
            Assert.Equal("prices", _table.Find(Prices));
            NoteOthers(Generation);
            Assert.Null(_table.Find(Prices));
        }

        void NoteOthers(int count)
        {
            for (var i = 0; i < count; i++)
                _table.Add(UniqueId.From($"other {others++}"), "other");
        }
    }

    [Fact]
    public void A_new_name_replaces_the_old_one()
    {
        _table.Add(Prices, "prices");
        _table.Add(Prices, "quotes");
        Assert.Equal("quotes", _table.Find(Prices));
    }
}
