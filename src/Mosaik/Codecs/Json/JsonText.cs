using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace Mosaik.Codecs.Json;

/// <summary>Writes and parses JSON that fits on one line.</summary>
internal static class JsonText
{
    /// <summary>
    /// The maximum JSON nesting depth. The binary format (Postcard) allows 64 levels, and each union or map can need two more in JSON.
    /// </summary>
    public const int MaxDepth = 256;

    private static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, MaxDepth = MaxDepth };

    public static string Write(Action<Utf8JsonWriter> write)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer, Options))
            write(writer);
        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    public static string Quote(string text) => Write(writer => writer.WriteStringValue(text));

    /// <summary>Escapes the characters in one line of JSON that a terminal would obey or hide, such as U+202E. The value stays the same.</summary>
    public static string EscapeForTerminal(string json)
    {
        if (!json.AsSpan().ContainsAnyExceptInRange(' ', '~'))
            return json;
        var result = new StringBuilder(json.Length);
        foreach (var character in json)
        {
            if (char.GetUnicodeCategory(character) is UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator)
                result.Append(CultureInfo.InvariantCulture, $"\\u{(int)character:X4}");
            else
                result.Append(character);
        }

        return result.ToString();
    }

    /// <summary>Parses one JSON value.</summary>
    /// <exception cref="FormatException">The text is not JSON.</exception>
    public static JsonDocument Parse(ReadOnlyMemory<byte> utf8)
    {
        if (!System.Text.Unicode.Utf8.IsValid(utf8.Span))
            throw new FormatException("the text is not valid UTF-8");
        try
        {
            return JsonDocument.Parse(utf8, new JsonDocumentOptions { MaxDepth = MaxDepth, AllowDuplicateProperties = false });
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            // Remove the end of the parser's message, which mentions parser options and line numbers that do not help the user.
            var reason = error.Message.Split([" LineNumber:", " which is not supported in this mode"], StringSplitOptions.None)[0];
            throw new FormatException($"the text is not valid JSON: {reason.TrimEnd('.')}", error);
        }
    }

    /// <inheritdoc cref="Parse(ReadOnlyMemory{byte})"/>
    public static JsonDocument Parse(string text) => Parse(Encoding.UTF8.GetBytes(text));

    /// <summary>The text of a JSON string.</summary>
    /// <exception cref="FormatException">The value is not a string, or escapes half of a surrogate pair.</exception>
    public static string GetString(JsonElement json)
    {
        try
        {
            return json.GetString() ?? throw new FormatException("expected a string, not null");
        }
        catch (InvalidOperationException error)
        {
            throw new FormatException("expected a string of valid Unicode", error);
        }
    }

    /// <summary>Returns the content of a JSON string, or the raw JSON text of any other value.</summary>
    public static string Unquote(JsonElement json) => json.ValueKind == JsonValueKind.String ? GetString(json) : json.GetRawText();
}
