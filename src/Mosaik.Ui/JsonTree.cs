using System.Globalization;
using System.Text;
using System.Text.Json;

namespace Mosaik.Ui;

/// <summary>A JSON object in a response of the dashboard. Null, false and empty strings are omitted.</summary>
internal sealed class JsonTree
{
    private readonly OrderedDictionary<string, string> _members = new(StringComparer.Ordinal); // the values are JSON

    /// <summary>Encodes a string. The conversion to UTF-8 replaces unpaired surrogates, which the JSON encoder would reject.</summary>
    public static string EncodeString(string text) => $"\"{JsonEncodedText.Encode(Encoding.UTF8.GetBytes(text))}\"";

    public JsonTree Add(string name, string? text) => text is null or "" ? this : AddJson(name, EncodeString(text));

    public JsonTree Add(string name, double? number) =>
        number is { } value && double.IsFinite(value) ? AddJson(name, value.ToString("R", CultureInfo.InvariantCulture)) : this;

    public JsonTree Add(string name, DateTimeOffset? time) => Add(name, time?.ToUnixTimeMilliseconds());

    public JsonTree Add(string name, bool flag) => flag ? AddJson(name, "true") : this;

    public JsonTree AddList(string name, IEnumerable<string> texts) => AddJson(name, EncodeArray(texts.Select(EncodeString)));

    public JsonTree AddList(string name, IEnumerable<JsonTree> trees) => AddJson(name, EncodeArray(trees.Select(static tree => tree.ToString())));

    public JsonTree Add(string name, JsonTree? tree) => tree is null ? this : AddJson(name, tree.ToString());

    public override string ToString() => $"{{{string.Join(',', _members.Select(static member => $"{EncodeString(member.Key)}:{member.Value}"))}}}";

    private static string EncodeArray(IEnumerable<string> items) => $"[{string.Join(',', items)}]";

    private JsonTree AddJson(string name, string json)
    {
        _members[name] = json;
        return this;
    }
}
