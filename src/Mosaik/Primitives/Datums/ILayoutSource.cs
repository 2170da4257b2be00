using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>A codec that can describe the types in its messages, so that a receiver can refuse a sender that it would misread.</summary>
internal interface ILayoutSource
{
    /// <summary>The layout; null if the codec wraps one whose bytes are unknown.</summary>
    Layout? Layout { get; }
}
