using System.Text.Json;
using Mosaik.Codecs.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary>
/// Finds the members that a normalized JSON value lacks, although its constructor has no default for them. The serializer accepts such a value,
/// and the application then reads null or zero. The same pass warns about an undeclared enum number, which the serializer also accepts.
/// </summary>
internal sealed class RequiredMembers(Layout schema, Action<string> warn)
{
    private bool _hasWarned, _hasWarnedOfEnum;

    /// <summary>Returns a member of an object, or an undefined value.</summary>
    public static JsonElement GetMember(JsonElement json, string name) => json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var member) ? member : default;

    /// <summary>Checks a value, and warns once about the members that are only suspicious.</summary>
    /// <param name="value">The value.</param>
    /// <param name="stored">The value that an operator replaces by hand, or no bytes.</param>
    /// <exception cref="FormatException">The value would erase a stored member that has no default.</exception>
    public void Check(ReadOnlyMemory<byte> value, ReadOnlyMemory<byte> stored = default)
    {
        using var json = TryParse(value);
        using var previous = stored.IsEmpty ? null : TryParse(stored);
        var missing = FindMissing(json?.RootElement ?? default, previous?.RootElement ?? default, schema.Roles[0].Type, "value").ToList();
        if (missing.FindAll(static member => member.IsRefused) is [_, ..] refused)
        {
            throw new FormatException(
                $"the row lacks {string.Join(", ", refused.Select(static member => member.Path))}, for which its type has no default; a write replaces the whole value, so give every member");
        }

        if (missing is [] || _hasWarned)
            return;
        _hasWarned = true;
        warn($"a write replaces the whole value, so the application reads the default of {string.Join(", ", missing.Select(static member => member.Path + member.Note))}");
    }

    // A value in Base64 is not checked, so it can be anything.
    private static JsonDocument? TryParse(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            return JsonText.Parse(bytes);
        }
        catch (FormatException)
        {
            return null;
        }
    }

    // The application can store such a number, and its export must stay importable.
    private void CheckEnum(LayoutNode node, long number, string path)
    {
        var isDeclared = node.Kind == NodeKind.Flags
            ? node.Members.Aggregate((ulong)number, static (rest, member) => rest & ~member.Tag) == 0
            : node.Members.Any(member => member.Tag == (ulong)number);
        if (isDeclared || _hasWarnedOfEnum)
            return;
        _hasWarnedOfEnum = true;
        warn($"{path} has the number {number}, which the enum {node.Name} does not declare; the application reads that number, so check that it is intended");
    }

    private IEnumerable<(string Path, bool IsRefused, string Note)> FindMissing(JsonElement json, JsonElement stored, int type, string path)
    {
        var node = schema.Nodes[type];
        node = node.Kind == NodeKind.Option ? schema.Nodes[node.Members[0].Type] : node;
        if (node.Kind == NodeKind.Union && GetMember(json, node.Name) is var discriminator)
        {
            var name = discriminator.ValueKind switch { JsonValueKind.Undefined => "", JsonValueKind.String => $"\"{discriminator}\"", _ => discriminator.GetRawText() };
            node = node.Members.FirstOrDefault(member => member.Name == name) is { } selected ? schema.Nodes[selected.Type] : node;
        }

        if (node.IsEnum && json.ValueKind == JsonValueKind.Number && json.TryGetInt64(out var number))
            CheckEnum(node, number, path);
        return (node.Kind, json.ValueKind) switch
        {
            (NodeKind.Sequence, JsonValueKind.Array) => json.EnumerateArray().SelectMany((element, i) => FindMissing(element, default, node.Members[0].Type, $"{path}[{i}]")),
            (NodeKind.Map, JsonValueKind.Object) => json.EnumerateObject().SelectMany(entry => FindMissing(entry.Value, default, node.Members[1].Type, $"{path}[{entry.Name}]")),
            (NodeKind.Record, JsonValueKind.Object) => node.Members.Where(static member => member.Tag != JsonLayout.ComputedTag).SelectMany(FindInMember),
            _ => [],
        };

        // An export of an older row lacks the members that were added later, and so does an older script. Only the loss of a stored value is refused.
        IEnumerable<(string, bool, string)> FindInMember(LayoutMember member)
        {
            var (value, previous, memberPath) = (GetMember(json, member.Name), GetMember(stored, member.Name), $"{path}.{member.Name}");
            if (value.ValueKind != JsonValueKind.Undefined)
                return FindMissing(value, previous, member.Type, memberPath);
            var isErased = previous.ValueKind is not (JsonValueKind.Undefined or JsonValueKind.Null or JsonValueKind.False) && previous.GetRawText() != "0";
            var isRefused = JsonLayout.IsExpected(member) && isErased;
            return isErased || JsonLayout.IsExpected(member) ? [(memberPath, isRefused, isErased ? $" (it was {previous.GetRawText()})" : "")] : [];
        }
    }
}
