using Mosaik.Postcard.Converters;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Postcard;

/// <summary>Writes and reads values of one type. Derive from <see cref="PostcardConverter{T}"/>.</summary>
public abstract class PostcardConverter
{
    private protected PostcardConverter()
    {
    }

    /// <summary>The type this converter is for.</summary>
    public abstract Type Type { get; }

    /// <summary>
    /// The fewest bytes a value can take. Collections are refused before memory is taken when their count times this
    /// size exceeds the input, so a number that is too large refuses good input, and 0 limits a collection to
    /// <see cref="PostcardReader.MaxEmptyElements"/> elements.
    /// </summary>
    public abstract int MinimumSize { get; }

    /// <summary>The converter that writes all bytes for this one; null if this one writes them itself.</summary>
    internal virtual PostcardConverter? Inner => null;

    /// <summary>The defaults of an object's members; null for any other type.</summary>
    internal virtual MemberDefaults? Defaults => null;

    /// <summary>Describes the bytes. Those of an application's converter are unknown.</summary>
    internal virtual LayoutNode Describe(LayoutBuilder builder) => new(NodeKind.Opaque, LayoutBuilder.NameOf(Type), []);
}
