using System.Globalization;

namespace Mosaik.Cli.Watching;

/// <summary>A text table that omits columns if they do not all fit.</summary>
/// <param name="columns">
/// The column titles and ranks. If the table is too wide, the column with the largest rank is dropped first. Columns with rank 0 are never
/// dropped.
/// </param>
internal sealed class TextTable(params (string Title, int Rank)[] columns)
{
    private const string Gap = "  ";

    private readonly List<string[]> _rows = [];

    public int Count => _rows.Count;

    public void Add(params string[] cells) => _rows.Add(cells);

    /// <summary>Renders the header and the first <paramref name="rows"/> rows within <paramref name="width"/>.</summary>
    public IEnumerable<string> Lines(int width, int rows)
    {
        string[][] all = [[.. columns.Select(static c => c.Title)], .. _rows.Take(rows)];
        var widths = columns.Select((_, column) => all.Max(row => TextWidth.Of(row[column]))).ToArray();
        var shown = Enumerable.Range(0, columns.Length).ToList();
        while (shown.Sum(c => widths[c] + Gap.Length) - Gap.Length > width && shown.MaxBy(c => columns[c].Rank) is var least && columns[least].Rank > 0)
            shown.Remove(least);
        var isNumber = columns.Select((_, column) => IsNumber(column)).ToArray();
        foreach (var row in all)
            yield return TextWidth.Truncate(string.Join(Gap, shown.Select(c => Pad(row[c], widths[c], isNumber[c]))).TrimEnd(), width);
    }

    private static string Pad(string cell, int width, bool isNumber) =>
        isNumber ? new string(' ', width - TextWidth.Of(cell)) + cell : cell + new string(' ', width - TextWidth.Of(cell));

    private bool IsNumber(int column) => _rows.All(
        row => row[column] is "" or "-" || double.TryParse(row[column], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out _));
}
