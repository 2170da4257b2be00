using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Hosting;

/// <content>Registers readers of collections. A reader never votes, and adopts the settings of its writers unless its own options set them.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>Adds a read-only copy of a map that other programs write, injected as <see cref="MapReader{TKey, TValue}"/>.</summary>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddMapReader<TKey, TValue>(string name, Func<CollectionOptions, CollectionOptions>? configure = null)
        where TKey : notnull =>
        AddReader("map", name, configure, static (collections, store, options) => collections.MapReader<TKey, TValue>(store, options));

    /// <summary>Adds a read-only copy of a set that other programs write, injected as <see cref="SetReader{T}"/>.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddSetReader<T>(string name, Func<CollectionOptions, CollectionOptions>? configure = null)
        where T : notnull =>
        AddReader("set", name, configure, static (collections, store, options) => collections.SetReader<T>(store, options));

    /// <summary>Adds a read-only copy of a list that other programs write, injected as <see cref="VecReader{T}"/>.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddVecReader<T>(string name, Func<CollectionOptions, CollectionOptions>? configure = null) =>
        AddReader("vec", name, configure, static (collections, store, options) => collections.VecReader<T>(store, options));

    /// <summary>Adds a read-only copy of a register that other programs write, injected as <see cref="RegisterReader{T}"/>.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddRegisterReader<T>(string name, Func<CollectionOptions, CollectionOptions>? configure = null) =>
        AddReader("register", name, configure, static (collections, store, options) => collections.RegisterReader<T>(store, options));

    /// <summary>Adds a read-only copy of a write-once value that other programs write, injected as <see cref="OnceReader{T}"/>.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddOnceReader<T>(string name, Func<CollectionOptions, CollectionOptions>? configure = null) =>
        AddReader("once", name, configure, static (collections, store, options) => collections.OnceReader<T>(store, options));

    /// <summary>Adds a read-only copy of a priority queue that other programs write, injected as <see cref="PriorityQueueReader{TPriority, TKey, TValue}"/>.</summary>
    /// <typeparam name="TPriority">The type of the priorities.</typeparam>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddPriorityQueueReader<TPriority, TKey, TValue>(string name, Func<CollectionOptions, CollectionOptions>? configure = null)
        where TPriority : notnull
        where TKey : notnull =>
        AddReader("queue", name, configure, static (collections, store, options) =>
            collections.PriorityQueueReader<TPriority, TKey, TValue>(store, options: options));

    private MosaikBuilder AddReader<T>(
        string kind, string name, Func<CollectionOptions, CollectionOptions>? configure, Func<NetworkCollections, StoreId, CollectionOptions, T> open)
        where T : CollectionReader => Add(kind, name, starter =>
        {
            // The configuration fills in the node's safety mode, which would then look like the reader's own choice.
            var hasSafety = starter.Section.GetSection("Collections").GetSection(name).GetString(nameof(CollectionOptions.Safety)) is not null;
            var options = ReadCollectionOptions(starter, name, configured =>
            {
                configured = hasSafety ? configured : configured with { ExplicitSafety = null };
                return configure?.Invoke(configured) ?? configured;
            });
            return open(starter.Network.Collections, StoreId.From(name), options);
        }, (component, _) => component with { IsReader = true, ReadReplication = ReadReplication("Collections", name, configure) });
}
