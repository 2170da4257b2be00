using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>A codec that provides the layout (schema) of its messages, so that a receiver can reject an incompatible sender.</summary>
internal interface ILayoutSource
{
    /// <summary>The layout, or null if it is unknown because this codec wraps a codec that provides no layout.</summary>
    Layout? Layout { get; }
}
