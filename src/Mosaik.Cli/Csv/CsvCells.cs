using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Mosaik.Codecs.Json;
using Mosaik.Diagnostics;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Cli.Csv;

/// <summary>
/// Converts between the cells of one CSV file and the JSON of a JSON Lines file. Each <see cref="CellKind"/> has one reader and one writer. A
/// spelling with two possible meanings is refused unless an option or the file decides. The import then validates the types.
/// </summary>
/// <param name="options">The dialect.</param>
/// <param name="delimiter">The separator of the file's cells.</param>
/// <param name="warn">Receives each kind of warning once per column.</param>
internal sealed partial class CsvCells(CsvOptions options, char delimiter, Action<string> warn)
{
    /// <summary>In a marked column, starts text that is spelled as a JSON string, because a spreadsheet would drop its CR or NUL characters, or find a formula in it.</summary>
    private const string JsonMarker = @"\J";

    private const int TimeoutMs = 10_000, MaxSpreadsheetLength = 32_767;
    private const RegexOptions AnyCase = RegexOptions.ExplicitCapture | RegexOptions.IgnoreCase | RegexOptions.CultureInvariant;

    // How spreadsheets in European languages save Booleans.
    private const string TrueWords = "true|wahr|vrai|verdadero|verdadeiro|vero|waar|prawda|pravda|sant|sann|sand|tosi|igaz|истина";
    private const string FalseWords = "false|falsch|faux|falso|onwaar|fałsz|nepravda|falskt|usann|falsk|epätosi|hamis|ложь";

    private const string Month = "((jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{0,6}|märz?|mrz|mai|okt|oktober|dez|dezember)[ ,./-]*";
    private const string Weekday = "(mon|tue|wed|thu|fri|sat|sun|(mon|tues|wednes|thurs|fri|satur|sun)day|mo|di|mi|do|fr|sa|so|(mon|diens|donners|frei|sams|sonn)tag|mittwoch)[ .,]+";

    private readonly HashSet<(string Column, string Problem)> _warnings = [];
    private readonly Dictionary<string, (bool HasText, bool HasJson, bool IsUndeclared)> _untypedColumns = new(StringComparer.Ordinal);

    [GeneratedRegex($@"^((?<true>t|y|yes|1|{TrueWords})|f|n|no|0|{FalseWords})\z", AnyCase, TimeoutMs)]
    private static partial Regex BooleanPattern { get; }

    // A spreadsheet evaluates or converts text that starts with anything but a letter, and also Booleans and dates such as MARCH1.
    // It also drops the quotation marks that distinguish the text NULL from null.
    [GeneratedRegex($@"^(\P{{L}}|\z|({TrueWords}|{FalseWords})\s*\z|(?-i:NULL)\z|({Month}|{Weekday}[^0-9]*)[0-9][^@]*\z)", AnyCase, TimeoutMs)]
    private static partial Regex ConvertedTextPattern { get; }

    // A spreadsheet that splits at semicolons does not see the quotation mark that starts the cell.
    [GeneratedRegex("[;\\n]\"*[=+@-]", RegexOptions.None, TimeoutMs)]
    private static partial Regex InnerFormulaPattern { get; }

    // PostgreSQL writes placed_at, and a person writes "Placed at", for the member PlacedAt.
    public static bool AreSimilar(string left, string right) =>
        left.Where(IsSignificant).Select(char.ToUpperInvariant).SequenceEqual(right.Where(IsSignificant).Select(char.ToUpperInvariant));

    /// <summary>Returns the form that all similar names share.</summary>
    public static string Simplify(string name) => string.Concat(name.Where(IsSignificant).Select(char.ToUpperInvariant));

    public static WrittenCell WriteHeader(string name, bool hasMarkers) =>
        new(name, IsText: !name.All(static c => char.IsLetterOrDigit(c) || c is '.' or '_'), hasMarkers || ConvertedTextPattern.IsMatch(name));

    /// <summary>Reads a cell that is not null. <paramref name="hasMarkers"/> says that the header has the <see cref="CsvTable.TextMarker"/>.</summary>
    /// <exception cref="FormatException">The cell is invalid or ambiguous.</exception>
    public JsonNode? Read(CsvColumn column, string cell, bool isQuoted, bool hasMarkers)
    {
        if (hasMarkers && cell.StartsWith(JsonMarker + '"', StringComparison.Ordinal) && IsJson(cell[JsonMarker.Length..]))
            return ReadValue(column, JsonText.GetString(JsonElement.Parse(cell[JsonMarker.Length..])), isExact: true, isQuoted);
        var isMarked = hasMarkers && cell.StartsWith(CsvTable.TextMarker);
        return ReadValue(column, isMarked ? cell[1..] : cell, isExact: isMarked, isQuoted);
    }

    /// <summary>Spells a value for PostgreSQL if the export is verbatim, and otherwise for a spreadsheet.</summary>
    public WrittenCell Write(CsvColumn column, JsonElement json)
    {
        var cell = WriteValue(column, json, options.IsVerbatim, options.DecimalSeparator ?? '.');
        if (options.IsVerbatim)
            return cell;
        if (cell.Text.Length >= MaxSpreadsheetLength)
            Warn(column, "has a cell of more than 32,766 characters, which a spreadsheet may truncate; do not import the file after saving it there");
        if (!cell.Text.AsSpan().ContainsAny('\r', '\0') && (delimiter == ';' || !InnerFormulaPattern.IsMatch(cell.Text)))
            return cell;
        return new(JsonMarker + JsonText.Quote(cell.Text).Replace(";", @"\u003B", StringComparison.Ordinal), IsText: true, NeedsMarker: true) { HasMarker = true };
    }

    public void Warn(CsvColumn column, string problem)
    {
        if (_warnings.Add((column.Name, problem)))
            warn($"the column {column.Name} {problem}");
    }

    private static bool IsSignificant(char character) => character is not ('_' or '-' or ' ');

    private static bool IsJson(string text)
    {
        try
        {
            JsonText.Parse(text).Dispose();
            return true;
        }
        catch (FormatException)
        {
            return false; // the caller treats the cell as text
        }
    }

    private static JsonNode? ParseJson(string text) => JsonNode.Parse(text, documentOptions: new JsonDocumentOptions { MaxDepth = JsonText.MaxDepth });

    private static bool ReadBoolean(string text) =>
        BooleanPattern.Match(text) is { Success: true } match ? match.Groups["true"].Success : throw new FormatException("is not true or false; replace such words with 1 and 0");

    private static JsonNode ReadEnum(LayoutNode type, string text)
    {
        if (long.TryParse(text, CultureInfo.InvariantCulture, out var number))
            return number;
        var labels = type.Kind == NodeKind.Flags ? text.Split(',', StringSplitOptions.TrimEntries) : [text];
        return string.Join(", ", labels.Select(label => type.Members.Where(member => AreSimilar(member.Name, label)).ToList() is [var only] ? only.Name : label));
    }

    private static string ReadBytes(string text) => text.StartsWith(@"\x", StringComparison.Ordinal) ? Convert.ToBase64String(Convert.FromHexString(text.AsSpan(2))) : text.Trim();

    // PostgreSQL would store the characters of Base64.
    private static WrittenCell WriteBytes(JsonElement json, bool isVerbatim) =>
        WriteText(isVerbatim && json.TryGetBytesFromBase64(out var bytes) && bytes is not [] ? @"\x" + Convert.ToHexStringLower(bytes) : JsonText.GetString(json));

    // .NET accepts a sign at the start of a GUID.
    private static WrittenCell WriteText(string text) => new(
        text, IsText: true, NeedsMarker: text is not ['{' or '[', ..] && !(Guid.TryParseExact(text, "D", out _) && char.IsAsciiHexDigit(text[0])) && ConvertedTextPattern.IsMatch(text));

    /// <summary>Reads a cell whose type the schema does not describe. Its column has either text or JSON, unless the quotation marks declare each cell's kind.</summary>
    private JsonNode? ReadUntyped(CsvColumn column, string text, bool isQuoted)
    {
        // An export spells text as a JSON string if the text itself is JSON.
        var isJson = IsJson(text);
        var json = isJson ? ParseJson(text) : text;
        if (Array.Exists(options.TextMembers, member => AreSimilar(member, column.Name)))
            return isJson && json?.GetValueKind() == JsonValueKind.String && IsJson(json.GetValue<string>()) ? json : text;
        var (kind, seen) = (json?.GetValueKind(), _untypedColumns.GetValueOrDefault(column.Name));
        seen.HasText |= !isJson;
        seen.HasJson |= kind is not (null or JsonValueKind.String);
        seen.IsUndeclared |= isQuoted ? kind is JsonValueKind.Number or JsonValueKind.True or JsonValueKind.False : !isJson;
        _untypedColumns[column.Name] = seen;
        return seen is (true, true, true)
            ? throw new FormatException(
                $"is ambiguous, because the column has both text and numbers or other JSON; pass {CommandAdvice.FormatOption("--text", column.Name)} to read all cells as text, or quote exactly the text")
            : json;
    }

    /// <summary><paramref name="isExact"/> says that a program has written the text, and that no spreadsheet has formatted it.</summary>
    private JsonNode? ReadValue(CsvColumn column, string text, bool isExact, bool isQuoted = false) => column.Kind switch
    {
        CellKind.Text => text,
        CellKind.Any => ReadUntyped(column, text, isQuoted),
        CellKind.Json when column.Element is { } element && text is ['{', ..] => ReadArray(element, text),
        CellKind.Json => IsJson(text) ? ParseJson(text) : throw new FormatException("is not JSON; in PostgreSQL, select the column with to_json"),
        CellKind.Integer or CellKind.Decimal or CellKind.Float => ReadNumber(text.Trim().Replace('\u2212', '-'), column.Kind == CellKind.Integer, isExact),
        CellKind.Boolean => ReadBoolean(text.Trim()),
        CellKind.Enum when column.Type is { } type => ReadEnum(type, text.Trim()),
        CellKind.Bytes => ReadBytes(text),
        CellKind.Date or CellKind.Time or CellKind.Instant => ReadTime(column, text.Trim()),
        CellKind.TimeOfDay => ReadTimeOfDay(text.Trim()),
        CellKind.Duration => ReadDuration(text.Trim()),
        _ => text.Trim(),
    };

    // The JSON's own kind comes first, because another release may have stored a member with another type.
    private WrittenCell WriteValue(CsvColumn column, JsonElement json, bool isVerbatim, char decimalSeparator) => (json.ValueKind, column.Kind) switch
    {
        (JsonValueKind.Null, _) => new("", IsText: false, NeedsMarker: false),
        (JsonValueKind.True or JsonValueKind.False, _) => new(json.GetRawText(), IsText: false, NeedsMarker: column is { Kind: CellKind.Any, IsIgnored: false }),
        (JsonValueKind.Number, _) or (JsonValueKind.String, CellKind.Integer or CellKind.Decimal or CellKind.Float) =>
            WriteNumber(column, JsonText.Unquote(json), isVerbatim, decimalSeparator),
        (JsonValueKind.Array, _) when options.WritesArrays && column.HasScalarElements => WriteText(FormatArray(column, json)),
        (not JsonValueKind.String, _) or (_, CellKind.Json) => WriteText(json.GetRawText()),
        (_, CellKind.Any) when IsJson(JsonText.GetString(json)) => WriteText(json.GetRawText()),
        (_, CellKind.Bytes) => WriteBytes(json, isVerbatim),
        (_, CellKind.Date or CellKind.Time or CellKind.Instant or CellKind.TimeOfDay or CellKind.Duration) => WriteTime(column, JsonText.GetString(json), isVerbatim),
        _ => WriteText(JsonText.GetString(json)),
    };
}

/// <summary>A cell of an export.</summary>
/// <param name="Text">The content.</param>
/// <param name="IsText">Whether the cell is always quoted.</param>
/// <param name="NeedsMarker">Whether a spreadsheet would change the cell, unless the cell and its header have a marker.</param>
internal readonly record struct WrittenCell(string Text, bool IsText, bool NeedsMarker)
{
    /// <summary>Whether <see cref="Text"/> already starts with a marker.</summary>
    public bool HasMarker { get; init; }
}
