using Mosaik.Postcard.Converters;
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
    /// The minimum encoded size of a value, in bytes. A collection is rejected before any allocation if its count times
    /// this size exceeds the input. A size that is too large therefore rejects valid input. A size of 0 limits
    /// collections to <see cref="PostcardReader.MaxEmptyElements"/> elements.
    /// </summary>
    public abstract int MinimumSize { get; }

    /// <summary>The converter that this one wraps, or null if this one writes the bytes itself.</summary>
    internal virtual PostcardConverter? Inner => null;

    /// <summary>The defaults of an object's members; null for any other type.</summary>
    internal virtual MemberDefaults? Defaults => null;

    /// <summary>Describes the encoding as a layout node. A custom converter's encoding is opaque.</summary>
    internal virtual LayoutNode Describe(LayoutBuilder builder) => new(NodeKind.Opaque, LayoutBuilder.NameOf(Type), []);

    internal abstract void WriteBoxed(ref PostcardWriter writer, object? value);

    internal abstract bool TryReadBoxed(ref PostcardReader reader, out object? value);

    /// <summary>Moves a reader past one value.</summary>
    internal abstract bool TrySkip(ref PostcardReader reader);
}
