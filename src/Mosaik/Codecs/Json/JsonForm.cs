using System.Text;
using System.Text.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Json;

/// <summary>Converts the encoded keys or values of a collection to JSON and back (docs/cli.md#records-and-json-values).</summary>
internal abstract class JsonForm
{
    /// <summary>The converter for an unknown type.</summary>
    public static JsonForm Opaque { get; } = new OpaqueForm();

    /// <summary>Whether every value is a JSON string, so that people need not type or see its quotation marks.</summary>
    public virtual bool IsText => false;

    /// <summary>Whether a type name stands for JSON or a custom format.</summary>
    public static bool IsFormat(string typeName) => typeName.StartsWith("format::", StringComparison.Ordinal);

    /// <summary>Returns the converter for a type.</summary>
    /// <param name="typeName">Its wire name.</param>
    /// <param name="role">Its role in the layout.</param>
    /// <param name="recorded">The layout of the collection; null if it has none.</param>
    public static JsonForm Of(string typeName, string role, Layout? recorded) =>
        typeName == DatumFormat.Json().WireName ? new StoredJsonForm(JsonLayout.SchemaOf(recorded))
        : IsFormat(typeName) ? Opaque
        : recorded?.FindRole(role) is { } described ? new PostcardLayoutForm(recorded, described.Type)
        : NamedLayout.Of(typeName) is { } layout ? new PostcardLayoutForm(layout, layout.Roles[0].Type)
        : Opaque;

    /// <summary>One line of JSON; null if <see cref="FromJson"/> could not restore the value from it.</summary>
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

    /// <summary>Encodes a value.</summary>
    /// <exception cref="FormatException">The JSON is not a value of the type.</exception>
    public abstract byte[] FromJson(JsonElement json);

    protected abstract string? Decode(ReadOnlyMemory<byte> bytes);

    private sealed class OpaqueForm : JsonForm
    {
        public override byte[] FromJson(JsonElement json) =>
            throw new FormatException("the type has a custom format or no recorded layout, so its bytes must be given in Base64");

        protected override string? Decode(ReadOnlyMemory<byte> bytes) => null;
    }

    private sealed class StoredJsonForm(Layout? schema) : JsonForm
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
                JsonDocument.Parse(bytes, new JsonDocumentOptions { MaxDepth = schema.Nodes[0].Size }).Dispose();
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

    private sealed class PostcardLayoutForm(Layout layout, int type) : JsonForm
    {
        public override bool IsText => layout.Nodes[type] is var node && (node.IsEnum || JsonScalar.Of(node) is { IsText: true });

        public override byte[] FromJson(JsonElement json) => new LayoutEncoder(layout).Encode(json, type);

        protected override string? Decode(ReadOnlyMemory<byte> bytes)
        {
            var text = JsonText.Write(writer => new LayoutDecoder(layout, writer).Decode(bytes.Span, type));
            using var json = JsonText.Parse(text);

            // The encoding is longer if it has the defaults of members that the writer's release lacked.
            return !text.Any(char.IsControl) && FromJson(json.RootElement).AsSpan().StartsWith(bytes.Span) ? text : null;
        }
    }
}
