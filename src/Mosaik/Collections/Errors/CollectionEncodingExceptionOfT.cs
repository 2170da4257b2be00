using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>A write cannot be encoded, or is too large; nothing was submitted. Thrown at the call.</summary>
/// <typeparam name="TArguments">What the method was given.</typeparam>
public sealed class CollectionEncodingException<TArguments> : CollectionEncodingException
{
    internal CollectionEncodingException(StoreId store, TArguments arguments, Exception cause)
        : base(store, cause) => Arguments = arguments;

    /// <summary>What the method was given.</summary>
    public TArguments Arguments { get; }
}
