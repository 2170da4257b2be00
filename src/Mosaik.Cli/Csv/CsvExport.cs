using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using CsvHelper;
using Mosaik.Cli.Collections;
using Mosaik.Codecs.Json;

namespace Mosaik.Cli.Csv;

/// <summary>Formats the rows of a table as CSV records (docs/operations/cli.md#csv).</summary>
internal sealed partial class CsvExport(CsvTable table, CsvOptions options)
{
    private const int TimeoutMs = 10_000, SpreadsheetDigits = 15;

    [GeneratedRegex(@"^-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?\z", RegexOptions.ExplicitCapture, TimeoutMs)]
    private static partial Regex NumberPattern { get; }

    // A spreadsheet evaluates or converts text that starts with anything but a letter, and also Booleans and dates such as MARCH1.
    [GeneratedRegex(
        @"^(\P{L}|\z|(true|false)\s*\z|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{0,6}[ ./-]*[0-9][0-9 ,.:/-]*\z)",
        RegexOptions.ExplicitCapture | RegexOptions.IgnoreCase | RegexOptions.CultureInvariant, TimeoutMs)]
    private static partial Regex ConvertedTextPattern { get; }

    /// <summary>Enumerates the header and the records, without their line ends. The rows are read twice, and must not change.</summary>
    public IEnumerable<string> Format(IEnumerable<TextRow> rows, CancellationToken cancellation)
    {
        var (columns, escaped) = FindColumns(rows, cancellation);
        using var buffer = new StringWriter(CultureInfo.InvariantCulture);
        using var writer = CsvWriter.Create(buffer, CsvWriterOptions.Default with { Separator = options.Delimiter ?? ',', NewLine = "\n" }, leaveOpen: true);
        var header = FormatRecord(columns.Select(column =>
            (column.Name, !column.Name.All(static c => char.IsLetterOrDigit(c) || c is '.' or '_'), escaped.Contains(column) || ConvertedTextPattern.IsMatch(column.Name))));
        yield return options.IsVerbatim ? header : "\ufeff" + header; // without the byte order mark, Excel assumes a legacy encoding
        foreach (var item in rows.Select(Parse))
            yield return FormatRecord(columns.Select(column => FormatCell(item, column)));

        string FormatRecord(IEnumerable<(string Text, bool IsText, bool NeedsMarker)> cells)
        {
            buffer.GetStringBuilder().Clear();
            foreach (var (text, isText, needsMarker) in cells)
                writer.WriteField(needsMarker && !options.IsVerbatim ? CsvTable.TextMarker + text : text, isText ? CsvQuoting.Always : CsvQuoting.WhenNeeded);
            writer.EndRecord();
            writer.Flush();
            return buffer.ToString()[..^1];
        }
    }

    /// <summary>Returns all columns, and those in which a cell needs an apostrophe.</summary>
    private (List<CsvColumn> All, HashSet<CsvColumn> Escaped) FindColumns(IEnumerable<TextRow> rows, CancellationToken cancellation)
    {
        List<CsvColumn> columns = [.. table.Columns];
        HashSet<CsvColumn> escaped = [];
        var members = columns.Where(static column => !column.IsKey).Select(static column => column.Path[^1]).ToHashSet(StringComparer.Ordinal);
        var hasExpiry = false;
        foreach (var row in rows)
        {
            cancellation.ThrowIfCancellationRequested();
            var item = Parse(row);

            // Another release may have stored further members.
            if (table.HasValueMembers)
                columns.AddRange(item.GetProperty(CsvTable.ValueField).EnumerateObject().Select(static member => member.Name).Where(members.Add).Select(CsvTable.CreateMemberColumn));
            escaped.UnionWith(columns.Where(column => FormatCell(item, column).NeedsMarker));
            hasExpiry |= item.TryGetProperty(TextField.ExpiryFieldName, out _);
        }

        if (hasExpiry)
            columns.Add(CsvTable.Expiry);
        return (columns, escaped);
    }

    private JsonElement Parse(TextRow row)
    {
        var isJson = !Array.Exists(row.Fields, static field => field.Name.EndsWith(RawType.Base64Suffix, StringComparison.Ordinal));
        var item = JsonElement.Parse(ItemExport.FormatJson(row), new JsonDocumentOptions { MaxDepth = JsonText.MaxDepth + 1 });
        return isJson && (!table.HasValueMembers || item.GetProperty(CsvTable.ValueField).ValueKind == JsonValueKind.Object)
            ? item
            : throw new ToolException($"the row with the key {row.Fields[0].Json} cannot be divided into columns; omit --csv to export the table as JSON Lines");
    }

    private (string Text, bool IsText, bool NeedsMarker) FormatCell(JsonElement json, CsvColumn column)
    {
        foreach (var name in column.Path)
        {
            if (json.ValueKind != JsonValueKind.Object || !json.TryGetProperty(name, out json))
                return (column == CsvTable.Expiry ? "" : CsvTable.DefaultMarker, false, false);
        }

        if (json.ValueKind is JsonValueKind.Null or JsonValueKind.True or JsonValueKind.False)
            return (json.ValueKind == JsonValueKind.Null ? "" : json.GetRawText(), false, false);
        var text = JsonText.Unquote(json);
        var isNumeric = column.Kind is CellKind.Integer or CellKind.Decimal or CellKind.Float;
        if (json.ValueKind == JsonValueKind.Number || (isNumeric && NumberPattern.IsMatch(text)))
        {
            var losesDigits = column.Kind != CellKind.Float && text.TrimStart('-', '0', '.').Count(char.IsAsciiDigit) > SpreadsheetDigits;
            return (isNumeric ? text.Replace('.', options.DecimalSeparator ?? '.') : text, false, losesDigits);
        }

        if (column.Kind == CellKind.Json || (column.Kind == CellKind.Any && CsvCellReader.IsJson(text)))
            text = json.GetRawText();
        var isSafe = text is ['{' or '[', ..] || Guid.TryParseExact(text, "D", out _) || (column.Kind is CellKind.Date or CellKind.Time or CellKind.Instant && text is [>= '0' and <= '9', ..]);
        return (text, true, !isSafe && ConvertedTextPattern.IsMatch(text));
    }
}
