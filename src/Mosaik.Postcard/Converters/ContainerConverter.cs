using Mosaik.Postcard.Layouts;

namespace Mosaik.Postcard.Converters;

/// <summary>The base of the converters for sequences, sets, maps and options. An empty container is encoded as one byte.</summary>
internal abstract class ContainerConverter<T>(NodeKind kind, PostcardConverter[] elements) : PostcardConverter<T>
{
    public sealed override int MinimumSize => 1;

    internal sealed override LayoutNode Describe(LayoutBuilder builder) => builder.CreateContainer(kind, elements);
}
