using System.Globalization;
using System.Text;
using System.Text.Json;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>
/// A JSON object that can compute a merge patch (RFC 7396) relative to a previous version of the object. Null values are omitted.
/// </summary>
internal sealed class JsonTree
{
    private readonly OrderedDictionary<string, object> _members = new(StringComparer.Ordinal); // each value is a JsonTree or raw JSON

    /// <summary>Encodes a string. The conversion to UTF-8 replaces unpaired surrogates, which the JSON encoder would reject.</summary>
    public static string Text(string text) => $"\"{JsonEncodedText.Encode(Encoding.UTF8.GetBytes(text))}\"";

    public static string Number(double? number) => number is { } known && double.IsFinite(known) ? known.ToString("R", CultureInfo.InvariantCulture) : "null";

    public static string List(IEnumerable<string> items) => $"[{string.Join(',', items)}]";

    public static JsonTree Of<T>(IEnumerable<T> items, Func<T, string> keyOf, Func<T, JsonTree> treeOf)
    {
        var tree = new JsonTree();
        foreach (var item in items)
            tree.Add(keyOf(item), treeOf(item));
        return tree;
    }

    public JsonTree Add(string name, string? text) => text is null or "" ? this : AddJson(name, Text(text));

    public JsonTree Add(string name, double? number) => number is null ? this : AddJson(name, Number(number));

    public JsonTree Add(string name, DateTimeOffset? time) => Add(name, time?.ToUnixTimeMilliseconds());

    public JsonTree Add(string name, bool flag) => flag ? AddJson(name, "true") : this;

    public JsonTree AddList(string name, IEnumerable<string> texts) => AddJson(name, List(texts.Select(Text)));

    public JsonTree AddList(string name, IEnumerable<JsonTree> trees) => AddJson(name, List(trees.Select(static tree => tree.ToString())));

    public JsonTree Add(string name, JsonTree tree)
    {
        _members[name] = tree;
        return this;
    }

    public JsonTree AddJson(string name, string json)
    {
        _members[name] = json;
        return this;
    }

    /// <summary>Returns the patch that transforms <paramref name="before"/> into this object.</summary>
    public string PatchFrom(JsonTree before)
    {
        var patch = new StringBuilder();
        Write(patch, before);
        return patch.ToString();
    }

    public override string ToString() => PatchFrom(new JsonTree());

    private void Write(StringBuilder patch, JsonTree? before)
    {
        var start = patch.Append('{').Length;
        foreach (var (name, value) in _members)
        {
            var (old, at) = (before?._members.GetValueOrDefault(name), patch.Length);
            if (value.Equals(old))
                continue;
            Begin(name);
            if (value is not JsonTree tree)
            {
                patch.Append((string)value);
                continue;
            }

            var inside = patch.Length;
            tree.Write(patch, old as JsonTree);
            if (old is JsonTree && patch.Length == inside + "{}".Length)
                patch.Length = at;
        }

        foreach (var name in before?._members.Keys.Where(name => !_members.ContainsKey(name)) ?? [])
            Begin(name).Append("null");
        patch.Append('}');

        StringBuilder Begin(string name) => patch.Append(patch.Length > start ? "," : "").Append(Text(name)).Append(':');
    }
}
