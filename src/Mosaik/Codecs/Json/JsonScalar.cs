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
/// encoded value.
/// </summary>
/// <param name="isText">Whether the type is always represented as a JSON string.</param>
internal abstract class JsonScalar(bool isText)
{
    private static readonly FrozenDictionary<string, JsonScalar> ByName = new Dictionary<string, JsonScalar>(StringComparer.Ordinal)
    {
        ["bool"] = new Parsed<bool>(bool.Parse, static value => value ? "true" : "false", isText: false),
        ["byte"] = Number<byte>(),
        ["sbyte"] = Number<sbyte>(),
        ["float"] = Number<float>(),
        ["double"] = Number<double>(),
        ["decimal"] = Number<decimal>(),
        ["BigInteger"] = Number<BigInteger>(),
        ["string"] = new Parsed<string>(static text => text, static text => text),
        ["Guid"] = new Parsed<Guid>(Guid.Parse, static id => id.ToString()),
        ["TimeSpan"] = new Parsed<TimeSpan>(static text => TimeSpan.Parse(text, CultureInfo.InvariantCulture), static time => time.ToString("c")),
        ["IPAddress"] = new Parsed<IPAddress>(IPAddress.Parse, static address => address.ToString()),
        ["IPEndPoint"] = new Parsed<IPEndPoint>(IPEndPoint.Parse, static address => address.ToString()),
        ["char"] = new ValidatedString<Rune>(),
        ["timestamp"] = new ValidatedString<DateTimeOffset>(ScalarText.NormalizeOffset),
        ["DateOnly"] = new ValidatedString<DateOnly>(),
        ["TimeOnly"] = new ValidatedString<TimeOnly>(),
        ["Uri"] = new ValidatedString<Uri>(),
        ["Version"] = new ValidatedString<Version>(),
        ["JSON"] = new Embedded<JsonElement>(),
    }.ToFrozenDictionary(StringComparer.Ordinal);

    public bool IsText => isText;

    /// <summary>Returns the converter for a layout node, or null if the node is not a scalar that this version knows.</summary>
    public static JsonScalar? Of(LayoutNode node) => node.Kind != NodeKind.Scalar ? null : (node.Name, node.Size) switch
    {
        ("char", BuiltInLayouts.Utf16Char) => new ValidatedString<char>(),
        ("JSON", BuiltInLayouts.NonNullJson) => new Embedded<JsonNode>(),
        ("JSON", BuiltInLayouts.ObjectJson) => new Embedded<JsonObject>(),
        ("JSON", BuiltInLayouts.ArrayJson) => new Embedded<JsonArray>(),
        _ => ByName.GetValueOrDefault(node.Name),
    };

    /// <summary>Reads a postcard value and writes it as JSON. Returns false if the bytes are invalid.</summary>
    public abstract bool TryDecode(ref PostcardReader reader, Utf8JsonWriter json);

    /// <summary>Encodes a value.</summary>
    /// <exception cref="FormatException">The JSON is not a value of the type.</exception>
    /// <exception cref="OverflowException">A number is out of range.</exception>
    public abstract void Encode(JsonElement json, ref PostcardWriter writer);

    private static Parsed<T> Number<T>()
        where T : struct, INumber<T> => new(
        static text => ScalarText.TryParseNumber(text, out T number) ? number : throw new FormatException(),
        static value => value.ToString(null, CultureInfo.InvariantCulture),
        isText: false);

    private sealed class Parsed<T>(Func<string, T> parse, Func<T, string> format, bool isText = true) : JsonScalar(isText)
    {
        private readonly PostcardConverter<T> _converter = PostcardSerializer.Default.GetConverter<T>();

        public override bool TryDecode(ref PostcardReader reader, Utf8JsonWriter json)
        {
            if (!_converter.TryRead(ref reader, out var value))
                return false;
            var text = format(value);
            if (IsText || text is "NaN" or "Infinity" or "-Infinity")
                json.WriteStringValue(text);
            else
                json.WriteRawValue(text);
            return true;
        }

        public override void Encode(JsonElement json, ref PostcardWriter writer) =>
            _converter.Write(ref writer, parse(IsText ? JsonText.StringOf(json) : JsonText.Unquote(json)));
    }

    /// <summary>
    /// Converts a type that postcard encodes as a string. A valid string is not normalized, because several .NET types share one
    /// encoding, and normalizing with one type could lose details that another type preserves.
    /// </summary>
    private sealed class ValidatedString<T>(Func<string, string>? repair = null) : JsonScalar(isText: true)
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
            var text = JsonText.StringOf(json);
            WriteChecked<T>(repair?.Invoke(text) ?? text, ref writer);
        }
    }

    private sealed class Embedded<T>() : JsonScalar(isText: false)
    {
        public override bool TryDecode(ref PostcardReader reader, Utf8JsonWriter json)
        {
            if (!reader.TryReadString(out var text))
                return false;
            JsonText.Parse(text).Dispose();
            json.WriteRawValue(text, skipInputValidation: true);
            return true;
        }

        public override void Encode(JsonElement json, ref PostcardWriter writer) =>
            WriteChecked<T>(json.GetRawText() is var raw && raw.Any(char.IsControl) ? JsonText.Write(json.WriteTo) : raw, ref writer);
    }

    private static void WriteChecked<T>(string text, ref PostcardWriter writer)
    {
        var start = writer.Position;
        writer.WriteString(text);
        if (!PostcardSerializer.Default.TryDecode<T>(writer.Written[start..], out _).IsSuccess)
            throw new FormatException();
    }
}
