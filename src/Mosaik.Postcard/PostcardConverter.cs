using Mosaik.Postcard.Layouts;

namespace Mosaik.Postcard;

/// <summary>
/// The base class of converters, which serialize values of one type. To write a converter, derive from
/// <see cref="PostcardConverter{T}"/>.
/// </summary>
public abstract class PostcardConverter
{
    private protected PostcardConverter()
    {
    }

    /// <summary>The type this converter is for.</summary>
    public abstract Type Type { get; }

    /// <summary>
    /// The minimum encoded size of a value, in bytes. The reader uses it to reject a collection before allocating memory if the input is
    /// too short for the declared element count. Overstating the size causes valid input to be rejected. If the size is 0, collections are
    /// limited to <see cref="PostcardReader.MaxEmptyElements"/> elements.
    /// </summary>
    public abstract int MinimumSize { get; }

    /// <summary>The wrapped converter, or null if this converter is not a wrapper.</summary>
    internal virtual PostcardConverter? Inner => null;

    /// <summary>The encoded default value of each property and field, or null if the type is not serialized member by member.</summary>
    internal virtual byte[]?[]? Defaults => null;

    /// <summary>Describes the type's encoding for schema compatibility checks. Custom converters are described as opaque.</summary>
    internal virtual LayoutNode Describe(LayoutBuilder builder) => new(NodeKind.Opaque, LayoutBuilder.GetTypeName(Type), []);

    internal abstract void WriteBoxed(ref PostcardWriter writer, object? value);

    internal abstract bool TryReadBoxed(ref PostcardReader reader, out object? value);

    internal abstract bool TrySkip(ref PostcardReader reader);

    /// <exception cref="PostcardDecodeException">The input is not a value of the type.</exception>
    internal abstract void Validate(ReadOnlySpan<byte> input);
}
