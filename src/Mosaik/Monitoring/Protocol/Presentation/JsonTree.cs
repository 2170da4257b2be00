using System.Globalization;
using System.Text;
using System.Text.Json;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>
/// A JSON object that can compute a merge patch (RFC 7396) relative to a previous version of the object. Null, false and empty strings are
/// omitted.
/// </summary>
internal sealed class JsonTree
{
    private readonly OrderedDictionary<string, object> _members = new(StringComparer.Ordinal); // each value is a JsonTree or raw JSON

    /// <summary>Encodes a string. The conversion to UTF-8 replaces unpaired surrogates, which the JSON encoder would reject.</summary>
    public static string EncodeString(string text) => $"\"{JsonEncodedText.Encode(Encoding.UTF8.GetBytes(text))}\"";

    public static string EncodeNumber(double? number) =>
        number is { } value && double.IsFinite(value) ? value.ToString("R", CultureInfo.InvariantCulture) : "null";

    public static string EncodeArray(IEnumerable<string> items) => $"[{string.Join(',', items)}]";

    public static JsonTree FromItems<T>(IEnumerable<T> items, Func<T, string> getKey, Func<T, JsonTree> createTree)
    {
        var tree = new JsonTree();
        foreach (var item in items)
            tree.Add(getKey(item), createTree(item));
        return tree;
    }

    public JsonTree Add(string name, string? text) => text is null or "" ? this : AddJson(name, EncodeString(text));

    public JsonTree Add(string name, double? number) => number is null ? this : AddJson(name, EncodeNumber(number));

    public JsonTree Add(string name, DateTimeOffset? time) => Add(name, time?.ToUnixTimeMilliseconds());

    public JsonTree Add(string name, bool flag) => flag ? AddJson(name, "true") : this;

    public JsonTree AddList(string name, IEnumerable<string> texts) => AddJson(name, EncodeArray(texts.Select(EncodeString)));

    public JsonTree AddList(string name, IEnumerable<JsonTree> trees) => AddJson(name, EncodeArray(trees.Select(static tree => tree.ToString())));

    public JsonTree Add(string name, JsonTree? tree)
    {
        if (tree is not null)
            _members[name] = tree;
        return this;
    }

    public JsonTree AddJson(string name, string json)
    {
        _members[name] = json;
        return this;
    }

    /// <summary>Returns the patch that transforms <paramref name="previous"/> into this object.</summary>
    public string CreatePatch(JsonTree previous)
    {
        var patch = new StringBuilder();
        Write(patch, previous);
        return patch.ToString();
    }

    public override string ToString() => CreatePatch(new JsonTree());

    private void Write(StringBuilder patch, JsonTree? previous)
    {
        var start = patch.Append('{').Length;
        foreach (var (name, value) in _members)
        {
            var previousValue = previous?._members.GetValueOrDefault(name);
            var memberStart = patch.Length;
            if (value.Equals(previousValue))
                continue;
            WriteName(name);
            if (value is not JsonTree tree)
            {
                patch.Append((string)value);
                continue;
            }

            var valueStart = patch.Length;
            tree.Write(patch, previousValue as JsonTree);
            if (previousValue is JsonTree && patch.Length == valueStart + "{}".Length)
                patch.Length = memberStart; // the nested object is unchanged, so remove it from the patch again
        }

        foreach (var name in previous?._members.Keys.Where(name => !_members.ContainsKey(name)) ?? [])
            WriteName(name).Append("null"); // in a merge patch, null deletes a member
        patch.Append('}');

        StringBuilder WriteName(string name) => patch.Append(patch.Length > start ? "," : "").Append(EncodeString(name)).Append(':');
    }
}
