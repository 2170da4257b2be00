using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Thrown synchronously when a write cannot be serialized or is too large. Nothing was submitted.
/// <see cref="CollectionEncodingException{TArguments}"/> has the arguments of the write.
/// </summary>
public abstract class CollectionEncodingException : MosaikException
{
    private protected CollectionEncodingException(StoreId store, Exception cause)
        : base($"The write to the collection {store:N} cannot be serialized: {cause.Message}", cause) => StoreId = store;

    /// <summary>Gets the id of the collection, which is derived from its name.</summary>
    public StoreId StoreId { get; }

    /// <summary>Returns the usual exception text, without the generic type argument in the type name.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => typeof(CollectionEncodingException).FullName + base.ToString()[GetType().ToString().Length..];
}
