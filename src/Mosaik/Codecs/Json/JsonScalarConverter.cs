using System.Collections.Frozen;
using System.Globalization;
using System.Net;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Codecs.Json;

/// <summary>
/// Converts a built-in scalar type, other than a varint, between postcard and JSON. The type's regular postcard converter validates every
/// value that comes from JSON.
/// </summary>
internal abstract class JsonScalarConverter(bool isJsonString)
{
    private static readonly FrozenDictionary<string, JsonScalarConverter> ConvertersByName = new Dictionary<string, JsonScalarConverter>(StringComparer.Ordinal)
    {
        ["bool"] = new ParsingConverter<bool>(bool.Parse, static value => value ? "true" : "false", isJsonString: false),
        ["byte"] = CreateNumberConverter<byte>(),
        ["sbyte"] = CreateNumberConverter<sbyte>(),
        ["float"] = CreateNumberConverter<float>(),
        ["double"] = CreateNumberConverter<double>(),
        ["decimal"] = CreateNumberConverter<decimal>(),
        ["BigInteger"] = CreateNumberConverter<BigInteger>(),
        ["string"] = new ParsingConverter<string>(static text => text, static text => text),
        ["Guid"] = new ParsingConverter<Guid>(Guid.Parse, static id => id.ToString()),
        ["TimeSpan"] = new ParsingConverter<TimeSpan>(static text => TimeSpan.Parse(text, CultureInfo.InvariantCulture), static time => time.ToString("c")),
        ["IPAddress"] = new ParsingConverter<IPAddress>(IPAddress.Parse, static address => address.ToString()),
        ["IPEndPoint"] = new ParsingConverter<IPEndPoint>(IPEndPoint.Parse, static address => address.ToString()),
        ["char"] = new ValidatedStringConverter<Rune>(),
        ["timestamp"] = new ValidatedStringConverter<DateTimeOffset>(ScalarText.NormalizeOffset),
        ["DateOnly"] = new ValidatedStringConverter<DateOnly>(),
        ["TimeOnly"] = new ValidatedStringConverter<TimeOnly>(),
        ["Uri"] = new ValidatedStringConverter<Uri>(),
        ["Version"] = new ValidatedStringConverter<Version>(),
        ["JSON"] = new EmbeddedJsonConverter<JsonElement>(),
    }.ToFrozenDictionary(StringComparer.Ordinal);

    public bool IsJsonString => isJsonString;

    /// <summary>
    /// Returns the converter for a type in a layout (schema), or null if the type is not a known scalar. For a scalar, the node's
    /// <c>Size</c> selects a variant of the type.
    /// </summary>
    public static JsonScalarConverter? Find(LayoutNode node) => node.Kind != NodeKind.Scalar ? null : (node.Name, node.Size) switch
    {
        ("char", BuiltInLayouts.Utf16Char) => new ValidatedStringConverter<char>(),
        ("JSON", BuiltInLayouts.NonNullJson) => new EmbeddedJsonConverter<JsonNode>(),
        ("JSON", BuiltInLayouts.ObjectJson) => new EmbeddedJsonConverter<JsonObject>(),
        ("JSON", BuiltInLayouts.ArrayJson) => new EmbeddedJsonConverter<JsonArray>(),
        _ => ConvertersByName.GetValueOrDefault(node.Name),
    };

    /// <summary>Reads a postcard value and writes it as JSON. Returns false if the bytes are invalid.</summary>
    public abstract bool TryDecode(ref PostcardReader reader, Utf8JsonWriter json);

    /// <summary>Encodes a value.</summary>
    /// <exception cref="FormatException">The JSON is not a value of the type.</exception>
    /// <exception cref="OverflowException">A number is out of range.</exception>
    public abstract void Encode(JsonElement json, ref PostcardWriter writer);

    private static ParsingConverter<T> CreateNumberConverter<T>()
        where T : struct, INumber<T> => new(
        static text => ScalarText.TryParseNumber(text, out T number) ? number : throw new FormatException(),
        static value => value.ToString(null, CultureInfo.InvariantCulture),
        isJsonString: false);

    private sealed class ParsingConverter<T>(Func<string, T> parse, Func<T, string> format, bool isJsonString = true) : JsonScalarConverter(isJsonString)
    {
        private readonly PostcardConverter<T> _converter = PostcardSerializer.Default.GetConverter<T>();

        public override bool TryDecode(ref PostcardReader reader, Utf8JsonWriter json)
        {
            if (!_converter.TryRead(ref reader, out var value))
                return false;
            var text = format(value);
            if (IsJsonString || text is "NaN" or "Infinity" or "-Infinity")
                json.WriteStringValue(text);
            else
                json.WriteRawValue(text);
            return true;
        }

        public override void Encode(JsonElement json, ref PostcardWriter writer) =>
            _converter.Write(ref writer, parse(IsJsonString ? JsonText.GetString(json) : JsonText.Unquote(json)));
    }

    /// <summary>
    /// Converts a type that postcard encodes as a string. A valid string is not normalized, because several .NET types share one
    /// encoding, and normalizing with one type could lose details that another type preserves.
    /// </summary>
    private sealed class ValidatedStringConverter<T>(Func<string, string>? preprocess = null) : JsonScalarConverter(isJsonString: true)
    {
        public override bool TryDecode(ref PostcardReader reader, Utf8JsonWriter json)
        {
            if (!reader.TryReadString(out var text))
                return false;
            json.WriteStringValue(text);
            return true;
        }

        public override void Encode(JsonElement json, ref PostcardWriter writer)
        {
            var text = JsonText.GetString(json);
            WriteAndValidate<T>(preprocess?.Invoke(text) ?? text, ref writer);
        }
    }

    private sealed class EmbeddedJsonConverter<T>() : JsonScalarConverter(isJsonString: false)
    {
        public override bool TryDecode(ref PostcardReader reader, Utf8JsonWriter json)
        {
            if (!reader.TryReadString(out var text))
                return false;
            JsonText.Parse(text).Dispose(); // parsed only to validate the text
            json.WriteRawValue(text, skipInputValidation: true);
            return true;
        }

        public override void Encode(JsonElement json, ref PostcardWriter writer)
        {
            var rawText = json.GetRawText();
            var singleLineText = rawText.Any(char.IsControl) ? JsonText.Write(json.WriteTo) : rawText;
            WriteAndValidate<T>(singleLineText, ref writer);
        }
    }

    private static void WriteAndValidate<T>(string text, ref PostcardWriter writer)
    {
        var start = writer.Position;
        writer.WriteString(text);
        if (!PostcardSerializer.Default.TryDecode<T>(writer.Written[start..], out _).IsSuccess)
            throw new FormatException();
    }
}
