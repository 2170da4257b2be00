using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// A serialization format for the values of collections and caches, the messages of streams and broadcasts, and the commands of groups.
/// Set it as <c>Format</c> in their options, or for a whole node as <c>NetworkOptions.Format</c>.
/// </summary>
/// <remarks>
/// Postcard is a compact binary format from Rust. Keys, set elements and priorities always use postcard, because replicas compare
/// and order their bytes. To use another serializer, call <see cref="Of{T}"/> or derive from this class. Formats are immutable and thread-safe.
/// </remarks>
/// <example>
/// <code>network.Collections.Map&lt;string, Customer&gt;("customers", new() { Format = DatumFormat.Json() })</code>
/// </example>
public abstract class DatumFormat
{
    private const int MaxNameLength = 32;
    private const string PostcardName = "postcard";

    /// <summary>Creates a format.</summary>
    /// <param name="name">The value of <see cref="Name"/>: 1 to 32 lowercase ASCII letters, digits, dots and hyphens.</param>
    /// <exception cref="ArgumentException">The name is not valid, or is <c>postcard</c>.</exception>
    protected DatumFormat(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length is 0 or > MaxNameLength || !name.All(static c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c is '.' or '-'))
            throw new ArgumentException($"A format name must have 1 to {MaxNameLength} lowercase ASCII letters, digits, dots and hyphens.", nameof(name));
        if (name == PostcardName && this is not PostcardFormat)
            throw new ArgumentException($"The name \"{PostcardName}\" is reserved for DatumFormat.Postcard.", nameof(name));
        Name = name;
    }

    /// <summary>The default format: compact, fast, and readable by Rust nodes.</summary>
    public static DatumFormat Postcard { get; } = new PostcardFormat();

    /// <summary>
    /// The name that identifies the format. Unless the format is postcard, the id of a collection or cache is derived from this name
    /// instead of from the value type's name. Formats with the same name must be able to read each other's bytes.
    /// </summary>
    public string Name { get; }

    internal bool IsPostcard => this is PostcardFormat;

    /// <summary>
    /// The string that is used instead of the value type's name when ids and labels are built. Null for postcard, which uses the type's
    /// wire name.
    /// </summary>
    internal string? WireName => IsPostcard ? null : $"format::{Name}";

    /// <summary>
    /// Returns a JSON format that uses System.Text.Json. It uses the default options plus
    /// <see cref="JsonSerializerOptions.IncludeFields"/>, so that tuple items are serialized. Properties without a public setter are also
    /// deserialized. Enums are written as numbers, and read from numbers or names. This overload uses reflection, so a trimmed or Native
    /// AOT application must pass a <see cref="JsonSerializerContext"/> instead.
    /// </summary>
    /// <returns>The format, whose name is <c>json</c>.</returns>
    public static DatumFormat Json() => JsonFormat.Default;

    /// <summary>Returns a JSON format that uses System.Text.Json with the given options.</summary>
    /// <param name="options">The options. They must not be changed afterwards.</param>
    /// <returns>The format, whose name is <c>json</c>.</returns>
    public static DatumFormat Json(JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return new JsonFormat(options);
    }

    /// <summary>Returns a JSON format that uses a source-generated System.Text.Json context, and therefore needs no reflection.</summary>
    /// <param name="context">The context. It must list every type that is used with the format.</param>
    /// <returns>The format, whose name is <c>json</c>.</returns>
    public static DatumFormat Json(JsonSerializerContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        return new JsonFormat(context.Options);
    }

    /// <summary>Creates a format from a single codec. The format supports only that codec's type.</summary>
    /// <param name="name">The value of <see cref="Name"/>, such as <c>protobuf</c>.</param>
    /// <param name="codec">The codec.</param>
    /// <typeparam name="T">The type that the codec encodes.</typeparam>
    /// <returns>The format.</returns>
    /// <exception cref="ArgumentException">The name is not valid.</exception>
    public static DatumFormat Of<T>(string name, IDatumCodec<T> codec)
    {
        ArgumentNullException.ThrowIfNull(codec);
        return new SingleCodecFormat<T>(name, codec);
    }

    /// <summary>Returns the codec for a type. It is called when a collection, cache, stream, broadcast or group is opened.</summary>
    /// <typeparam name="T">The type.</typeparam>
    /// <returns>The codec.</returns>
    /// <exception cref="NotSupportedException">The format cannot serialize the type.</exception>
    public abstract IDatumCodec<T> GetCodec<T>();

    /// <summary>Returns the codec for the messages of streams and functions, whose schemas are not stored.</summary>
    internal virtual IDatumCodec<T> GetMessageCodec<T>() => GetCodec<T>();

    /// <summary>Returns <see cref="Name"/>.</summary>
    /// <returns>The name.</returns>
    public override string ToString() => Name;

    private sealed class PostcardFormat() : DatumFormat(PostcardName)
    {
        public override IDatumCodec<T> GetCodec<T>() => new PostcardDatumCodec<T>();
    }

    private sealed class SingleCodecFormat<TKnown>(string name, IDatumCodec<TKnown> codec) : DatumFormat(name)
    {
        private IDatumCodec<TKnown> Codec => codec;

        public override IDatumCodec<T> GetCodec<T>() => codec as IDatumCodec<T> ?? throw new NotSupportedException(
            $"The format \"{Name}\" has a codec for {typeof(TKnown).GetDisplayName()} only, not for {typeof(T).GetDisplayName()}. "
            + "Derive from DatumFormat to support several types.");

        public override bool Equals(object? obj) =>
            obj is SingleCodecFormat<TKnown> other && other.Name == Name && other.Codec.GetType() == codec.GetType();

        public override int GetHashCode() => codec.GetType().GetHashCode();
    }
}
