using Mosaik.Codecs.Decoding;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Collections;

// Each kind of collection has one method that opens a read-write handle and another that opens a read-only handle.
public sealed partial class NetworkCollections
{
    /// <summary>Opens a replicated dictionary for reading and writing.</summary>
    /// <remarks>
    /// All nodes that open a map with the same name, types and options share its data. Different types or options identify a different map.
    /// The map appears empty on this node until <see cref="CollectionWhen.Online"/> is met. Writes wait for a leader automatically. Dispose
    /// the handle to leave the map.
    /// </remarks>
    /// <example>
    /// <code>
    /// await using var prices = network.Collections.Map&lt;string, double&gt;("prices");
    /// await prices.SetAsync("ETH", 3812.5);
    /// Console.WriteLine(prices["ETH"]);
    /// </code>
    /// </example>
    /// <typeparam name="TKey">The type of the keys. Two keys are equal if their serialized bytes are equal.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="store">The name of the collection.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <returns>A handle. The method returns without waiting for other nodes.</returns>
    /// <exception cref="MosaikConfigurationException">
    /// An option is invalid, or a type cannot be used in this collection.
    /// </exception>
    /// <exception cref="NotSupportedException">
    /// A type cannot be serialized. The exception message names the unsupported type, field or property.
    /// </exception>
    /// <exception cref="NetworkClosedException">The node is shutting down.</exception>
    public Map<TKey, TValue> Map<TKey, TValue>(StoreId store, CollectionOptions? options = null)
        where TKey : notnull => new(OpenMap<TKey, TValue>(store, options, isWriter: true));

    /// <summary>
    /// Opens a map for reading only. The node replicates it, and becomes leader only when no writer can.
    /// </summary>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public MapReader<TKey, TValue> MapReader<TKey, TValue>(StoreId store, CollectionOptions? options = null)
        where TKey : notnull => new(OpenMap<TKey, TValue>(store, options, isWriter: false));

    /// <summary>Opens a replicated list for reading and writing.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Vec<T> Vec<T>(StoreId store, CollectionOptions? options = null) => new(OpenVec<T>(store, options, isWriter: true));

    /// <summary>
    /// Opens a list for reading only. The node replicates it, and becomes leader only when no writer can.
    /// </summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public VecReader<T> VecReader<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenVec<T>(store, options, isWriter: false));

    /// <summary>Opens a replicated set for reading and writing.</summary>
    /// <typeparam name="T">
    /// The type of the elements. Two elements are equal if their serialized bytes are equal.
    /// </typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Set<T> Set<T>(StoreId store, CollectionOptions? options = null)
        where T : notnull => new(OpenSet<T>(store, options, isWriter: true));

    /// <summary>
    /// Opens a set for reading only. The node replicates it, and becomes leader only when no writer can.
    /// </summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public SetReader<T> SetReader<T>(StoreId store, CollectionOptions? options = null)
        where T : notnull => new(OpenSet<T>(store, options, isWriter: false));

    /// <summary>Opens a register, which holds a single replicated value, for reading and writing.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Register<T> Register<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenRegister<T>(CollectionKind.Register, store, options, isWriter: true));

    /// <summary>
    /// Opens a register for reading only. The node replicates it, and becomes leader only when no writer can.
    /// </summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public RegisterReader<T> RegisterReader<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenRegister<T>(CollectionKind.Register, store, options, isWriter: false));

    /// <summary>
    /// Opens a single replicated value that Rust nodes open as a <c>Cell</c>. It is a separate collection from a
    /// register of the same name.
    /// </summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Register<T> Cell<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenRegister<T>(CollectionKind.Cell, store, options, isWriter: true));

    /// <summary>
    /// Opens a cell for reading only. The node replicates it, and becomes leader only when no writer can.
    /// </summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public RegisterReader<T> CellReader<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenRegister<T>(CollectionKind.Cell, store, options, isWriter: false));

    /// <summary>Opens a replicated write-once value for reading and writing.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public Once<T> Once<T>(StoreId store, CollectionOptions? options = null) => new(OpenOnce<T>(store, options, isWriter: true));

    /// <summary>
    /// Opens a write-once value for reading only. The node replicates it, and becomes leader only when no writer can.
    /// </summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/*[not(self::remarks or self::example)]"/>
    public OnceReader<T> OnceReader<T>(StoreId store, CollectionOptions? options = null) =>
        new(OpenOnce<T>(store, options, isWriter: false));

    /// <summary>Opens a replicated priority queue for reading and writing.</summary>
    /// <typeparam name="TPriority">
    /// The type of the priorities: integers, strings, times, ids, or records and lists of those.
    /// </typeparam>
    /// <typeparam name="TKey">The type of the keys. Two keys are equal if their serialized bytes are equal.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="store">The name of the collection.</param>
    /// <param name="capacity">
    /// The maximum number of entries. All members must use the same value. The default is unbounded.
    /// </param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <returns>A handle. The method returns without waiting for other nodes.</returns>
    /// <exception cref="MosaikConfigurationException">
    /// An option is invalid, or a type cannot be used in this collection.
    /// </exception>
    /// <exception cref="NotSupportedException">
    /// A type cannot be serialized. The exception message names the unsupported type, field or property.
    /// </exception>
    /// <exception cref="NetworkClosedException">The node is shutting down.</exception>
    public PriorityQueue<TPriority, TKey, TValue> PriorityQueue<TPriority, TKey, TValue>(
        StoreId store, ulong capacity = ulong.MaxValue, CollectionOptions? options = null)
        where TPriority : notnull
        where TKey : notnull => new(OpenQueue<TPriority, TKey, TValue>(store, capacity, options, isWriter: true), capacity);

    /// <summary>
    /// Opens a priority queue for reading only. The node replicates it, and becomes leader only when no writer can.
    /// </summary>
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
            () => new MapCore(ValueForm<TKey>.Instance, values.ComparedForm), [typeof(TKey), typeof(TValue)], values, [KeyRole<TKey>("key")],
            MigrationPlan.Of<KeyValuePair<TKey, TValue>>(entry => MapCommands<TKey, TValue>.SetOne(entry, values), MapCommands<TKey, TValue>.ClearAll));
    }

    private Driver.CollectionHandle OpenVec<T>(StoreId store, CollectionOptions? options, bool isWriter)
    {
        var values = ValuesOf<T>(store, options?.Format);
        return Open(
            CollectionKind.Vec, store, options, isWriter, static () => new VecCore(), [typeof(T)], values, [],
            MigrationPlan.Of<T>(element => VecCommands<T>.Append(element, values), VecCommands<T>.ClearAll));
    }

    private Driver.CollectionHandle OpenSet<T>(StoreId store, CollectionOptions? options, bool isWriter)
    {
        OptionCheck.Require(
            options?.Format is null or { IsPostcard: true }, nameof(options.Format),
            "must not be set for a set: its elements are keys, which always use postcard. Use a map to store values in another format");
        RequireKey<T>(nameof(T));
        return Open(
            CollectionKind.Set, store, options, isWriter, static () => new SetCore(ValueForm<T>.Instance), [typeof(T)], values: null, [KeyRole<T>("element")],
            MigrationPlan.Of<T>(SetCommands<T>.AddOne, SetCommands<T>.ClearAll) with { IgnoresDuplicates = true });
    }

    private Driver.CollectionHandle OpenRegister<T>(CollectionKind kind, StoreId store, CollectionOptions? options, bool isWriter)
    {
        var values = ValuesOf<T>(store, options?.Format);
        return Open(
            kind, store, options, isWriter, () => new RegisterCore(values.ComparedForm), [typeof(T)], values, [],
            MigrationPlan.Of<T>(value => RegisterCommands<T>.Put(value, values), RegisterCommands<T>.ClearValue));
    }

    private Driver.CollectionHandle OpenOnce<T>(StoreId store, CollectionOptions? options, bool isWriter)
    {
        var values = ValuesOf<T>(store, options?.Format);
        return Open(
            CollectionKind.Once, store, options, isWriter, static () => new OnceCore(), [typeof(T)], values, [],
            MigrationPlan.Of<T>(value => OnceCommands<T>.Put(value, values), clear: null));
    }

    private Driver.CollectionHandle OpenQueue<TPriority, TKey, TValue>(
        StoreId store, ulong capacity, CollectionOptions? options, bool isWriter)
    {
        if (capacity == 0)
            Driver.CollectionsLog.NoCapacity(_logger, store);
        RequireKey<TKey>(nameof(TKey));
        var priorities = PrioritiesOf<TPriority, TKey>(store, options?.PriorityOrder ?? PriorityOrder.Unspecified);
        var values = ValuesOf<TValue>(store, options?.Format);
        return Open(
            CollectionKind.PriorityQueue with { Capacity = capacity }, store, options, isWriter,
            () => new QueueCore(priorities, ValueForm<TKey>.Instance, values.ComparedForm, capacity),
            [typeof(TPriority), typeof(TKey), typeof(TValue)], values, [KeyRole<TPriority>("priority"), KeyRole<TKey>("key")],
            MigrationPlan.Of<PriorityEntry<TPriority, TKey, TValue>>(
                entry => QueueCommands<TPriority, TKey, TValue>.SetOne(entry, values), QueueCommands<TPriority, TKey, TValue>.ClearAll));
    }

    private static (string, LayoutUse, PostcardConverter) KeyRole<T>(string role) => (role, LayoutUse.Key, ValueForm<T>.Instance.Converter);

    private static GroupLayouts? LayoutsOf((string, LayoutUse, PostcardConverter)[] keys, ValueCodec? values) =>
        (values is null ? Layout.OfTypesWithMembers(keys) : values.LayoutWith(keys)) is { } layout ? new(layout) : null;

    private ValueCodec<T> ValuesOf<T>(StoreId store, DatumFormat? format)
    {
        var values = ValueCodec.Create<T>(format ?? _context.DefaultFormat, store);
        values.Cache = _context.Policy.CopiesMutableValues && !Immutability.IsImmutable(typeof(T)) ? null : Decoded;
        return values;
    }

    /// <summary>
    /// Returns the type names from which the collection's id is derived. The value type comes last. If values use a format other than
    /// postcard, the format's name is used instead of the value type's name.
    /// </summary>
    private string[] NamesOf(Type[] types, ValueCodec? values) => values?.Format.WireName is { } format
        ? [.. types[..^1].Select(_names.Resolve), format]
        : Array.ConvertAll(types, _names.Resolve);
}
