using System.Text;
using System.Text.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Json;

/// <summary>Converts the encoded keys or values of a collection to JSON and back (docs/operations/cli.md#records-and-json-values).</summary>
internal abstract class JsonTranscoder
{
    /// <summary>The transcoder for an unknown type.</summary>
    public static JsonTranscoder Opaque { get; } = new OpaqueTranscoder();

    /// <summary>Whether every value is a JSON string. If so, the quotation marks can be omitted in user input and output.</summary>
    public virtual bool IsJsonString => false;

    /// <summary>Whether a wire name denotes a serialization format (JSON or custom) instead of a postcard type.</summary>
    public static bool IsFormatName(string typeName) => typeName.StartsWith("format::", StringComparison.Ordinal);

    /// <summary>Creates the transcoder for a type.</summary>
    /// <param name="typeName">The type's wire name.</param>
    /// <param name="role">The name under which the layout lists the type, such as "key" or "value".</param>
    /// <param name="recordedLayout">The layout (schema) that the collection has recorded, or null if it has none.</param>
    public static JsonTranscoder Create(string typeName, string role, Layout? recordedLayout) =>
        typeName == DatumFormat.Json().WireName ? new StoredJsonTranscoder(JsonLayout.ExtractSchema(recordedLayout))
        : IsFormatName(typeName) ? Opaque
        : recordedLayout?.FindRole(role) is { } roleMember ? new PostcardTranscoder(recordedLayout, roleMember.Type)
        : WireNameLayouts.Parse(typeName) is { } layout ? new PostcardTranscoder(layout, layout.Roles[0].Type)
        : Opaque;

    /// <summary>
    /// Converts an encoded value to one line of JSON. Returns null if JSON cannot represent the value without loss.
    /// </summary>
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

    protected abstract string? Decode(ReadOnlyMemory<byte> bytes);

    private sealed class OpaqueTranscoder : JsonTranscoder
    {
        public override byte[] FromJson(JsonElement json) =>
            throw new FormatException("the type has a custom format or no recorded layout, so its bytes must be given in Base64");

        protected override string? Decode(ReadOnlyMemory<byte> bytes) => null;
    }

    private sealed class StoredJsonTranscoder(Layout? schema) : JsonTranscoder
    {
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
        public override bool IsJsonString => layout.Nodes[typeIndex] is var node && (node.IsEnum || JsonScalarConverter.Find(node) is { IsJsonString: true });

        public override byte[] FromJson(JsonElement json) => new LayoutEncoder(layout).Encode(json, typeIndex);

        protected override string? Decode(ReadOnlyMemory<byte> bytes)
        {
            var text = JsonText.Write(writer => new LayoutDecoder(layout, writer).Decode(bytes.Span, typeIndex));
            using var json = JsonText.Parse(text);

            // Verify the round trip. Only a prefix must match, because encoding appends defaults for fields that were added after the value
            // was written.
            return !text.Any(char.IsControl) && new LayoutEncoder(layout, allowsRemovedMembers: true).Encode(json.RootElement, typeIndex).AsSpan().StartsWith(bytes.Span) ? text : null;
        }
    }
}
