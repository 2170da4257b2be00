namespace Mosaik.Primitives;

/// <summary>A codec that can use a part of the messages of a sender whose layout conflicts with its own.</summary>
/// <typeparam name="T">The messages.</typeparam>
internal interface ILayoutFallback<T> : ILayoutSource
{
    /// <summary>The codec for that sender; null if the sender has to be refused.</summary>
    /// <param name="conflict">The type, the member and the fix.</param>
    IDatumCodec<T>? CodecFor(string conflict);
}
