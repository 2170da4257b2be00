using System.Globalization;

namespace Mosaik.Cli.Watching;

/// <summary>A text table that omits columns if they do not all fit.</summary>
/// <param name="columns">
/// The column titles and ranks. If the table is too wide, the column with the largest rank is dropped first. Columns with rank 0 are never
/// dropped.
/// </param>
internal sealed class TextTable(params (string Title, int Rank)[] columns)
{
    private const string ColumnSeparator = "  ";

    private readonly List<string[]> _rows = [];

    public int RowCount => _rows.Count;

    public void Add(params string[] cells) => _rows.Add(cells);

    /// <summary>Renders the header and the first <paramref name="maxRows"/> rows within <paramref name="width"/>.</summary>
    public IEnumerable<string> RenderLines(int width, int maxRows)
    {
        string[][] allRows = [[.. columns.Select(static c => c.Title)], .. _rows.Take(maxRows)];
        var widths = columns.Select((_, column) => allRows.Max(row => TextWidth.Measure(row[column]))).ToArray();
        var visibleColumns = Enumerable.Range(0, columns.Length).ToList();
        while (visibleColumns.Sum(c => widths[c] + ColumnSeparator.Length) - ColumnSeparator.Length > width)
        {
            var columnToDrop = visibleColumns.MaxBy(c => columns[c].Rank);
            if (columns[columnToDrop].Rank <= 0)
                break;
            visibleColumns.Remove(columnToDrop);
        }

        var isNumber = columns.Select((_, column) => IsNumericColumn(column)).ToArray();
        foreach (var row in allRows)
        {
            var cells = visibleColumns.Select(c => Pad(row[c], widths[c], isNumber[c]));
            yield return TextWidth.Truncate(string.Join(ColumnSeparator, cells).TrimEnd(), width);
        }
    }

    private static string Pad(string cell, int width, bool isNumber) =>
        isNumber ? new string(' ', width - TextWidth.Measure(cell)) + cell : cell + new string(' ', width - TextWidth.Measure(cell));

    private bool IsNumericColumn(int column) => _rows.All(
        row => row[column] is "" or "-" || double.TryParse(row[column], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out _));
}
