using Mosaik.Collections;
using Mosaik.Hosting.Driver;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;

namespace Mosaik.Hosting;

/// <content>Registers collections and caches.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>Adds a replicated map, injected as <see cref="Map{TKey, TValue}"/>.</summary>
    /// <param name="name">The collection's name, which must be the same on all nodes.</param>
    /// <param name="configure">Changes the options read from <c>Mosaik:Collections:NAME</c>. Null leaves them unchanged.</param>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddMap<TKey, TValue>(string name, Func<CollectionOptions, CollectionOptions>? configure = null)
        where TKey : notnull =>
        AddCollection("map", name, configure, static (collections, store, options) => collections.Map<TKey, TValue>(store, options));

    /// <summary>
    /// Adds a table with ordered keys, expiration and transactions, injected as <see cref="Table{TKey, TValue}"/>. It requires <c>Mosaik:Replicas</c>.
    /// </summary>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddTable<TKey, TValue>(string name, Func<CollectionOptions, CollectionOptions>? configure = null)
        where TKey : notnull =>
        AddCollection("table", name, configure, static (collections, store, options) => collections.Table<TKey, TValue>(store, options));

    /// <summary>Adds a replicated set, injected as <see cref="Set{T}"/>.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddSet<T>(string name, Func<CollectionOptions, CollectionOptions>? configure = null)
        where T : notnull =>
        AddCollection("set", name, configure, static (collections, store, options) => collections.Set<T>(store, options));

    /// <summary>Adds a replicated list, injected as <see cref="Vec{T}"/>.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddVec<T>(string name, Func<CollectionOptions, CollectionOptions>? configure = null) =>
        AddCollection("vec", name, configure, static (collections, store, options) => collections.Vec<T>(store, options));

    /// <summary>Adds a replicated value, injected as <see cref="Register{T}"/>.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddRegister<T>(string name, Func<CollectionOptions, CollectionOptions>? configure = null) =>
        AddCollection("register", name, configure, static (collections, store, options) => collections.Register<T>(store, options));

    /// <summary>Adds a replicated write-once value, injected as <see cref="Once{T}"/>.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddOnce<T>(string name, Func<CollectionOptions, CollectionOptions>? configure = null) =>
        AddCollection("once", name, configure, static (collections, store, options) => collections.Once<T>(store, options));

    /// <summary>Adds a replicated priority queue, injected as <see cref="PriorityQueue{TPriority, TKey, TValue}"/>.</summary>
    /// <typeparam name="TPriority">The type of the priorities.</typeparam>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <inheritdoc cref="AddMap{TKey, TValue}"/>
    public MosaikBuilder AddPriorityQueue<TPriority, TKey, TValue>(
        string name, Func<CollectionOptions, CollectionOptions>? configure = null)
        where TPriority : notnull
        where TKey : notnull =>
        AddCollection("queue", name, configure, static (collections, store, options) =>
            collections.PriorityQueue<TPriority, TKey, TValue>(store, options: options));

    /// <summary>
    /// Adds a distributed cache, injected as <see cref="Cache{TKey, TValue}"/>. The node reports ready only after the
    /// cache has copied the existing entries from other nodes.
    /// </summary>
    /// <param name="name">The cache's name, which must be the same on all nodes.</param>
    /// <param name="configure">Changes the cache options. Null keeps the defaults.</param>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddCache<TKey, TValue>(string name, Func<CacheOptions, CacheOptions>? configure = null)
        where TKey : notnull =>
        Add("cache", name, starter => starter.Network.Collections.Cache<TKey, TValue>(name, configure?.Invoke(new CacheOptions())));

    private MosaikBuilder AddCollection<T>(
        string kind,
        string name,
        Func<CollectionOptions, CollectionOptions>? configure,
        Func<NetworkCollections, StoreId, CollectionOptions, T> open)
        where T : CollectionReader =>
        Add(
            kind, name, starter => open(starter.Network.Collections, StoreId.From(name), ReadCollectionOptions(starter, name, configure)),
            (component, _) => component with { ReadReplication = ReadReplication("Collections", name, configure) });

    /// <summary>Reads a collection's options from the configuration, and then applies <paramref name="configure"/>.</summary>
    internal static CollectionOptions ReadCollectionOptions(NodeStarter starter, string name, Func<CollectionOptions, CollectionOptions>? configure)
    {
        var section = starter.Section.GetSection("Collections").GetSection(name);
        var options = new CollectionOptions
        {
            Format = ReadFormat(starter, section),
            IgnoreLateWrites = section.GetValue("IgnoreLateWrites", SwitchText.Parse, false), // writes to a migration's source after the copy
        };
        options = Bind(starter, section, options, "IgnoreLateWrites"); // binds the other settings, and does not reject this one as unknown
        options = configure?.Invoke(options) ?? options;

        // The configuration provider opens a map of live settings (replicated configuration) in postcard, so the application must too.
        if (options.Format is null && LiveSettings.FindAll(starter.Services).Any(settings => settings.Name == name))
            options = options with { Format = DatumFormat.Postcard };

        return options.Migration?.Source.Name is { } source ? options with { MigrationSourceOptions = ReadSourceOptions(starter, source) } : options;
    }

    // A migration copies its data from an older collection, which has its own configuration section.
    private static CollectionOptions ReadSourceOptions(NodeStarter starter, string source)
    {
        starter.AddMigrationSource(source);
        return ReadCollectionOptions(starter, source, configure: null);
    }
}
