using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Thrown when this release of the application cannot deserialize a stored value or key. The collection keeps the value's
/// bytes and continues to work: other values can be read, and this value can be overwritten or removed.
/// </summary>
public sealed class CollectionDecodingException : MosaikException
{
    internal CollectionDecodingException(StoreId store, object? key, Type type, DatumFormat format, Exception cause)
        : base(
            $"The value{(key is null ? "" : $" at '{key}'")} in the collection {store:N} cannot be decoded as {type.GetDisplayName()} ({format.Name}): "
            + $"{cause.Message} Another release probably wrote it. Read it with that release, or overwrite or remove it.",
            cause) =>
        (StoreId, Key) = (store, key);

    internal CollectionDecodingException(StoreId store, Type keyType, Exception cause)
        : base(
            $"A key in the collection {store:N} cannot be decoded as {keyType.GetDisplayName()}: {cause.Message} "
            + "Another release probably wrote it. Read it with that release, or read only the keys or prefixes that this release knows.",
            cause) =>
        StoreId = store;

    /// <summary>Gets the id of the collection, which is derived from its name.</summary>
    public StoreId StoreId { get; }

    /// <summary>
    /// Gets the key of the value or its index in a list, or null if the collection holds a single value or the key cannot be decoded.
    /// </summary>
    public object? Key { get; }
}
