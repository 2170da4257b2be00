using System.Text.Json;
using Mosaik.Codecs.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>Parses a key or a key prefix that an operator has typed (docs/operations/cli.md#finding-rows).</summary>
/// <remarks>
/// The text is the value of the first member, a JSON array or object with the leading members, or a whole key in Base64. If the first member
/// is a string, text that looks like JSON is ambiguous. It is read literally if a row has that key.
/// </remarks>
/// <param name="layout">The schema that contains the key type.</param>
/// <param name="keyType">The index of the key type in the schema.</param>
internal sealed class KeyTextParser(Layout layout, int keyType)
{
    private const string Base64Prefix = "base64:";

    public bool HasMembers => layout.Nodes[keyType].Kind == NodeKind.Record;

    /// <summary>Returns the bytes with which the sort keys of the selected rows start.</summary>
    /// <exception cref="FormatException">The text is neither a key nor a prefix.</exception>
    public byte[] ParsePrefix(string text, Func<byte[], bool> hasRows) => Parse(text, hasRows, (bytes, fields) =>
    {
        var prefixLayout = new Layout(layout.Nodes.Add(new LayoutNode(NodeKind.Record, "", [.. fields])));
        var sortKey = new TableKeyEncoder(prefixLayout, layout.Nodes.Length).EncodeBound(bytes).SortKey;
        var isSingleString = GetFields() is [var field] && layout.Nodes[field.Type] is { Kind: NodeKind.Sequence } or { Kind: NodeKind.Scalar, Name: "string" };
        return isSingleString && fields.Length > 0 ? sortKey[..^2] : sortKey; // without its terminator, a string matches longer strings
    });

    /// <summary>Returns a whole key in the postcard format, for a collection whose keys have no order.</summary>
    /// <exception cref="FormatException">The text is not a key.</exception>
    public byte[] ParseKey(string text, Func<byte[], bool> exists) => Parse(text, exists, (bytes, fields) =>
        fields.Length == GetFields().Length ? bytes : throw new FormatException("only a table can be searched by a part of its key"));

    /// <summary>Returns a whole key in the postcard format, from a JSON array of its members.</summary>
    /// <exception cref="FormatException">The text is not such an array.</exception>
    public byte[] ParseMembers(string text) => Parse(text, exists: null, (bytes, fields) =>
        fields.Length == GetFields().Length ? bytes : throw new FormatException($"the member {GetFields()[fields.Length].Name} is missing"));

    // Without "exists", the text is never read literally.
    private byte[] Parse(string text, Func<byte[], bool>? exists, Func<byte[], LayoutMember[], byte[]> convert)
    {
        var fields = GetFields();
        var reason = "";
        var literal = exists is null ? null : TryRead(() => ReadJson(JsonText.Quote(text)));
        if (literal is not null && exists?.Invoke(literal) == true)
            return literal;
        var structured = text.Trim() switch
        {
            ['{' or '[' or '"', ..] or "null" => TryRead(() => ReadJson(text)),
            var key when key.StartsWith(Base64Prefix, StringComparison.Ordinal) => TryRead(() => convert(Convert.FromBase64String(key[Base64Prefix.Length..]), fields)),
            var trimmed => literal ?? TryRead(() => ReadJson(JsonText.Quote(trimmed))),
        };

        // A mistake in the members must not look like an empty result.
        var isMemberList = fields.Length > 1 && text.TrimStart() is ['{' or '[', .. var rest] && rest.TrimStart().StartsWith('"');
        var advice = fields.Length > 1 && exists is not null
            ? $"; give the first member's value, or the leading members as JSON in the order [{string.Join(", ", fields.Select(static field => field.Name))}]"
            : "";
        return structured ?? (isMemberList ? null : literal) ?? throw new FormatException(reason.TrimEnd('.') + advice);

        byte[] ReadJson(string json)
        {
            using var document = JsonText.Parse(json);
            var values = Flatten(document.RootElement, keyType).ToList();
            var leadingValues = values.TakeWhile(static value => value is not null).OfType<JsonElement>().ToList();
            if (values.Skip(leadingValues.Count).Any(static value => value is not null))
                throw new FormatException($"the member {fields[leadingValues.Count].Name} is missing");
            return convert([.. leadingValues.SelectMany((value, i) => Encode(value, fields[i].Type))], fields[..leadingValues.Count]);
        }

        byte[]? TryRead(Func<byte[]> read)
        {
            try
            {
                return read();
            }
            catch (Exception error) when (error is FormatException or ArgumentException or InvalidOperationException)
            {
                reason = error is FormatException ? error.Message : "the text is not a value of the key's type";
                return null;
            }
        }
    }

    private LayoutMember[] GetFields() => GetFields(new LayoutMember("key", keyType));

    private LayoutMember[] GetFields(LayoutMember member) =>
        layout.Nodes[member.Type] is { Kind: NodeKind.Record } record ? [.. record.Members.SelectMany(GetFields)] : [member];

    /// <summary>Returns the value of each field of a type, or null for a field that the JSON omits.</summary>
    private IEnumerable<JsonElement?> Flatten(JsonElement? json, int type)
    {
        if (layout.Nodes[type] is not { Kind: NodeKind.Record } record)
            return [json];
        var values = new JsonElement?[record.Members.Length];
        if (json is { ValueKind: JsonValueKind.Object } properties)
        {
            foreach (var property in properties.EnumerateObject())
                values[record.Members.IndexOf(LayoutEncoder.GetMember(record, property.Name))] = property.Value;
        }
        else if (json is { } given)
        {
            JsonElement?[] leadingValues = given.ValueKind == JsonValueKind.Array ? [.. given.EnumerateArray()] : [given];
            if (!leadingValues.AsSpan().TryCopyTo(values))
                throw new FormatException("the text has more members than the key");
        }

        return record.Members.SelectMany((member, i) => Flatten(values[i], member.Type));
    }

    // Ids have no JSON form in a layout, but logs print them in hexadecimal.
    private byte[] Encode(JsonElement json, int type) => LayoutDecoder.IsScalar(layout.Nodes[type], "id")
        ? CanonicalCodec<UniqueId>.Instance.Encode(UniqueId.FromRaw(Convert.FromHexString(JsonText.GetString(json))))
        : new LayoutEncoder(layout, allowsRemovedMembers: true).Encode(json, type);
}
