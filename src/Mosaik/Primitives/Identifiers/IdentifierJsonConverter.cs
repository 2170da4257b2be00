using System.Text.Json;
using System.Text.Json.Serialization;

namespace Mosaik.Primitives;

/// <summary>Serializes an identifier in JSON as 64 hexadecimal characters. Any other string is rejected, not hashed.</summary>
/// <typeparam name="T">The identifier type.</typeparam>
internal sealed class IdentifierJsonConverter<T> : JsonConverter<T>
    where T : struct, IIdentifier<T>
{
    public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        Span<byte> raw = stackalloc byte[UniqueId.Length];
        if (reader.TokenType is JsonTokenType.String or JsonTokenType.PropertyName
            && IdText.TryParseHex(reader.GetString(), raw)
            && T.TryFromRaw(raw, out var id))
        {
            return id;
        }
        throw new JsonException($"A {typeof(T).Name} must be a string of 64 hexadecimal characters.");
    }

    public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options)
    {
        Span<byte> raw = stackalloc byte[UniqueId.Length];
        value.CopyTo(raw);
        Span<byte> text = stackalloc byte[UniqueId.Length * 2];
        Convert.TryToHexStringLower(raw, text, out _);
        writer.WriteStringValue(text);
    }

    public override T ReadAsPropertyName(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        Read(ref reader, typeToConvert, options);

    public override void WriteAsPropertyName(Utf8JsonWriter writer, T value, JsonSerializerOptions options)
    {
        Span<byte> raw = stackalloc byte[UniqueId.Length];
        value.CopyTo(raw);
        writer.WritePropertyName(Convert.ToHexStringLower(raw));
    }
}
