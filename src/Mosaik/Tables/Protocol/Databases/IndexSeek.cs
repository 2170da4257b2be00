using System.Globalization;
using System.Text;
using Mosaik.Codecs.Json;
using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>Queries an index with text that an operator has typed, without the application's types (docs/operations/cli.md#finding-rows).</summary>
internal static class IndexSeek
{
    public static string FormatId(IndexDefinition index) => index.Id.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Returns the complete index of a table that has a name or an id.</summary>
    /// <exception cref="FormatException">The table does not have exactly one such index, or the index is incomplete.</exception>
    public static IndexState FindIndex(DatabaseState database, ulong tableId, string name)
    {
        var indexes = database.Indexes.Where(index => index.Definition.TableId == tableId).ToList();
        return indexes.FindAll(index => index.Definition.Name == name || FormatId(index.Definition) == name) switch
        {
            [{ IsComplete: true } index] => index,
            [_] => throw new FormatException($"the index '{name}' is still being built"),
            [] when indexes is [] => throw new FormatException("the table has no index"),
            [] => throw new FormatException(
                $"the table has no index '{name}'; its indexes are {string.Join(", ", indexes.Select(static index => index.Definition.Name).Order(StringComparer.Ordinal))}"),
            var several => throw new FormatException(
                $"several indexes are named '{name}'; use one of their ids: {string.Join(", ", several.Select(static index => FormatId(index.Definition)))}"),
        };
    }

    /// <summary>Returns the position of the first entry with the given leading members, and the position after the last.</summary>
    /// <param name="index">The index.</param>
    /// <param name="text">The value of the first member, a JSON array of the leading members, or null for all entries.</param>
    /// <exception cref="FormatException">The text is not a value of those members.</exception>
    public static (int Start, int End) FindRange(IndexState index, string? text)
    {
        if (text is null)
            return (0, index.Entries.Count);
        var members = index.Definition.Members;

        // Text that looks like JSON is read literally if a row has that value.
        var literal = Locate([JsonText.Quote(text)]);
        if (literal is var (start, end) && start < end)
            return (start, end);
        var trimmed = text.Trim();
        var isList = members.Length > 1 && trimmed.StartsWith('[');
        return (isList ? Locate(ParseList(trimmed, members.Length)) : Locate([trimmed]) ?? literal ?? Locate([JsonText.Quote(trimmed)])) ?? throw new FormatException(
            $"expected {(members.Length > 1 ? "the first member's value, or the leading members as a JSON array" : "the member's value")}: {string.Join(", ", members.Select(Describe))}");

        (int, int)? Locate(string[] values)
        {
            var keys = values.Select((json, i) => Encode(members[i], json)).OfType<byte[]>().ToArray();
            byte[] prefix = [.. keys.SelectMany(static key => key)];
            return keys.Length < values.Length ? null : (index.Entries.FindPosition(prefix), index.Entries.FindPosition([.. prefix, byte.MaxValue]));
        }
    }

    private static string[] ParseList(string text, int maxCount)
    {
        using var json = JsonText.Parse(text);
        string[] values = [.. json.RootElement.EnumerateArray().Select(static value => value.GetRawText())];
        return values.Length <= maxCount ? values : throw new FormatException("the array has more members than the index");
    }

    private static byte[]? Encode(IndexMember member, string json)
    {
        var writer = new PostcardWriter(stackalloc byte[128]);
        var spelling = member.Type == IndexType.Timestamp ? json.Replace(' ', 'T') : json;
        var key = member.WriteKey(Encoding.UTF8.GetBytes(spelling), ref writer) == IndexKeyKind.Invalid ? null : writer.Written.ToArray();
        writer.Dispose();
        return key;
    }

    private static string Describe(IndexMember member) => $"{member.Name} is " + member.Type switch
    {
        IndexType.Enum => $"one of {string.Join('|', member.EnumNames.Select(static value => Encoding.UTF8.GetString(value.Name)))}",
        IndexType.Integer => "an integer",
        IndexType.Decimal => "a number such as 12.5",
        IndexType.Boolean => "true or false",
        IndexType.Guid => "a GUID",
        IndexType.Timestamp => "a date or time such as 2030-01-31T12:00:00Z",
        IndexType.Duration => "a duration such as 13:02:00",
        IndexType.Bytes => "Base64",
        _ => "a string",
    };
}
