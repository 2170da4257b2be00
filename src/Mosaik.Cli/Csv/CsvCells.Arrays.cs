using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Mosaik.Tables.Protocol;

namespace Mosaik.Cli.Csv;

// PostgreSQL's arrays, such as {1,NULL} and {{"a b",c}}.
internal sealed partial class CsvCells
{
    [GeneratedRegex("""\G *("(?<quoted>(?>[^"\\]+|\\.)*)" *|(?<plain>[^{},"\\]+))""", RegexOptions.ExplicitCapture | RegexOptions.Singleline, TimeoutMs)]
    private static partial Regex ElementPattern { get; }

    [GeneratedRegex(@"\\(?<character>.)", RegexOptions.ExplicitCapture | RegexOptions.Singleline, TimeoutMs)]
    private static partial Regex EscapePattern { get; }

    // The elements are collected as JSON text, because a node for each would need a hundred times the memory of the cell.
    private JsonNode? ReadArray(CsvColumn outerElement, string text)
    {
        var (position, count, json) = (0, 0, new StringBuilder());
        ReadElements(outerElement);
        return text.AsSpan(position).IsWhiteSpace() ? ParseJson(json.ToString()) : throw CreateError();

        // The position is at the opening brace.
        void ReadElements(CsvColumn element)
        {
            json.Append('[');
            position += text.AsSpan(position) is ['{', '}', ..] ? 1 : 0;
            for (var isFirst = true; text.AsSpan(position) is [',', ..] || (isFirst && text.AsSpan(position) is ['{', ..]); isFirst = false)
            {
                if (++count > TableLimits.MaxValueBytes)
                    throw new FormatException($"has more than {TableLimits.MaxValueBytes} elements, but the value of a row can have at most 2 MiB");
                position++;
                json.Append(isFirst ? "" : ",");
                if (element.Element is { } inner && text.AsSpan(position) is ['{', ..])
                    ReadElements(inner);
                else
                    json.Append(ReadElement(element)?.ToJsonString() ?? "null");
            }

            json.Append(text.AsSpan(position++) is ['}', ..] ? ']' : throw CreateError());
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
