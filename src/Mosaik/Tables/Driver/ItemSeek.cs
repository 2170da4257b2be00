using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tables.Driver;

/// <summary>Locates items for the data browser in logarithmic time: by key prefix in a table, and by whole key in other collections.</summary>
internal static class ItemSeek
{
    /// <summary>Returns the position of the first selected item, and the position after the last.</summary>
    /// <exception cref="FormatException">The text is not a key of the collection.</exception>
    public static (int Start, int End) FindRange(ItemRenderer renderer, CollectionState state, string text)
    {
        var layout = renderer.KeyLayout ?? throw new FormatException("this collection has no keys");
        if (state.Items.Count == 0)
            return default;
        var parser = new KeyTextParser(layout, layout.Roles[0].Type);
        return Locate(state is TableState ? parser.ParsePrefix(text, HasItems) : parser.ParseKey(text, HasItems));

        bool HasItems(byte[] key) => Locate(key) is var (start, end) && start < end;

        (int, int) Locate(byte[] key)
        {
            if (state is TableState)
                return (state.Items.FindPosition(key), state.Items.FindPosition([.. key, byte.MaxValue])); // no field or character starts with 0xff
            var position = state.Items.FindPosition(new KeyProbe(key), out var isFound);
            return (position, isFound ? position + 1 : position);
        }
    }
}
