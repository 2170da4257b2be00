using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes JsonElement as a JSON string. <c>default(JsonElement)</c> is encoded as the empty string.</summary>
internal readonly struct JsonElementCodec : IValueCodec<JsonElement>
{
    public static void Write(ref PostcardWriter writer, JsonElement value) =>
        JsonText.Write(ref writer, value.ValueKind == JsonValueKind.Undefined ? [] : JsonMarshal.GetRawUtf8Value(value));

    public static bool TryRead(ref PostcardReader reader, out JsonElement value)
    {
        var start = reader.Position;
        value = default;
        if (!reader.TryReadUtf8(out var text))
            return false;
        try
        {
            if (!text.IsEmpty)
                value = JsonElement.Parse(text, JsonText.Options);
            return true;
        }
        catch (JsonException)
        {
            return reader.Fail(PostcardError.InvalidValue, start);
        }
    }
}

/// <summary>Encodes JsonNode, JsonObject or JsonArray as a string of JSON.</summary>
internal readonly struct JsonNodeCodec<T> : IValueCodec<T>
    where T : JsonNode
{
    public static int MinimumSize => 2;

    public static void Write(ref PostcardWriter writer, T value)
    {
        if (value is null)
            NullValue.Throw<T>();
        JsonText.Write(ref writer, Encoding.UTF8.GetBytes(value.ToJsonString()));
    }

    public static bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value)
    {
        var start = reader.Position;
        value = null;
        if (!reader.TryReadUtf8(out var text))
            return false;
        try
        {
            // Reject duplicate properties now. Otherwise the JsonObject would throw when the application first accesses it.
            value = JsonNode.Parse(text, documentOptions: JsonText.Options with { AllowDuplicateProperties = false }) as T;
            return value is not null || reader.Fail(PostcardError.InvalidValue, start);
        }
        catch (JsonException)
        {
            return reader.Fail(PostcardError.InvalidValue, start);
        }
    }
}

/// <summary>Helpers shared by the JSON codecs.</summary>
internal static class JsonText
{
    /// <summary>Allows comments and trailing commas, because an element's raw text may still contain them.</summary>
    public static JsonDocumentOptions Options =>
        new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip, MaxDepth = PostcardReader.MaxDepth };

    /// <summary>Writes JSON text, after checking that it does not exceed the reader's depth limit.</summary>
    public static void Write(ref PostcardWriter writer, scoped ReadOnlySpan<byte> json)
    {
        if (json.Count((byte)'{') + json.Count((byte)'[') > PostcardReader.MaxDepth)
        {
            var reader = new Utf8JsonReader(
                json, new JsonReaderOptions { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip, MaxDepth = int.MaxValue });
            while (reader.Read())
            {
                if (reader is { CurrentDepth: >= PostcardReader.MaxDepth, TokenType: JsonTokenType.StartArray or JsonTokenType.StartObject })
                    PostcardWriter.ThrowEncodeError("The JSON value is nested more than 64 levels deep.");
            }
        }

        writer.WriteUtf8(json);
    }
}
