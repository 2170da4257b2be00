using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>Thrown synchronously when a write cannot be serialized or is too large. Nothing was submitted.</summary>
/// <typeparam name="TArguments">The type of the write's arguments.</typeparam>
public sealed class CollectionEncodingException<TArguments> : CollectionEncodingException
{
    internal CollectionEncodingException(StoreId store, TArguments arguments, Exception cause)
        : base(store, cause) => Arguments = arguments;

    /// <summary>Gets the arguments of the failed write.</summary>
    public TArguments Arguments { get; }
}
