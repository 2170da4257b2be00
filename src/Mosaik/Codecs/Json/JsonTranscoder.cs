using System.Text;
using System.Text.Json;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Json;

/// <summary>Converts the encoded keys or values of a collection to JSON and back (docs/operations/cli.md#records-and-json-values).</summary>
/// <remarks>
/// Values are stored as JSON, in a custom format, or in postcard, a binary format without field names. Postcard can be read only with a schema,
/// the <see cref="Layout"/>. Its <c>Nodes</c> describe types, and its <c>Roles</c> name the root types, such as "key" and "value".
/// </remarks>
internal abstract class JsonTranscoder
{
    /// <summary>The transcoder for an unknown type.</summary>
    public static JsonTranscoder Opaque { get; } = new OpaqueTranscoder();

    /// <summary>Whether every value is a JSON string. If so, the quotation marks can be omitted in user input and output.</summary>
    public virtual bool IsJsonString => false;

    /// <summary>The schema and the index of the type in it, or null if the type is not described.</summary>
    public virtual (Layout Layout, int Type)? Root => null;

    /// <summary>Whether a type name denotes a serialization format (JSON or custom) instead of a postcard type.</summary>
    public static bool IsFormatName(string typeName) => typeName.StartsWith("format::", StringComparison.Ordinal);

    /// <summary>
    /// Creates the transcoder for a type, given the name that identifies it to other nodes (its wire name). If the collection has recorded no
    /// layout, the name itself may describe a built-in type, which yields a layout with a single role.
    /// </summary>
    public static JsonTranscoder Create(string typeName, string role, Layout? recordedLayout)
    {
        if (typeName == DatumFormat.Json().WireName)
            return new StoredJsonTranscoder(JsonLayout.ExtractSchema(recordedLayout));
        if (IsFormatName(typeName))
            return Opaque;
        if (recordedLayout?.FindRole(role) is { } roleMember)
            return new PostcardTranscoder(recordedLayout, roleMember.Type);
        return WireNameLayouts.Parse(typeName) is { } builtInLayout ? new PostcardTranscoder(builtInLayout, builtInLayout.Roles[0].Type) : Opaque;
    }

    /// <summary>Converts an encoded value to one line of JSON. Returns null if JSON cannot represent the value without loss.</summary>
    public string? ToJson(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            return Decode(bytes);
        }
        catch (Exception error) when (error is FormatException or InvalidOperationException)
        {
            return null; // the caller shows the bytes instead
        }
    }

    /// <exception cref="FormatException">The JSON is not a value of the type.</exception>
    public abstract byte[] FromJson(JsonElement json);

    /// <summary>Returns the name of a polymorphic value's derived type, or null if the value names none.</summary>
    public virtual string? ReadTypeName(ReadOnlySpan<byte> bytes) => null;

    protected abstract string? Decode(ReadOnlyMemory<byte> bytes);

    private sealed class OpaqueTranscoder : JsonTranscoder
    {
        public override byte[] FromJson(JsonElement json) =>
            throw new FormatException("the type has a custom format or no recorded layout, so its bytes must be given in Base64");

        protected override string? Decode(ReadOnlyMemory<byte> bytes) => null;
    }

    private sealed class StoredJsonTranscoder(Layout? schema) : JsonTranscoder
    {
        public override (Layout Layout, int Type)? Root => schema is null ? null : (schema, schema.Roles[0].Type);

        public override string? ReadTypeName(ReadOnlySpan<byte> bytes)
        {
            var discriminator = schema?.Nodes[schema.Roles[0].Type] is { Kind: NodeKind.Union } union ? union.Name : "$type";
            var reader = new Utf8JsonReader(bytes);
            try
            {
                // The serializer writes the discriminator as the first property.
                return !bytes.IsEmpty && reader.Read() && reader.Read() && reader.TokenType == JsonTokenType.PropertyName && reader.ValueTextEquals(discriminator)
                    ? JsonText.Unquote(JsonElement.ParseValue(ref reader))
                    : null;
            }
            catch (Exception error) when (error is JsonException or FormatException or InvalidOperationException)
            {
                return null; // the caller shows a malformed value as bytes
            }
        }

        public override byte[] FromJson(JsonElement json)
        {
            if (json.ValueKind == JsonValueKind.Null)
                throw new FormatException("a collection does not store null");
            if (schema is null)
                return Encoding.UTF8.GetBytes(json.GetRawText());
            try
            {
                var bytes = Encoding.UTF8.GetBytes(JsonText.Write(writer => new SchemaNormalizer(schema, writer).Write(json, schema.Roles[0].Type, "value")));
                JsonDocument.Parse(bytes, new JsonDocumentOptions { MaxDepth = schema.Nodes[0].Size }).Dispose(); // the root's Size is the depth limit
                return bytes;
            }
            catch (Exception error) when (error is JsonException or InvalidOperationException)
            {
                throw new FormatException("the value is nested too deeply, or has text that is not valid Unicode", error);
            }
        }

        protected override string? Decode(ReadOnlyMemory<byte> bytes)
        {
            using var json = JsonText.Parse(bytes);
            return json.RootElement.ValueKind == JsonValueKind.Null ? null : JsonText.Write(json.WriteTo);
        }
    }

    private sealed class PostcardTranscoder(Layout layout, int typeIndex) : JsonTranscoder
    {
        public override (Layout Layout, int Type)? Root => (layout, typeIndex);

        public override bool IsJsonString => layout.Nodes[typeIndex] is var node && (node.IsEnum || JsonScalarConverter.Find(node) is { IsJsonString: true });

        public override string? ReadTypeName(ReadOnlySpan<byte> bytes) =>
            layout.Nodes[typeIndex] is { Kind: NodeKind.Union } union && new PostcardReader(bytes).TryReadUInt32(out var tag)
                ? union.Members.FirstOrDefault(member => member.Tag == tag)?.Name
                : null;

        public override byte[] FromJson(JsonElement json) => new LayoutEncoder(layout).Encode(json, typeIndex);

        protected override string? Decode(ReadOnlyMemory<byte> bytes)
        {
            var text = JsonText.Write(writer => new LayoutDecoder(layout, writer).Decode(bytes.Span, typeIndex));
            using var json = JsonText.Parse(text);
            if (text.Any(char.IsControl))
                return null; // the result must be one printable line

            // Verify the round trip. Only a prefix must match, because encoding appends defaults for fields that were added after the value
            // was written.
            var reencoded = new LayoutEncoder(layout, allowsRemovedMembers: true).Encode(json.RootElement, typeIndex);
            return reencoded.AsSpan().StartsWith(bytes.Span) ? text : null;
        }
    }
}
