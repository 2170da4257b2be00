using Mosaik.Codecs.Json;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Renders the items of a collection as rows of text, for the data browser. Each part of an item, such as its key or value, is a column.
/// </summary>
/// <param name="parts">
/// For each part: its role, such as "key", which names the column; the name of its type; and its converter, if it uses the postcard format.
/// </param>
internal sealed class ItemRenderer(IReadOnlyList<(string Role, string TypeName, PostcardConverter? Converter)> parts)
{
    public const int RowsPerPage = 50;

    /// <summary>The maximum displayed length of a cell. Searches still use the full text.</summary>
    public const int MaxCellLength = 20_000;

    /// <summary>
    /// The maximum number of items examined for one page. Together with the byte limit below, it keeps a search from overloading the node.
    /// </summary>
    public const int MaxScannedItems = 20_000;

    private const int MaxScannedBytes = 16 * 1024 * 1024;

    private readonly JsonTranscoder[] _transcoders = [.. parts.Select(static part =>
        JsonTranscoder.Create(part.TypeName, part.Role, part.Converter is null ? null : Layout.Create((part.Role, LayoutUse.Value, part.Converter))))];

    public IEnumerable<string> Columns => parts.Select(static part => part.Role);

    /// <summary>The schema of the keys or of a set's elements, or null if the collection has neither.</summary>
    public Layout? KeyLayout { get; } =
        parts.FirstOrDefault(static part => part.Role is "key" or "element").Converter is { } converter ? Layout.Create(("key", LayoutUse.Key, converter)) : null;

    /// <summary>The converters of the parts that precede the value, such as a priority and a key.</summary>
    public PostcardConverter[] KeyConverters => [.. parts.Where(static part => part.Role != "value").Select(static part => part.Converter).OfType<PostcardConverter>()];

    public bool HasKeys => KeyLayout is not null;

    /// <summary>
    /// Returns the next page of rows, from item position <paramref name="start"/>, that contain <paramref name="search"/> in any column.
    /// The page stops before the position <paramref name="end"/>.
    /// </summary>
    /// <returns>The rows with their positions, and the position at which the next page starts, or null at the end.</returns>
    public (List<(int Position, string[] Cells)> Rows, int? Next) ReadPage(CollectionState state, int start, string search, int end = int.MaxValue) =>
        ReadPage(state.Items, start, search, end);

    /// <summary>Returns the next page of a collection's items or of an index's entries.</summary>
    public (List<(int Position, string[] Cells)> Rows, int? Next) ReadPage(Tree<StoredItem> items, int start, string search, int end)
    {
        end = Math.Min(end, items.Count);
        var matcher = new JsonSearch(search);
        List<(int, string[])> rows = [];
        var position = start;
        var scannedBytes = 0L;
        for (; position < end && rows.Count < RowsPerPage; position++)
        {
            if (position - start >= MaxScannedItems || scannedBytes >= MaxScannedBytes)
                break;
            var item = items[position];
            string[] cells = [.. _transcoders.Select((transcoder, part) => FormatCell(transcoder, item.GetPart(part).ToArray()))];
            scannedBytes += item.Bytes.Length;
            if (Array.Exists(cells, matcher.IsMatch))
                rows.Add((position, Array.ConvertAll(cells, Truncate)));
        }

        return (rows, position < end ? position : null);
    }

    public string FormatKey(StoredItem item) => FormatKey(item.GetPart(0).ToArray());

    public string FormatKey(byte[] key) => FormatCell(_transcoders[0], key);

    public static string FormatCell(JsonTranscoder transcoder, byte[] bytes) => transcoder.ToJson(bytes) ?? $"base64:{Convert.ToBase64String(bytes)}";

    public static string Truncate(string cell) =>
        cell.Length <= MaxCellLength ? cell : cell[..(char.IsHighSurrogate(cell[MaxCellLength - 1]) ? MaxCellLength - 1 : MaxCellLength)] + "…";
}
