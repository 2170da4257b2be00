using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Values;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Collections;

// One pair of methods for each kind: a handle to write and one to read only.
public sealed partial class NetworkCollections
{
    /// <summary>Opens a map.</summary>
    /// <remarks>
    /// All nodes that open it with the same name, types and options share it; other ones give another, empty map. It is empty here until
    /// <see cref="CollectionWhen.Online"/>; writes wait for a leader by themselves. Dispose the handle to leave.
    /// </remarks>
    /// <example>
    /// <code>
    /// await using var prices = network.Collections.Map&lt;string, double&gt;("prices");
    /// await prices.SetAsync("ETH", 3812.5);
    /// Console.WriteLine(prices["ETH"]);
    /// </code>
    /// </example>
    /// <typeparam name="TKey">The keys. Their encodings decide which are equal.</typeparam>
    /// <typeparam name="TValue">The values.</typeparam>
    /// <param name="store">Its name.</param>
    /// <param name="options">Settings; null = the defaults.</param>
    /// <returns>A handle, at once.</returns>
    /// <exception cref="MosaikConfigurationException">A setting or a type cannot work.</exception>
    /// <exception cref="NotSupportedException">A type, or the member of it that is named, cannot be sent.</exception>
    /// <exception cref="NetworkClosedException">The network is stopping.</exception>
    public Map<TKey, TValue> Map<TKey, TValue>(StoreId store, CollectionOptions? options = null)
        where TKey : notnull => new(OpenMap<TKey, TValue>(store, options, isWriter: true));

    /// <summary>Opens a map to read it. The node replicates it, and leads only when no writer could.</summary>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public MapReader<TKey, TValue> MapReader<TKey, TValue>(StoreId store, CollectionOptions? options = null)
        where TKey : notnull => new(OpenMap<TKey, TValue>(store, options, isWriter: false));

    /// <summary>Opens a sequence.</summary>
    /// <typeparam name="T">The elements.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Vec<T> Vec<T>(StoreId store, CollectionOptions? options = null) => new(OpenVec<T>(store, options, isWriter: true));

    /// <summary>Opens a sequence to read it. The node replicates it, and leads only when no writer could.</summary>
    /// <typeparam name="T">The elements.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public VecReader<T> VecReader<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenVec<T>(store, options, isWriter: false));

    /// <summary>Opens a set.</summary>
    /// <typeparam name="T">The elements. Their encodings decide which are equal.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Set<T> Set<T>(StoreId store, CollectionOptions? options = null)
        where T : notnull => new(OpenSet<T>(store, options, isWriter: true));

    /// <summary>Opens a set to read it. The node replicates it, and leads only when no writer could.</summary>
    /// <typeparam name="T">The elements.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public SetReader<T> SetReader<T>(StoreId store, CollectionOptions? options = null)
        where T : notnull => new(OpenSet<T>(store, options, isWriter: false));

    /// <summary>Opens a single value.</summary>
    /// <typeparam name="T">The value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Register<T> Register<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenRegister<T>(CollectionKind.Register, store, options, isWriter: true));

    /// <summary>Opens a single value to read it. The node replicates it, and leads only when no writer could.</summary>
    /// <typeparam name="T">The value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public RegisterReader<T> RegisterReader<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenRegister<T>(CollectionKind.Register, store, options, isWriter: false));

    /// <summary>Opens a single value that Rust members call a cell; another collection than a register of the same name.</summary>
    /// <typeparam name="T">The value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Register<T> Cell<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenRegister<T>(CollectionKind.Cell, store, options, isWriter: true));

    /// <summary>Opens a cell to read it. The node replicates it, and leads only when no writer could.</summary>
    /// <typeparam name="T">The value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public RegisterReader<T> CellReader<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenRegister<T>(CollectionKind.Cell, store, options, isWriter: false));

    /// <summary>Opens a value that is written once.</summary>
    /// <typeparam name="T">The value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Once<T> Once<T>(StoreId store, CollectionOptions? options = null) => new(OpenOnce<T>(store, options, isWriter: true));

    /// <summary>Opens a value that is written once, to read it. The node replicates it, and leads only when no writer could.</summary>
    /// <typeparam name="T">The value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public OnceReader<T> OnceReader<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenOnce<T>(store, options, isWriter: false));

    /// <summary>Opens a priority queue.</summary>
    /// <typeparam name="TPriority">The priorities: integers, text, times, ids, or records and lists of them.</typeparam>
    /// <typeparam name="TKey">The keys. Their encodings decide which are equal.</typeparam>
    /// <typeparam name="TValue">The values.</typeparam>
    /// <param name="store">Its name.</param>
    /// <param name="capacity">How many entries there are at most; members must agree on it.</param>
    /// <param name="options">Settings; null = the defaults.</param>
    /// <returns>A handle, at once.</returns>
    /// <exception cref="MosaikConfigurationException">A setting or a type cannot work.</exception>
    /// <exception cref="NotSupportedException">A type, or the member of it that is named, cannot be sent.</exception>
    /// <exception cref="NetworkClosedException">The network is stopping.</exception>
    public PriorityQueue<TPriority, TKey, TValue> PriorityQueue<TPriority, TKey, TValue>(
        StoreId store, ulong capacity = ulong.MaxValue, CollectionOptions? options = null)
        where TPriority : notnull
        where TKey : notnull => new(OpenQueue<TPriority, TKey, TValue>(store, capacity, options, isWriter: true), capacity);

    /// <summary>Opens a priority queue to read it. The node replicates it, and leads only when no writer could.</summary>
    /// <inheritdoc cref="PriorityQueue{TPriority, TKey, TValue}(StoreId, ulong, CollectionOptions?)"/>
    public PriorityQueueReader<TPriority, TKey, TValue> PriorityQueueReader<TPriority, TKey, TValue>(
        StoreId store, ulong capacity = ulong.MaxValue, CollectionOptions? options = null)
        where TPriority : notnull
        where TKey : notnull => new(OpenQueue<TPriority, TKey, TValue>(store, capacity, options, isWriter: false), capacity);

    private Driver.CollectionHandle OpenMap<TKey, TValue>(StoreId store, CollectionOptions? options, bool isWriter)
    {
        RequireKey<TKey>(nameof(TKey));
        var values = ValuesOf<TValue>(store, options?.Format);
        return Open(
            CollectionKind.Map, store, options, isWriter,
            () => new MapCore(ValueForm<TKey>.Instance, values.ComparedForm), [typeof(TKey), typeof(TValue)], values);
    }

    private Driver.CollectionHandle OpenVec<T>(StoreId store, CollectionOptions? options, bool isWriter) =>
        Open(CollectionKind.Vec, store, options, isWriter, static () => new VecCore(), [typeof(T)], ValuesOf<T>(store, options?.Format));

    private Driver.CollectionHandle OpenSet<T>(StoreId store, CollectionOptions? options, bool isWriter)
    {
        OptionCheck.Require(
            options?.Format is null or { IsPostcard: true }, nameof(options.Format),
            "must not be set for a set: its elements are keys, which always use postcard. Use a map to store values in another format");
        RequireKey<T>(nameof(T));
        return Open(
            CollectionKind.Set, store, options, isWriter, static () => new SetCore(ValueForm<T>.Instance), [typeof(T)], values: null);
    }

    private Driver.CollectionHandle OpenRegister<T>(CollectionKind kind, StoreId store, CollectionOptions? options, bool isWriter)
    {
        var values = ValuesOf<T>(store, options?.Format);
        return Open(kind, store, options, isWriter, () => new RegisterCore(values.ComparedForm), [typeof(T)], values);
    }

    private Driver.CollectionHandle OpenOnce<T>(StoreId store, CollectionOptions? options, bool isWriter) =>
        Open(CollectionKind.Once, store, options, isWriter, static () => new OnceCore(), [typeof(T)], ValuesOf<T>(store, options?.Format));

    private Driver.CollectionHandle OpenQueue<TPriority, TKey, TValue>(
        StoreId store, ulong capacity, CollectionOptions? options, bool isWriter)
    {
        if (capacity == 0)
            Driver.CollectionsLog.NoCapacity(_logger, store);
        RequireKey<TKey>(nameof(TKey));
        var priorities = PrioritiesOf<TPriority, TKey>(store, options?.PriorityOrder ?? PriorityOrder.Unspecified);
        var values = ValuesOf<TValue>(store, options?.Format);
        return Open(
            CollectionKind.PriorityQueue, store, options, isWriter,
            () => new QueueCore(priorities, ValueForm<TKey>.Instance, values.ComparedForm, capacity),
            [typeof(TPriority), typeof(TKey), typeof(TValue)], values, capacity);
    }

    private ValueCodec<T> ValuesOf<T>(StoreId store, DatumFormat? format) => ValueCodec.Create<T>(format ?? _context.DefaultFormat, store);

    /// <summary>The names of the types in the identity. The value type comes last; any format except postcard replaces its name.</summary>
    private string[] NamesOf(Type[] types, ValueCodec? values) => values?.Format.WireName is { } format
        ? [.. types[..^1].Select(_names.Resolve), format]
        : Array.ConvertAll(types, _names.Resolve);
}
