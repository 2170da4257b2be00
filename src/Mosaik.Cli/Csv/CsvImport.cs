using System.Text;
using System.Text.Json.Nodes;
using CsvHelper;
using Mosaik.Cli.Collections;
using Mosaik.Codecs.Json;
using Mosaik.Diagnostics;
using Mosaik.Quic;
using Mosaik.Tables.Protocol;
using static Mosaik.Cli.Csv.CsvCells;

namespace Mosaik.Cli.Csv;

/// <summary>Reads a CSV file as the lines of a JSON Lines import (docs/reference/csv.md).</summary>
internal sealed class CsvImport
{
    private const int MaxTitleRows = 20, MaxQuotedLength = 60, MaxCells = 16_384;
    private const int MaxCellLength = 4 * TableLimits.MaxValueBytes; // hexadecimal bytes and indented JSON are longer than their values

    private readonly ImportFile _file;
    private readonly CsvTable _table;
    private readonly CsvOptions _options;
    private readonly char _delimiter;
    private readonly CsvCells _cells;
    private readonly CsvRecord _header;
    private readonly CsvColumn[][] _targets; // for each cell of the header; an id can fill both the key and a member of the value
    private readonly HashSet<string> _headerNames;

    /// <exception cref="ToolException">The file has no header that fits the table.</exception>
    public CsvImport(ImportFile file, CsvTable table, CsvOptions options, TextWriter stderr)
    {
        (_file, _table, _options) = (file, table, options);
        (_delimiter, _header) = FindHeader();
        _headerNames = ListNames(_header).ToHashSet(StringComparer.Ordinal);
        _targets = Array.ConvertAll(_header.Cells, cell => FindTargets(GetName(cell)));
        if (FindHeaderProblem() is { } problem)
            throw new ToolException($"line {_header.Line} of {file.DisplayName}: {problem}; nothing was imported");
        if (_header.Line > 1)
            stderr.WriteLine($"the header is in line {_header.Line}, so the earlier lines are skipped");
        if (ListMissing(static column => !column.IsIgnored) is [_, ..] missing)
            stderr.WriteLine(UntrustedText.SanitizeLine($"warning: the file has no column for {missing}, so each imported row has the default there, even if it replaces a row"));
        _cells = new(options, _delimiter, warning => stderr.WriteLine(UntrustedText.SanitizeLine($"warning: {warning}")));
        var dates = _targets.SelectMany(static (columns, i) => columns.Select(column => (i, column)))
            .Where(static target => target.column.Kind is CellKind.Date or CellKind.Time or CellKind.Instant).ToList();
        foreach (var record in dates is [] || options.IsDayFirst is not null ? [] : ReadRows())
            dates.ForEach(target => _cells.LearnDateOrder(target.column, record.Cells.ElementAtOrDefault(target.i).Text ?? ""));
    }

    /// <summary>Names the options that may make a row readable, as a continuation of a sentence.</summary>
    public string Advice => (_options.Null is null && HasColumn(CellKind.Text) ? ", pass --null NULL if empty cells are empty text" : "")
        + (HasColumn(CellKind.Any) ? ", pass --text MEMBER if a converter expects text in a column of numbers" : "");

    /// <summary>Enumerates the rows as JSON objects.</summary>
    /// <exception cref="ToolException">A row is invalid.</exception>
    public IEnumerable<(int Line, ReadOnlyMemory<byte> Json)> ReadItems()
    {
        Dictionary<(ulong, ulong), int> keyLines = [];
        foreach (var record in ReadRows())
        {
            string json;
            try
            {
                var item = ReadItem(record);
                var key = TableImportPlan.Hash(Encoding.UTF8.GetBytes(item[CsvTable.KeyField]?.ToJsonString() ?? ""));
                if (!keyLines.TryAdd(key, record.Line))
                    throw new FormatException($"the row has the same key as line {keyLines[key]}");
                json = JsonText.Write(writer => item.WriteTo(writer));
            }
            catch (Exception error) when (error is FormatException or InvalidOperationException)
            {
                throw new ToolException($"line {record.Line} of {_file.DisplayName}: {error.Message}; nothing was imported");
            }

            yield return (record.Line, Encoding.UTF8.GetBytes(json));
        }
    }

    private static string GetName(Cell header) => header.Text is [CsvTable.TextMarker, .. var name] ? name : header.Text.Trim();

    private static string Quote(string text) => $"'{(text.Length <= MaxQuotedLength ? text : text[..MaxQuotedLength] + "…")}'";

    private static string FormatNames(IEnumerable<CsvColumn> columns) => string.Join(", ", columns.Select(static column => column.Name));

    // Joined exports each start with a byte order mark, which hides a quotation mark, and may mark different columns.
    private static IEnumerable<string> ListNames(CsvRecord record) => record.Cells
        .Select(static cell => cell.Text.Length <= MaxCells ? Simplify(cell.Text.Trim().Trim('\ufeff', '"', CsvTable.TextMarker)) : cell.Text).Where(static name => name is not "");

    private bool HasColumn(CellKind kind, string? name = null) =>
        _targets.SelectMany(static columns => columns).Any(column => column.Kind == kind && (name is null || AreSimilar(column.Name, name)));

    private (char, CsvRecord) FindHeader()
    {
        var keys = _table.Columns.FindAll(static column => column.IsKey);
        char[] delimiters = _options.Delimiter is { } given ? [given] : [',', ';', '\t', '|'];
        var minCells = _table.HasEmptyValue ? 1 : 2;
        (char Delimiter, CsvRecord Record)? header = null;
        foreach (var delimiter in delimiters)
        {
            var match = ReadRecords(delimiter).Where(static record => !record.IsBlank).Take(MaxTitleRows)
                .FirstOrDefault(record => record.Line >= header?.Record.Line || (!record.IsMalformed && record.Cells.Count(static cell => cell.Text is not "") >= minCells
                    && !keys.Except(record.Cells.Where(static cell => cell.Text.Length <= MaxCells).SelectMany(cell => FindTargets(GetName(cell)))).Any()));
            header = match is null || match.Line >= header?.Record.Line ? header : (delimiter, match);
        }

        if (header is { } found)
            return found;
        var first = ReadRecords(delimiters[0]).FirstOrDefault(static record => !record.IsBlank) is { } start
            ? $"starts with {Quote(string.Join(delimiters[0], start.Cells.Select(static cell => cell.Text)))}"
            : "is empty";
        throw new ToolException(
            $"{_file.DisplayName} has no header row that names {FormatNames(keys)}; it {first}. The table's columns are {FormatNames(_table.Columns)}. "
            + $"Add the header, or map its names, as in --column id={keys[0].Name}; nothing was imported");
    }

    private CsvColumn? FindColumn(string name)
    {
        var columns = _table.Columns.Append(CsvTable.Expiry).ToList();
        return columns.Find(column => column.Name == name) ?? (columns.FindAll(column => AreSimilar(column.Name, name)) is [var only] ? only : null);
    }

    private CsvColumn[] FindTargets(string name)
    {
        var members = _options.Mappings.Where(mapping => AreSimilar(mapping.Name, name)).Select(static mapping => mapping.Member).ToList();
        var mapped = members.Select(FindColumn).OfType<CsvColumn>().ToList();
        if (name is "" || members.Contains("", StringComparer.Ordinal) || mapped.Exists(static column => !column.IsKey))
            return [.. mapped];
        var member = _table.HasValueMembers && name.StartsWith(CsvTable.ValueField + '.', StringComparison.Ordinal) ? name[(CsvTable.ValueField.Length + 1)..] : null;
        var own = FindColumn(name) ?? _table.Columns.Find(column => !column.IsKey && column.Path[^1] == member)
            ?? (members is [] && (member is not null || _table.KeepsUnknownMembers) ? CsvTable.CreateMemberColumn(member ?? name) : null);
        return own is null || (own.IsKey && mapped is not []) ? [.. mapped] : [.. mapped, own];
    }

    private string? FindHeaderProblem()
    {
        var names = Array.ConvertAll(_header.Cells, GetName);
        foreach (var (name, member) in _options.Mappings)
        {
            if (!Array.Exists(names, other => AreSimilar(name, other)))
                return $"the header lacks the column {Quote(name)}, which --column names";
            if (member is not "" && FindColumn(member) is null)
                return $"--column names the member {Quote(member)}, but the table's columns are {FormatNames(_table.Columns)}";
        }

        if (Array.Find(_options.TextMembers, member => !HasColumn(CellKind.Any, member)) is { } typed)
            return $"--text names {Quote(typed)}, which is not a column of a member with its own converter";
        if (names.Where((name, i) => name is not "" && _targets[i] is [] && !Array.Exists(_options.Mappings, mapping => AreSimilar(mapping.Name, name))).FirstOrDefault() is { } unknown)
            return $"the column {Quote(unknown)} is none of {FormatNames(_table.Columns)}; map it with {CommandAdvice.FormatOption("--column", unknown + "=MEMBER")}, "
                + $"or skip it with {CommandAdvice.FormatOption("--column", unknown + "=")}";
        if (_targets.SelectMany(static columns => columns).CountBy(static column => column.Name, StringComparer.Ordinal).FirstOrDefault(static count => count.Value > 1).Key is { } repeated)
            return $"several columns stand for {repeated}";
        return ListMissing(static column => column.IsRequired) is [_, ..] missing ? $"the header lacks a column for {missing}, which a row requires" : null;
    }

    private string ListMissing(Func<CsvColumn, bool> filter) => FormatNames(_table.Columns.Except(_targets.SelectMany(static columns => columns)).Where(filter));

    // An export quotes its text, but not its header, so a row of quoted names is data.
    private bool RepeatsHeader(CsvRecord record) => ListNames(record).All(_headerNames.Contains) && _headerNames.SetEquals(ListNames(record))
        && (Array.Exists(record.Cells, static cell => !cell.IsQuoted) || Array.TrueForAll(_header.Cells, static cell => cell.IsQuoted));

    private JsonObject ReadItem(CsvRecord record)
    {
        if (record.Cells.Length > MaxCells)
            throw new FormatException($"the row has more than {MaxCells} cells");
        if (record.IsMalformed)
            throw new FormatException("a quotation mark is misplaced or not closed; enclose the whole cell in quotation marks, and double those inside it");
        if (RepeatsHeader(record))
            throw new FormatException("the row repeats the header; remove that line, or import joined files one by one");
        var hasUnnamedCell = record.Cells.Where((cell, i) => cell.Text is not "" && (i >= _targets.Length || GetName(_header.Cells[i]) is "")).Any();
        if (hasUnnamedCell || record.Cells.Length <= Array.FindLastIndex(_header.Cells, static cell => GetName(cell) is not ""))
            throw new FormatException($"the row has {record.Cells.Length} cells, which do not match the header's named columns; quote each cell that contains the separator");

        var item = new JsonObject();
        if (_table.HasValueMembers || _table.HasEmptyValue)
            item[CsvTable.ValueField] = new JsonObject();
        foreach (var (header, cell, columns) in _header.Cells.Zip(record.Cells, _targets))
        {
            foreach (var column in cell is { IsQuoted: false, Text: CsvTable.DefaultMarker } ? [] : columns)
            {
                try
                {
                    var parent = column.Path[..^1].Aggregate((JsonNode)item, static (owner, name) => owner[name] ??= new JsonObject());
                    parent[column.Path[^1]] = ReadCell(header, cell, column);
                }
                catch (FormatException error)
                {
                    throw new FormatException($"in the column {GetName(header)}, {(cell.Text is "" ? "the empty cell" : Quote(cell.Text))} {error.Message}", error);
                }
            }
        }

        return item;
    }

    private JsonNode? ReadCell(Cell header, Cell cell, CsvColumn column)
    {
        if (cell.Text.Length > MaxCellLength)
            throw new FormatException($"has {cell.Text.Length} characters, but the value of a row can have at most 2 MiB");

        // A file that pads its header after or before the separators pads its cells too.
        var isPadded = !cell.IsQuoted && !header.IsQuoted && header.Text.AsSpan().Trim().Length < header.Text.Length;
        var text = isPadded ? cell.Text.Trim() : cell.Text;
        if (!cell.IsQuoted && (text is "NULL" or @"\N") && text != _options.Null)
            throw new FormatException($"is ambiguous; pass --null '{text}' to read it as null, or put it in quotation marks to read it as text");
        var isText = column.Kind is CellKind.Text or CellKind.Any or CellKind.Bytes;
        if (_options.Null is null && text is "" && cell.IsQuoted && isText && column is { IsNullable: true, IsAnnotatedNotNull: false } && Array.TrueForAll(_header.Cells, static name => name.IsQuoted))
            throw new FormatException("is ambiguous, because the file quotes every cell; pass --null \"\" to read it as null, or --null NULL to read it as empty text");
        var isNull = (_options.Null is { } marker ? text == marker : text is "" && !cell.IsQuoted) || (!isText && string.IsNullOrWhiteSpace(text));
        if (isNull && !column.IsNullable)
            throw new FormatException($"stands for null, but a row requires {column.Name}{(isText ? "; pass --null NULL to read empty cells as empty text" : "; fill in the cell")}");
        return isNull ? null : _cells.Read(column, text, cell.IsQuoted, hasMarkers: header.Text.StartsWith(CsvTable.TextMarker));
    }

    // An export quotes a key of empty text, so its row is not blank.
    private IEnumerable<CsvRecord> ReadRows() => ReadRecords(_delimiter).Where(record => record.Line > _header.Line && (!record.IsBlank
        || record.Cells.Zip(_header.Cells, _targets).Any(static cell => cell is ({ IsQuoted: true }, { IsQuoted: false }, [{ IsKey: true, Kind: CellKind.Text }, ..]))));

    private IEnumerable<CsvRecord> ReadRecords(char delimiter)
    {
        var dialect = CsvReaderOptions.Default with { Separator = delimiter, HasHeader = false, TrackLineNumbers = true, MaxRecordSize = ImportFile.MaxLineBytes };
        using var text = _file.OpenText(_options.Encoding);
        using var parser = CsvReader.Create(text, dialect, leaveOpen: true);
        while (ReadRecord(parser, text) is { } record)
            yield return record;
    }

    private CsvRecord? ReadRecord(CsvReader parser, StreamReader reader)
    {
        try
        {
            if (!parser.Read())
                return null;
        }
        catch (CsvFormatException error)
        {
            throw new ToolException($"line {error.LineNumber} of {_file.DisplayName} starts a row of more than 32 MiB, or a quotation mark that is not closed; nothing was imported");
        }

        // The parser recovers from wrong quoting, which a title may have, but a row must not.
        var (cells, isMalformed) = (new Cell[Math.Min(parser.FieldCount, MaxCells + 1)], false);
        for (var i = 0; i < cells.Length; i++)
        {
            var (text, raw) = (parser.GetString(i), _file.RequireText(reader, Encoding.UTF8.GetString(parser.GetRawSpan(i)), parser.LineNumber));
            cells[i] = new(text, IsQuoted: raw.TrimStart(' ').StartsWith('"'));
            isMalformed |= cells[i].IsQuoted && raw != $"\"{text.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
        }

        return new((int)parser.LineNumber, cells, isMalformed);
    }

    private sealed record CsvRecord(int Line, Cell[] Cells, bool IsMalformed)
    {
        public bool IsBlank => Cells.Length <= MaxCells && Array.TrueForAll(Cells, static cell => string.IsNullOrWhiteSpace(cell.Text));
    }

    private readonly record struct Cell(string Text, bool IsQuoted);
}
