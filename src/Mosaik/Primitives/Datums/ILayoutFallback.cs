namespace Mosaik.Primitives;

/// <summary>A codec that can still partially decode the messages of a sender with an incompatible layout (schema).</summary>
/// <typeparam name="T">The message type.</typeparam>
internal interface ILayoutFallback<T> : ILayoutSource
{
    /// <summary>Returns the fallback codec for such a sender, or null if the sender must be rejected.</summary>
    /// <param name="conflict">A description of the incompatibility, with the type, the member and the fix.</param>
    IDatumCodec<T>? CodecFor(string conflict);
}
