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
    /// <typeparam name="TKey">The type of the keys. Two keys are equal if their serialized members are equal.</typeparam>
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
    /// The type of the elements. Two elements are equal if their serialized members are equal.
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
    /// <typeparam name="TKey">The type of the keys. Two keys are equal if their serialized members are equal.</typeparam>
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
        where TKey : notnull => new(OpenPriorityQueue<TPriority, TKey, TValue>(store, capacity, options, isWriter: true), capacity);

    /// <summary>
    /// Opens a priority queue for reading only. The node replicates it, and becomes leader only when no writer can.
    /// </summary>
    /// <inheritdoc cref="PriorityQueue{TPriority, TKey, TValue}(StoreId, ulong, CollectionOptions?)"/>
    public PriorityQueueReader<TPriority, TKey, TValue> PriorityQueueReader<TPriority, TKey, TValue>(
        StoreId store, ulong capacity = ulong.MaxValue, CollectionOptions? options = null)
        where TPriority : notnull
        where TKey : notnull => new(OpenPriorityQueue<TPriority, TKey, TValue>(store, capacity, options, isWriter: false), capacity);

    // Each method below gives Open the specifics of one kind of collection:
    // - A factory for its state machine ("core"), which compares serialized bytes. CanonicalCodec gives equal keys equal bytes in postcard,
    //   the default binary format. ComparisonNormalizer does the same for the values in a compare-and-swap.
    // - Its types, from which the collection's id is derived. keyParts describes the types other than the value, for CreateLayouts.
    // - A MigrationPlan, which encodes the commands that fill the collection when its items are migrated from another collection.
    private Driver.CollectionHandleContext OpenMap<TKey, TValue>(StoreId store, CollectionOptions? options, bool isWriter)
    {
        ValidateKeyType<TKey>(nameof(TKey));
        Type[] types = [typeof(TKey), typeof(TValue)];
        var (valueCodec, formats) = ChooseCodec(CollectionKind.Map, store, options, types, CreateValueCodec<TKey, TValue>);
        MapCore CreateCore() => new(CanonicalCodec<TKey>.Instance, valueCodec.ComparisonNormalizer);
        return Open(
            CollectionKind.Map, store, options, isWriter, CreateCore, types, valueCodec, keyParts: [DescribeKeyType<TKey>("key")],
            MigrationPlan.Create<KeyValuePair<TKey, TValue>>(
                entry => MapCommands<TKey, TValue>.EncodeSet(entry, valueCodec), MapCommands<TKey, TValue>.EncodeClear),
            reopen: adopted => OpenMap<TKey, TValue>(store, adopted, isWriter), formats: formats,
            createCheck: CommandCheck.CreateFactory(CreateCore, (uint)MapCore.Command.Remove, Driver.KeyForms<TKey>.Instance));
    }

    private Driver.CollectionHandleContext OpenVec<T>(StoreId store, CollectionOptions? options, bool isWriter)
    {
        var (valueCodec, formats) = ChooseCodec(CollectionKind.Vec, store, options, [typeof(T)], CreateValueCodec<T>);
        return Open(
            CollectionKind.Vec, store, options, isWriter, static () => new VecCore(), [typeof(T)], valueCodec, keyParts: [],
            MigrationPlan.Create<T>(element => VecCommands<T>.EncodePushBack(element, valueCodec), VecCommands<T>.EncodeClear),
            reopen: adopted => OpenVec<T>(store, adopted, isWriter), formats: formats);
    }

    private Driver.CollectionHandleContext OpenSet<T>(StoreId store, CollectionOptions? options, bool isWriter)
    {
        OptionCheck.Require(
            options?.Format is null or { IsPostcard: true }, nameof(options.Format),
            "must not be set for a set: its elements are keys, which always use postcard. Use a map to store values in another format");
        ValidateKeyType<T>(nameof(T));
        static SetCore CreateCore() => new(CanonicalCodec<T>.Instance);
        return Open(
            CollectionKind.Set, store, options, isWriter, CreateCore, types: [typeof(T)], valueCodec: null, keyParts: [DescribeKeyType<T>("element")],
            MigrationPlan.Create<T>(SetCommands<T>.EncodeAdd, SetCommands<T>.EncodeClear) with { IgnoresDuplicates = true },
            reopen: adopted => OpenSet<T>(store, adopted, isWriter),
            createCheck: CommandCheck.CreateFactory(CreateCore, (uint)SetCore.Command.Remove, Driver.KeyForms<T>.Instance));
    }

    private Driver.CollectionHandleContext OpenRegister<T>(CollectionKind kind, StoreId store, CollectionOptions? options, bool isWriter)
    {
        var (valueCodec, formats) = ChooseCodec(kind, store, options, [typeof(T)], CreateValueCodec<T>);
        return Open(
            kind, store, options, isWriter, () => new RegisterCore(valueCodec.ComparisonNormalizer), [typeof(T)], valueCodec, keyParts: [],
            MigrationPlan.Create<T>(value => RegisterCommands<T>.EncodeWrite(value, valueCodec), RegisterCommands<T>.EncodeClear),
            reopen: adopted => OpenRegister<T>(kind, store, adopted, isWriter), formats: formats);
    }

    private Driver.CollectionHandleContext OpenOnce<T>(StoreId store, CollectionOptions? options, bool isWriter)
    {
        var (valueCodec, formats) = ChooseCodec(CollectionKind.Once, store, options, [typeof(T)], CreateValueCodec<T>);
        return Open(
            CollectionKind.Once, store, options, isWriter, static () => new OnceCore(), [typeof(T)], valueCodec, keyParts: [],
            MigrationPlan.Create<T>(value => OnceCommands<T>.EncodeWrite(value, valueCodec), encodeClear: null),
            reopen: adopted => OpenOnce<T>(store, adopted, isWriter), formats: formats);
    }

    private Driver.CollectionHandleContext OpenPriorityQueue<TPriority, TKey, TValue>(
        StoreId store, ulong capacity, CollectionOptions? options, bool isWriter)
    {
        if (capacity == 0)
            Driver.CollectionsLog.ZeroCapacity(_logger, store);
        ValidateKeyType<TKey>(nameof(TKey));
        var (priorityOrdering, priorityCheck) = CreatePriorityOrdering<TPriority>(options?.PriorityOrder ?? PriorityOrder.Unspecified);
        var kind = CollectionKind.PriorityQueue with { Capacity = capacity };
        Type[] types = [typeof(TPriority), typeof(TKey), typeof(TValue)];
        var (valueCodec, formats) = ChooseCodec(kind, store, options, types, CreateValueCodec<TKey, TValue>);
        QueueCore CreateCore() => new(priorityOrdering, CanonicalCodec<TKey>.Instance, valueCodec.ComparisonNormalizer, capacity);
        return Open(
            kind, store, options, isWriter, CreateCore, types, valueCodec, [DescribeKeyType<TPriority>("priority"), DescribeKeyType<TKey>("key")],
            MigrationPlan.Create<PriorityEntry<TPriority, TKey, TValue>>(
                entry => QueueCommands<TPriority, TKey, TValue>.EncodeSet(entry, valueCodec), QueueCommands<TPriority, TKey, TValue>.EncodeClear),
            reopen: adopted => OpenPriorityQueue<TPriority, TKey, TValue>(store, capacity, adopted, isWriter), formats: formats,
            createCheck: CommandCheck.CreateFactory(CreateCore, (uint)QueueCore.Command.Remove, Driver.KeyForms<TKey>.Instance, priorityCheck));
    }

    private static (string, LayoutUse, PostcardConverter) DescribeKeyType<T>(string role) => (role, LayoutUse.Key, CanonicalCodec<T>.Instance.Converter);

    /// <summary>Returns the layouts (schemas) of the key and value types, with which members detect incompatible releases.</summary>
    /// <returns>Null if no schema needs checking, as with primitive types.</returns>
    private static GroupLayouts? CreateLayouts((string, LayoutUse, PostcardConverter)[] keyParts, ValueCodec? valueCodec)
    {
        var layout = valueCodec is null ? Layout.CreateForCompositeTypes(keyParts) : valueCodec.CreateLayout(keyParts);
        return layout is null ? null : new GroupLayouts(layout);
    }

    internal ValueCodec<T> CreateValueCodec<T>(StoreId store, DatumFormat? format)
    {
        var valueCodec = ValueCodec.Create<T>(format ?? _context.DefaultFormat, store);
        _context.Initializers.Run(valueCodec.JsonContract);
        (valueCodec.Cache, valueCodec.PrototypeCache) = (GetDecodedCache<T>(), DecodedCache);
        return valueCodec;
    }

    /// <summary>Returns the cache through which readers share objects of a type, or null if each read needs its own copy.</summary>
    internal DecodedValueCache? GetDecodedCache<T>() => _context.Policy.AllowsSharedValues || Immutability.IsImmutable(typeof(T)) ? DecodedCache : null;

    private ValueCodec<TValue> CreateValueCodec<TKey, TValue>(StoreId store, DatumFormat? format)
    {
        var valueCodec = CreateValueCodec<TValue>(store, format);
        valueCodec.KeyCache = valueCodec.Cache is null ? null : GetDecodedCache<TKey>();
        return valueCodec;
    }

    /// <summary>
    /// Returns the type names from which the collection's id is derived. The value type comes last. If values use a format other than
    /// postcard, the format's name is used instead of the value type's name.
    /// </summary>
    private string[] GetTypeNames(Type[] types, DatumFormat? valueFormat) => valueFormat?.WireName is { } format
        ? [.. types[..^1].Select(_nameResolver.Resolve), format]
        : Array.ConvertAll(types, _nameResolver.Resolve);
}
