using System.Globalization;
using System.Numerics;
using System.Text.Json;

namespace Mosaik.Codecs.Json;

/// <summary>Defines which spellings of numbers and times the CLI accepts, for all serialization formats.</summary>
internal static class ScalarText
{
    /// <summary>Parses a number. Accepts the words "Infinity" and "NaN", but rejects digits that overflow to infinity.</summary>
    public static bool TryParseNumber<T>(string text, out T number)
        where T : struct, INumber<T> =>
        T.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out number) && (T.IsFinite(number) || !text.Any(char.IsAsciiDigit));

    /// <summary>
    /// Parses an integer, such as 1200, 1200.0 or "1200". A quoted number must not contain a period, because "1.000" means one thousand
    /// in some locales.
    /// </summary>
    public static bool TryParseInteger<T>(JsonElement json, out T number)
        where T : struct, INumber<T>
    {
        var text = JsonText.Unquote(json);
        return TryParseNumber(text, out number) && (json.ValueKind == JsonValueKind.Number || !text.Contains('.', StringComparison.Ordinal));
    }

    /// <summary>Inserts the missing colon into a trailing UTC offset: <c>12:00+0100</c> becomes <c>12:00+01:00</c>.</summary>
    public static string NormalizeOffset(string time) =>
        time is [.., '+' or '-', _, _, not ':', _] && time.Contains(':', StringComparison.Ordinal) ? time.Insert(time.Length - 2, ":") : time;

    /// <summary>Converts a timestamp to the form that System.Text.Json reads. Returns null if it is invalid or lacks a required zone.</summary>
    public static JsonElement? NormalizeTime(JsonElement json, bool needsZone)
    {
        if (json.ValueKind != JsonValueKind.String)
            return null;
        var isoText = NormalizeOffset(JsonText.GetString(json)).Replace(' ', 'T').Replace('/', '-').ToUpperInvariant();
        var iso = JsonElement.Parse(JsonText.Quote(isoText));
        return iso.TryGetDateTime(out var time) && (!needsZone || time.Kind != DateTimeKind.Unspecified) ? iso : null;
    }
}
