using System.Globalization;
using System.Numerics;
using System.Text.Json;

namespace Mosaik.Cli.Collections;

/// <summary>A type that values on the command line can have.</summary>
internal abstract class TextType(string name, string wireName)
{
    private static readonly TextType[] All =
    [
        new PlainType<string>("string", "any text", static text => text, static value => value),
        Whole<ulong>("u64"),
        Whole<long>("i64"),
        Whole<uint>("u32"),
        Whole<int>("i32"),
        new PlainType<double>(
            "f64", "a number such as 3812.5",
            static text => double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var value) ? value : null, Format),
        new PlainType<bool>(
            "bool", "true or false", static text => bool.TryParse(text, out var value) ? value : null, static value => value ? "true" : "false"),
    ];

    /// <summary>A place in a sequence.</summary>
    public static PlainType<long> Position { get; } = new(
        "index", "a non-negative integer",
        static text => long.TryParse(text, CultureInfo.InvariantCulture, out var value) && value >= 0 ? value : null, Format);

    /// <summary>The names of all that a collection can have.</summary>
    public static string[] Names => [.. All.Select(static type => type.Name)];

    /// <summary>Its name, as Rust has it.</summary>
    public string Name => name;

    /// <summary>Its name in the identity of a collection.</summary>
    public string WireName => wireName;

    /// <summary>The type with a wire name.</summary>
    public static TextType OfWireName(string wireName) => Array.Find(All, type => type.WireName == wireName) ?? new RawType(wireName);

    /// <summary>The type of a name; null if it is not one of <see cref="Names"/>.</summary>
    public static TextType? Find(string name) => Array.Find(All, type => type.Name == name);

    /// <summary>Why a text is not a value of the type; null if it is one, or if only the open collection can tell.</summary>
    public virtual string? WhyNot(string text) => null;

    /// <summary>Goes on with the type.</summary>
    public abstract TextCollection Then(ITypeStep step);

    private static PlainType<T> Whole<T>(string name)
        where T : struct, IBinaryInteger<T>, IMinMaxValue<T> => new(
        name, string.Create(CultureInfo.InvariantCulture, $"an integer from {T.MinValue} to {T.MaxValue}"),
        static text => T.TryParse(text, CultureInfo.InvariantCulture, out var value) ? value : null, Format);

    private static string Format<T>(T value)
        where T : IFormattable => value.ToString(null, CultureInfo.InvariantCulture);
}

/// <summary>The same with the type itself.</summary>
/// <param name="name">Its name in messages.</param>
/// <param name="wireName">Its name in the identity of a collection.</param>
internal abstract class TextType<T>(string name, string wireName) : TextType(name, wireName)
    where T : notnull
{
    /// <summary>The value of an argument.</summary>
    /// <exception cref="ToolException">The text is not a value of the type.</exception>
    public abstract T Parse(string text);

    /// <summary>A value as a field of an item.</summary>
    public abstract TextPart Show(string field, T value);

    /// <summary>The value of a field of an imported item.</summary>
    /// <exception cref="FormatException">The field is missing, or is not a value of the type.</exception>
    public virtual T Read(JsonElement item, string field)
    {
        if (!item.TryGetProperty(field, out var json))
            throw new FormatException($"the field '{field}' is missing");
        try
        {
            return FromJson(json);
        }
        catch (FormatException error)
        {
            throw new FormatException($"in '{field}': {error.Message}", error);
        }
    }

    /// <inheritdoc/>
    public override TextCollection Then(ITypeStep step) => step.Take(this);

    /// <summary>The value of some JSON.</summary>
    /// <exception cref="FormatException">The JSON is not a value of the type.</exception>
    protected abstract T FromJson(JsonElement json);
}

/// <summary>Takes a type in.</summary>
internal interface ITypeStep
{
    /// <summary>Goes on with it.</summary>
    TextCollection Take<T>(TextType<T> type)
        where T : notnull;
}
