using System.Globalization;
using System.Numerics;

namespace Mosaik.Cli.Collections;

/// <summary>A type that values on the command line can have.</summary>
internal abstract class TextType(string name)
{
    private static readonly TextType[] All =
    [
        new TextType<string>("string", "any text", static text => text, static value => value),
        Whole<ulong>("u64"),
        Whole<long>("i64"),
        Whole<uint>("u32"),
        Whole<int>("i32"),
        new TextType<double>(
            "f64", "a number such as 3812.5",
            static text => double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var value) ? value : null, Format),
        new TextType<bool>(
            "bool", "true or false", static text => bool.TryParse(text, out var value) ? value : null, static value => value ? "true" : "false"),
    ];

    /// <summary>A place in a sequence.</summary>
    public static TextType<long> Position { get; } = new(
        "index", "a non-negative integer",
        static text => long.TryParse(text, CultureInfo.InvariantCulture, out var value) && value >= 0 ? value : null, Format);

    /// <summary>The names of all that a collection can have.</summary>
    public static string[] Names => [.. All.Select(static type => type.Name)];

    /// <summary>Its name, as Rust has it.</summary>
    public string Name => name;

    /// <summary>The type of a name; null if it is not one of <see cref="Names"/>.</summary>
    public static TextType? Find(string name) => Array.Find(All, type => type.Name == name);

    /// <summary>Why a text is no value of the type; null if it is one.</summary>
    public abstract string? WhyNot(string text);

    /// <summary>Goes on with the type.</summary>
    public abstract TextCollection Then(ITypeStep step);

    private static TextType<T> Whole<T>(string name)
        where T : struct, IBinaryInteger<T>, IMinMaxValue<T> => new(
        name, string.Create(CultureInfo.InvariantCulture, $"an integer from {T.MinValue} to {T.MaxValue}"),
        static text => T.TryParse(text, CultureInfo.InvariantCulture, out var value) ? value : null, Format);

    private static string Format<T>(T value)
        where T : IFormattable => value.ToString(null, CultureInfo.InvariantCulture);
}

/// <summary>The same with the type itself.</summary>
/// <param name="name">Its name.</param>
/// <param name="form">What its values look like.</param>
/// <param name="parse">The value of a text, or null.</param>
/// <param name="format">The text of a value.</param>
internal sealed class TextType<T>(string name, string form, Func<string, object?> parse, Func<T, string> format) : TextType(name)
    where T : notnull
{
    /// <summary>The value of a text.</summary>
    public T Parse(string text) => parse(text) is T value ? value : throw new ToolException(Refusal(text));

    /// <inheritdoc/>
    public override string? WhyNot(string text) => parse(text) is T ? null : Refusal(text);

    /// <summary>The text of a value.</summary>
    public string Format(T value) => format(value);

    /// <inheritdoc/>
    public override TextCollection Then(ITypeStep step) => step.Take(this);

    private string Refusal(string text) => $"'{text}' is not a valid {Name}; expected {form}";
}

/// <summary>Takes a type in.</summary>
internal interface ITypeStep
{
    /// <summary>Goes on with it.</summary>
    TextCollection Take<T>(TextType<T> type)
        where T : notnull;
}
