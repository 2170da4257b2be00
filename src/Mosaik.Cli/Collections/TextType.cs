using System.Globalization;
using System.Numerics;
using System.Text.Json;
using Mosaik.Codecs.Json;
using Mosaik.Codecs.Protocol;

namespace Mosaik.Cli.Collections;

/// <summary>The type of a key or value on the command line.</summary>
internal abstract class TextType(string name, string wireName)
{
    private static readonly TextType[] BuiltInTypes =
    [
        new BuiltInType<string>("string", "any text", static text => text, static value => value),
        CreateIntegerType<ulong>("u64"),
        CreateIntegerType<long>("i64"),
        CreateIntegerType<uint>("u32"),
        CreateIntegerType<int>("i32"),
        new BuiltInType<double>(
            "f64", "a number such as 3812.5",
            static text => ScalarText.TryParseNumber(text, out double value) ? value : null, Format),
        new BuiltInType<bool>(
            "bool", "true or false", static text => bool.TryParse(text, out var value) ? value : null, static value => value ? "true" : "false"),
    ];

    public static BuiltInType<long> ListIndex { get; } = new(
        "index", "a non-negative integer",
        static text => long.TryParse(text, CultureInfo.InvariantCulture, out var value) && value >= 0 ? value : null, Format);

    public static string[] BuiltInNames => [.. BuiltInTypes.Select(static type => type.Name)];

    /// <summary>The type's name on the command line. Numeric types use Rust's names, such as <c>u64</c>.</summary>
    public string Name => name;

    /// <summary>The type name that is used to derive a collection's id.</summary>
    public string WireName => wireName;

    public static TextType FromWireName(string wireName) => Array.Find(BuiltInTypes, type => type.WireName == wireName) ?? new RawType(wireName);

    /// <summary>Returns the built-in type with this name, or null.</summary>
    public static TextType? Find(string name) => Array.Find(BuiltInTypes, type => type.Name == name);

    /// <summary>Returns the bytes that a collection stores for a key or value.</summary>
    public static byte[] Encode<T>(T value) => CanonicalCodec<T>.Instance.Converter.Encode(value);

    /// <summary>Returns an error message, or null if the text is valid or cannot be validated until the collection is open.</summary>
    public virtual string? Validate(string text) => null;

    /// <summary>Returns the bytes that a collection stores for a command-line argument.</summary>
    public abstract byte[] EncodeArgument(string text);

    /// <summary>Calls the visitor, passing the .NET type of the values as the generic type argument.</summary>
    public abstract TextCollection Accept(ITextTypeVisitor visitor);

    private static BuiltInType<T> CreateIntegerType<T>(string name)
        where T : struct, IBinaryInteger<T>, IMinMaxValue<T> => new(
        name, string.Create(CultureInfo.InvariantCulture, $"an integer from {T.MinValue} to {T.MaxValue}"),
        static text => T.TryParse(text, CultureInfo.InvariantCulture, out var value) ? value : null, Format);

    private static string Format<T>(T value)
        where T : IFormattable => value.ToString(null, CultureInfo.InvariantCulture);
}

/// <summary>Parses and formats the values of one type.</summary>
internal abstract class TextType<T>(string name, string wireName) : TextType(name, wireName)
    where T : notnull
{
    /// <summary>Parses a command-line argument.</summary>
    /// <exception cref="ToolException">The text is not a value of the type.</exception>
    public abstract T Parse(string text);

    public override byte[] EncodeArgument(string text) => Encode(Parse(text));

    public abstract TextField ToField(string field, T value);

    /// <summary>Reads a field of an imported item.</summary>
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

    public override TextCollection Accept(ITextTypeVisitor visitor) => visitor.Visit(this);

    /// <summary>Converts JSON to a value.</summary>
    /// <exception cref="FormatException">The JSON is not a value of the type.</exception>
    protected abstract T FromJson(JsonElement json);
}

/// <summary>Receives the static type of a <see cref="TextType"/>, to open a generic collection without reflection.</summary>
internal interface ITextTypeVisitor
{
    TextCollection Visit<T>(TextType<T> type)
        where T : notnull;
}
