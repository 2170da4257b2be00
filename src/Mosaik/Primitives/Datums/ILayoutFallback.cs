namespace Mosaik.Primitives;

/// <summary>A codec that can partially decode messages even if the sender's schema (layout) is incompatible with the local schema.</summary>
/// <typeparam name="T">The message type.</typeparam>
internal interface ILayoutFallback<T> : ILayoutSource
{
    /// <summary>Returns the codec to use for an incompatible sender, or null if the sender must be rejected.</summary>
    /// <param name="conflict">A description of the incompatibility, with the type, the member and the fix.</param>
    IDatumCodec<T>? GetFallbackCodec(string conflict);
}
