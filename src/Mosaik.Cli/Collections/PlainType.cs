using System.Text.Json;
using Mosaik.Collections.Json;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary>A string, number or boolean type that the command line can name.</summary>
/// <param name="name">The name of the type on the command line.</param>
/// <param name="form">Describes the valid values, for error messages.</param>
/// <param name="parse">Parses a value, or returns null if the text is invalid.</param>
/// <param name="format">Formats a value.</param>
internal sealed class PlainType<T>(string name, string form, Func<string, object?> parse, Func<T, string> format) : TextType<T>(name, WireNames.Of<T>())
    where T : notnull
{
    /// <inheritdoc/>
    public override T Parse(string text) => parse(text) is T value ? value : throw new ToolException(Refusal(text));

    /// <inheritdoc/>
    public override string? WhyNot(string text) => parse(text) is T ? null : Refusal(text);

    /// <inheritdoc/>
    public override TextPart Show(string field, T value)
    {
        var text = format(value);
        return new TextPart(field, text, value is string || (value is double number && !double.IsFinite(number)) ? JsonText.Quote(text) : text);
    }

    /// <inheritdoc/>
    protected override T FromJson(JsonElement json)
    {
        var text = typeof(T) == typeof(string) ? JsonText.StringOf(json) : JsonText.Unquote(json);
        return parse(text) is T value ? value : throw new FormatException(Refusal(text));
    }

    private string Refusal(string text) => $"'{text}' is not a valid {Name}; expected {form}";
}
