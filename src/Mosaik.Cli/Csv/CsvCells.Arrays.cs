using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Mosaik.Cli.Csv;

// PostgreSQL's arrays, such as {1,NULL} and {{"a b",c}}.
internal sealed partial class CsvCells
{
    [GeneratedRegex("""\G *("(?<quoted>(?>[^"\\]+|\\.)*)" *|(?<plain>[^{},"\\]+))""", RegexOptions.ExplicitCapture | RegexOptions.Singleline, TimeoutMs)]
    private static partial Regex ElementPattern { get; }

    [GeneratedRegex(@"\\(?<character>.)", RegexOptions.ExplicitCapture | RegexOptions.Singleline, TimeoutMs)]
    private static partial Regex EscapePattern { get; }

    private JsonArray ReadArray(CsvColumn outerElement, string text)
    {
        var position = 0;
        var result = ReadElements(outerElement);
        return text.AsSpan(position).IsWhiteSpace() ? result : throw CreateError();

        // The position is at the opening brace.
        JsonArray ReadElements(CsvColumn element)
        {
            JsonArray array = [];
            position += text.AsSpan(position) is ['{', '}', ..] ? 1 : 0;
            while (text.AsSpan(position) is [',', ..] || (array.Count == 0 && text.AsSpan(position) is ['{', ..]))
            {
                position++;
                array.Add(element.Element is { } inner && text.AsSpan(position) is ['{', ..] ? ReadElements(inner) : ReadElement(element));
            }

            return text.AsSpan(position++) is ['}', ..] ? array : throw CreateError();
        }

        JsonNode? ReadElement(CsvColumn element)
        {
            var match = ElementPattern.Match(text, position);
            position += match.Success ? match.Length : throw CreateError();
            if (match.Groups["quoted"] is { Success: true } quoted)
                return ReadValue(element, EscapePattern.Replace(quoted.Value, "${character}"), isExact: true);
            var plain = match.Groups["plain"].Value.TrimEnd(' ');
            return plain.Equals("NULL", StringComparison.OrdinalIgnoreCase) ? null : ReadValue(element, plain, isExact: true);
        }

        static FormatException CreateError() => new("""is not a list such as ["a", "b"] or {a,b}""");
    }

    private string FormatArray(CsvColumn column, JsonElement json)
    {
        if (json.ValueKind == JsonValueKind.Array && column.Element is { } element)
            return $"{{{string.Join(',', json.EnumerateArray().Select(item => item.ValueKind == JsonValueKind.Null ? "NULL" : FormatArray(element, item)))}}}";
        var cell = WriteValue(column, json, isVerbatim: true, decimalSeparator: '.');
        return cell.IsText ? $"\"{cell.Text.Replace(@"\", @"\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal)}\"" : cell.Text;
    }
}
