using System.Text;
using System.Text.Json;
using Mosaik.Cli.Values;
using Mosaik.Codecs.Json;

namespace Mosaik.Cli.Collections;

/// <summary>An application-defined type. Its values are printed and parsed as JSON, or as Base64 if they cannot be converted to JSON.</summary>
/// <param name="wireName">The type name that is used to derive the collection's id.</param>
internal sealed class RawType(string wireName) : TextType<RawBytes>(wireName, wireName)
{
    /// <summary>The name suffix of a JSON field that contains the raw bytes of a key or value.</summary>
    public const string Base64Suffix = "Base64";

    private const string Base64Prefix = "base64:";

    /// <summary>
    /// Converts between serialized bytes and JSON. Set after the collection is opened, because the type's schema is not known earlier.
    /// </summary>
    public JsonTranscoder Transcoder { get; set; } = JsonTranscoder.Opaque;

    /// <summary>Whether an import stores a JSON value that the schema rejects.</summary>
    public bool KeepsUnfitJson { get; set; }

    public static bool IsBase64(string text) => text.StartsWith(Base64Prefix, StringComparison.Ordinal);

    public override RawBytes Parse(string text)
    {
        try
        {
            if (!Transcoder.IsJsonString && IsBase64(text))
                return FromBase64(text[Base64Prefix.Length..]);
            var isPlainText = Transcoder.IsJsonString || Transcoder == JsonTranscoder.Opaque; // Opaque stands for an unknown type
            using var json = JsonText.Parse(isPlainText ? JsonText.Quote(text) : text);
            return new RawBytes(Transcoder.FromJson(json.RootElement));
        }
        catch (FormatException error)
        {
            // The name may denote only a serialization format, such as JSON, instead of a type.
            throw new ToolException($"'{text}' is not a valid {(JsonTranscoder.IsFormatName(Name) ? "value" : Name)}: {error.Message}");
        }
    }

    public override TextField ToField(string field, RawBytes value)
    {
        if (Transcoder.ToJson(value.Bytes) is not { } json)
        {
            var bytes = Convert.ToBase64String(value.Bytes.Span);
            return new TextField(field + Base64Suffix, Base64Prefix + bytes, $"\"{bytes}\"") { IsStructured = true };
        }

        using var text = Transcoder.IsJsonString ? JsonText.Parse(json) : null;
        return new TextField(field, text is null ? json : JsonText.Unquote(text.RootElement), json) { IsStructured = true };
    }

    public override RawBytes Read(JsonElement item, string field)
    {
        if (!item.TryGetProperty(field + Base64Suffix, out var bytes))
            return base.Read(item, field);
        if (item.TryGetProperty(field, out _))
            throw new FormatException($"the item has both '{field}' and '{field}{Base64Suffix}'");
        return FromBase64(JsonText.GetString(bytes));
    }

    protected override RawBytes FromJson(JsonElement json)
    {
        try
        {
            return new(Transcoder.FromJson(json));
        }
        catch (FormatException error) when (Transcoder.Root is not null && JsonTranscoder.IsFormatName(Name) && json.ValueKind != JsonValueKind.Null)
        {
            return KeepsUnfitJson
                ? new(Encoding.UTF8.GetBytes(json.GetRawText()))
                : throw new FormatException($"{error.Message}; if an export wrote this value, pass --unchecked to store it as it is", error);
        }
    }

    private static RawBytes FromBase64(string text) =>
        System.Buffers.Text.Base64.IsValid(text) ? new(Convert.FromBase64String(text)) : throw new FormatException("the bytes are not valid Base64");
}
