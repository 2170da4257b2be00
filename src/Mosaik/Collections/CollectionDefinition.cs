using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Creates collection definitions to share between programs, so that all of them use the same types and options:
/// <c>static readonly … Prices = CollectionDefinition.Map&lt;string, double&gt;("prices")</c>.
/// </summary>
/// <remarks>The options factory is called each time the collection is opened.</remarks>
public static class CollectionDefinition
{
    /// <summary>Defines a map.</summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="store">The name of the collection.</param>
    /// <param name="options">Creates the collection's options, or null for the defaults.</param>
    /// <returns>The definition.</returns>
    public static CollectionDefinition<Map<TKey, TValue>, MapReader<TKey, TValue>> Map<TKey, TValue>(
        StoreId store, Func<CollectionOptions>? options = null)
        where TKey : notnull => new(store, options, static (c, s, o) => c.Map<TKey, TValue>(s, o), static (c, s, o) => c.MapReader<TKey, TValue>(s, o));

    /// <summary>Defines a list.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}"/>
    public static CollectionDefinition<Vec<T>, VecReader<T>> Vec<T>(StoreId store, Func<CollectionOptions>? options = null) =>
        new(store, options, static (c, s, o) => c.Vec<T>(s, o), static (c, s, o) => c.VecReader<T>(s, o));

    /// <summary>Defines a set.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}"/>
    public static CollectionDefinition<Set<T>, SetReader<T>> Set<T>(StoreId store, Func<CollectionOptions>? options = null)
        where T : notnull => new(store, options, static (c, s, o) => c.Set<T>(s, o), static (c, s, o) => c.SetReader<T>(s, o));

    /// <summary>Defines a register, which holds a single value.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}"/>
    public static CollectionDefinition<Register<T>, RegisterReader<T>> Register<T>(
        StoreId store, Func<CollectionOptions>? options = null) =>
        new(store, options, static (c, s, o) => c.Register<T>(s, o), static (c, s, o) => c.RegisterReader<T>(s, o));

    /// <summary>Defines a value that can be written only once.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}"/>
    public static CollectionDefinition<Once<T>, OnceReader<T>> Once<T>(StoreId store, Func<CollectionOptions>? options = null) =>
        new(store, options, static (c, s, o) => c.Once<T>(s, o), static (c, s, o) => c.OnceReader<T>(s, o));

    /// <summary>Defines a priority queue.</summary>
    /// <typeparam name="TPriority">The type of the priorities.</typeparam>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="store">The name of the collection.</param>
    /// <param name="capacity">The maximum number of entries. The default is unbounded.</param>
    /// <param name="options">Creates the collection's options, or null for the defaults.</param>
    /// <returns>The definition.</returns>
    public static CollectionDefinition<PriorityQueue<TPriority, TKey, TValue>, PriorityQueueReader<TPriority, TKey, TValue>>
        PriorityQueue<TPriority, TKey, TValue>(StoreId store, ulong capacity = ulong.MaxValue, Func<CollectionOptions>? options = null)
        where TPriority : notnull
        where TKey : notnull => new(
        store, options,
        (c, s, o) => c.PriorityQueue<TPriority, TKey, TValue>(s, capacity, o),
        (c, s, o) => c.PriorityQueueReader<TPriority, TKey, TValue>(s, capacity, o));
}
