using Mosaik.Codecs.Json;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Collections.Driver;

/// <summary>The items of a collection as rows of text, for a data browser. Every part of an item is a column.</summary>
/// <param name="parts">For each part: its role, the wire name of its type, and its converter if it uses postcard.</param>
internal sealed class ItemTable(IReadOnlyList<(string Role, string TypeName, PostcardConverter? Converter)> parts)
{
    public const int PageRows = 50;

    /// <summary>A longer cell is truncated, but searched in full.</summary>
    public const int MaxCellLength = 2000;

    /// <summary>One page examines at most this many items, and stops after this many bytes, so that a search cannot occupy the node.</summary>
    public const int MaxScannedItems = 20_000;

    private const int MaxScannedBytes = 16 * 1024 * 1024;

    private readonly JsonForm[] _forms = [.. parts.Select(static part =>
        JsonForm.Of(part.TypeName, part.Role, part.Converter is null ? null : Layout.Of((part.Role, LayoutUse.Value, part.Converter))))];

    public IEnumerable<string> Columns => parts.Select(static part => part.Role);

    /// <summary>Returns the next rows that contain a text in any column, ignoring case.</summary>
    /// <param name="state">The collection.</param>
    /// <param name="start">The position of the first item to examine.</param>
    /// <param name="search">The text; empty for all rows.</param>
    /// <returns>The rows with their positions, and the position at which the next page starts, or null at the end.</returns>
    public (List<(int Position, string[] Cells)> Rows, int? Next) Read(CollectionState state, int start, string search)
    {
        List<(int, string[])> rows = [];
        var (position, bytes) = (start, 0L);
        for (; position < state.Items.Count && rows.Count < PageRows && position - start < MaxScannedItems && bytes < MaxScannedBytes; position++)
        {
            var item = state.Items[position];
            string[] cells = [.. _forms.Select((form, part) => TextOf(form, item.Part(part).ToArray()))];
            bytes += item.Bytes.Length;
            if (Array.Exists(cells, cell => cell.Contains(search, StringComparison.OrdinalIgnoreCase)))
                rows.Add((position, Array.ConvertAll(cells, Shorten)));
        }

        return (rows, position < state.Items.Count ? position : null);
    }

    private static string TextOf(JsonForm form, byte[] bytes) => form.ToJson(bytes) ?? $"base64:{Convert.ToBase64String(bytes)}";

    private static string Shorten(string cell) =>
        cell.Length <= MaxCellLength ? cell : cell[..(char.IsHighSurrogate(cell[MaxCellLength - 1]) ? MaxCellLength - 1 : MaxCellLength)] + "…";
}
