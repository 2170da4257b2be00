using System.Globalization;
using System.Text.Json;
using Mosaik.Codecs.Json;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary>A string, number or boolean type that can be selected by name on the command line.</summary>
/// <param name="name">The name of the type on the command line.</param>
/// <param name="validValuesText">Describes the valid values, for error messages.</param>
/// <param name="parse">Parses a value, or returns null if the text is invalid.</param>
/// <param name="format">Formats a value.</param>
internal sealed class BuiltInType<T>(string name, string validValuesText, Func<string, object?> parse, Func<T, string> format) : TextType<T>(name, WireNames.Of<T>())
    where T : notnull
{
    public override T Parse(string text) => parse(text) is T value ? value : throw new ToolException(FormatInvalidValueError(text));

    public override string? Validate(string text) => parse(text) is T ? null : FormatInvalidValueError(text);

    public override TextField ToField(string field, T value)
    {
        var text = format(value);
        var needsJsonQuotes = value is string || (value is double number && !double.IsFinite(number)); // JSON has no NaN or infinity
        return new TextField(field, text, needsJsonQuotes ? JsonText.Quote(text) : text);
    }

    protected override T FromJson(JsonElement json)
    {
        var text = typeof(T) == typeof(string) ? JsonText.GetString(json) : JsonText.Unquote(json);
        // The second attempt accepts other notations of an integer, such as 1200.0.
        return parse(text) is T value ? value
            : ScalarText.TryParseInteger(json, out Int128 number) && parse(number.ToString(CultureInfo.InvariantCulture)) is T integer ? integer
            : throw new FormatException(FormatInvalidValueError(text));
    }

    private string FormatInvalidValueError(string text) => $"'{text}' is not a valid {Name}; expected {validValuesText}";
}
