using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// A write cannot be encoded, or is too large; nothing was submitted. Thrown at the call.
/// <see cref="CollectionEncodingException{TArguments}"/> carries its arguments.
/// </summary>
public abstract class CollectionEncodingException : MosaikException
{
    private protected CollectionEncodingException(StoreId store, Exception cause)
        : base($"The write to the collection {store:N} cannot be serialized: {cause.Message}", cause) => StoreId = store;

    /// <summary>The collection's name.</summary>
    public StoreId StoreId { get; }

    /// <summary>As of any exception, without the type of the arguments.</summary>
    /// <returns>The text.</returns>
    public override string ToString() => typeof(CollectionEncodingException).FullName + base.ToString()[GetType().ToString().Length..];
}
