using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>A codec that provides the layout (schema) of its messages, so that a receiver can reject an incompatible sender.</summary>
internal interface ILayoutSource
{
    /// <summary>The layout, or null if the codec wraps another whose encoding is unknown.</summary>
    Layout? Layout { get; }
}
