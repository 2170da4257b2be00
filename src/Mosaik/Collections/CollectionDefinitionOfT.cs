using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// The name, types and options of a collection, for sharing between programs. Create it with
/// <see cref="CollectionDefinition"/>.
/// </summary>
/// <typeparam name="TWriter">The type of the read-write handle.</typeparam>
/// <typeparam name="TReader">The type of the read-only handle.</typeparam>
public sealed class CollectionDefinition<TWriter, TReader>
    where TWriter : TReader
    where TReader : CollectionReader
{
    private readonly Func<CollectionOptions>? _optionsFactory;
    private readonly Func<NetworkCollections, StoreId, CollectionOptions?, TWriter> _openWriter;
    private readonly Func<NetworkCollections, StoreId, CollectionOptions?, TReader> _openReader;

    internal CollectionDefinition(
        StoreId store,
        Func<CollectionOptions>? options,
        Func<NetworkCollections, StoreId, CollectionOptions?, TWriter> openWriter,
        Func<NetworkCollections, StoreId, CollectionOptions?, TReader> openReader) =>
        (StoreId, _optionsFactory, _openWriter, _openReader) = (store, options, openWriter, openReader);

    /// <summary>Gets the id of the collection, which is derived from its name.</summary>
    public StoreId StoreId { get; }

    /// <summary>Opens the collection for reading and writing.</summary>
    /// <param name="collections">The node's collections: <c>network.Collections</c>.</param>
    /// <returns>A handle. The collection may not be online yet.</returns>
    public TWriter Writer(NetworkCollections collections) => _openWriter(collections, StoreId, _optionsFactory?.Invoke());

    /// <summary>Opens the collection for reading only.</summary>
    /// <param name="collections">The node's collections: <c>network.Collections</c>.</param>
    /// <returns>A handle. The collection may not be online yet.</returns>
    public TReader Reader(NetworkCollections collections) => _openReader(collections, StoreId, _optionsFactory?.Invoke());

    /// <summary>Opens the collection for reading and writing, and waits until it is online.</summary>
    /// <param name="collections">The node's collections: <c>network.Collections</c>.</param>
    /// <param name="cancellationToken">Cancels the wait and closes the handle.</param>
    /// <returns>The handle.</returns>
    public ValueTask<TWriter> OnlineWriterAsync(NetworkCollections collections, CancellationToken cancellationToken = default) =>
        WaitUntilOnlineAsync(Writer(collections), cancellationToken);

    /// <summary>Opens the collection for reading only, and waits until it is online.</summary>
    /// <param name="collections">The node's collections: <c>network.Collections</c>.</param>
    /// <param name="cancellationToken">Cancels the wait and closes the handle.</param>
    /// <returns>The handle.</returns>
    public ValueTask<TReader> OnlineReaderAsync(NetworkCollections collections, CancellationToken cancellationToken = default) =>
        WaitUntilOnlineAsync(Reader(collections), cancellationToken);

    /// <summary>
    /// Opens the collection with adjusted options. <paramref name="configure"/> receives the definition's options, or null if there are
    /// none, and returns the options to use.
    /// </summary>
    internal TReader Open(NetworkCollections collections, bool isWriter, Func<CollectionOptions?, CollectionOptions> configure) => isWriter
        ? _openWriter(collections, StoreId, configure(_optionsFactory?.Invoke()))
        : _openReader(collections, StoreId, configure(_optionsFactory?.Invoke()));

    private static async ValueTask<T> WaitUntilOnlineAsync<T>(T handle, CancellationToken cancellationToken)
        where T : CollectionReader
    {
        try
        {
            await handle.When.Online().WaitAsync(cancellationToken).ConfigureAwait(false);
            return handle;
        }
        catch
        {
            await handle.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }
}
