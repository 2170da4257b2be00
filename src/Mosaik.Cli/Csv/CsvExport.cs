using System.Globalization;
using System.Text.Json;
using CsvHelper;
using Mosaik.Cli.Collections;
using Mosaik.Codecs.Json;

namespace Mosaik.Cli.Csv;

/// <summary>Formats the rows of a table as CSV records (docs/reference/csv.md).</summary>
internal sealed class CsvExport(CsvTable table, CsvOptions options)
{
    /// <summary>The values that the file's reader may change.</summary>
    public List<string> Warnings { get; } = [];

    private CsvCells Cells => field ??= new(options, options.Delimiter ?? ',', Warnings.Add);

    /// <summary>Enumerates the header and the records, without their line ends. The rows are read twice, and must not change.</summary>
    public IEnumerable<string> Format(IEnumerable<TextRow> rows, CancellationToken cancellation)
    {
        var (columns, escaped) = FindColumns(rows, cancellation);
        var groups = MapColumns(columns);
        using var buffer = new StringWriter(CultureInfo.InvariantCulture);
        using var writer = CsvWriter.Create(buffer, CsvWriterOptions.Default with { Separator = options.Delimiter ?? ',', NewLine = "\n" }, leaveOpen: true);
        var header = FormatRecord(groups.Select(group => CsvCells.WriteHeader(group.Key, group.Any(escaped.Contains))));
        yield return options.IsVerbatim ? header : "\ufeff" + header; // without the byte order mark, Excel assumes a legacy encoding
        foreach (var item in rows.Select(Parse))
            yield return FormatRecord(groups.Select(group => FormatSharedCell(item, group)));

        string FormatRecord(IEnumerable<WrittenCell> cells)
        {
            buffer.GetStringBuilder().Clear();
            foreach (var cell in cells)
                writer.WriteField(cell is { NeedsMarker: true, HasMarker: false } && !options.IsVerbatim ? CsvTable.TextMarker + cell.Text : cell.Text, cell.IsText ? CsvQuoting.Always : CsvQuoting.WhenNeeded);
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

            // Another release may have stored further members. Their qualified names tell the import that they are not misspelled.
            if (table.HasValueMembers)
            {
                columns.AddRange(item.GetProperty(CsvTable.ValueField).EnumerateObject().Select(static member => member.Name).Where(members.Add)
                    .Select(name => CsvTable.CreateMemberColumn(name, isQualified: !table.KeepsUnknownMembers)));
            }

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

    /// <summary>Applies --column, and groups the columns by their headers. As in an import, id=key makes one column of the key and the member Id.</summary>
    private List<IGrouping<string, CsvColumn>> MapColumns(List<CsvColumn> columns)
    {
        if (options.Mappings.Select(static mapping => mapping.Member is "" ? mapping.Name : mapping.Member)
            .FirstOrDefault(name => !columns.Append(CsvTable.Expiry).Any(column => CsvCells.AreSimilar(column.Name, name))) is { } unknown)
            throw new ToolException($"--column names '{unknown}', but the table's columns are {string.Join(", ", columns.Select(static column => column.Name))}");
        return [.. columns.GroupBy(GetHeader, StringComparer.Ordinal).Where(static group => group.Key is not "")];

        string GetHeader(CsvColumn column) =>
            Array.Find(options.Mappings, mapping => CsvCells.AreSimilar(mapping.Member is "" ? mapping.Name : mapping.Member, column.Name)) switch
            {
                (null, _) => Array.Find(options.Mappings, mapping => CsvCells.AreSimilar(mapping.Name, column.Name)).Name ?? column.Name,
                (_, "") => "",
                var (name, _) => name,
            };
    }

    private WrittenCell FormatSharedCell(JsonElement item, IGrouping<string, CsvColumn> columns)
    {
        var cell = FormatCell(item, columns.First());
        return columns.Skip(1).FirstOrDefault(column => FormatCell(item, column).Text != cell.Text) is { } other
            ? throw new ToolException(
                $"the row with the key {item.GetProperty(CsvTable.KeyField)} has different values in {columns.First().Name} and {other.Name}, so they cannot share the column {columns.Key}")
            : cell;
    }

    private WrittenCell FormatCell(JsonElement json, CsvColumn column)
    {
        foreach (var name in column.Path)
        {
            if (json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out json))
                continue;
            if (options.IsVerbatim && column != CsvTable.Expiry)
                Cells.Warn(column, @"has \D for rows that do not store the member; PostgreSQL needs the option DEFAULT '\D' of version 16 for such cells");
            return new(column == CsvTable.Expiry ? "" : CsvTable.DefaultMarker, IsText: false, NeedsMarker: false);
        }

        return Cells.Write(column, json);
    }
}
