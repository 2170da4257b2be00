using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Declares that a collection gets its initial content from an earlier collection with another name, type or format. Set it as
/// <see cref="CollectionOptions.Migration"/> of the new collection.
/// </summary>
/// <remarks>
/// <para>
/// The items are copied once per cluster, as soon as no running replica writes to the source any more. A copy that is interrupted resumes.
/// Until it is complete, reads and writes of the new collection throw <see cref="CollectionOfflineException"/>. The source keeps its
/// items, and rejects writes from the start of the copy. It accepts writes again once all replicas have been rolled back.
/// </para>
/// <para>The conversion function can run several times and on any replica, so it must have no side effects.</para>
/// </remarks>
/// <example>
/// <code>
/// builder.Services.AddMosaik("shop").AddMap&lt;string, Customer&gt;("customers-2", options => options with
/// {
///     Migration = CollectionMigration.FromMap&lt;string, OldCustomer, Customer&gt;("customers", old => new Customer(old.Name)),
/// });
/// </code>
/// </example>
public sealed class CollectionMigration
{
    /// <summary>The fix that error messages suggest when the source collection exists with different types or a different format.</summary>
    internal const string SourceMismatchHint = "give the old type the members, the [WireName] and the Format of the previous release";

    private CollectionMigration(StoreId source, Type itemType) => (Source, ItemType) = (source, itemType);

    /// <summary>Gets the id of the collection that the items come from.</summary>
    public StoreId Source { get; }

    internal Type ItemType { get; }

    /// <summary>The type arguments of the source.</summary>
    internal Type[] SourceTypes { get; private init; } = [];

    /// <summary>
    /// Opens the source collection. The options argument comes from the .NET host's configuration, and is null without a host. The Boolean
    /// argument selects a writer (true) or a reader.
    /// </summary>
    internal Func<NetworkCollections, CollectionOptions?, bool, GroupId, CollectionReader> OpenSource { get; private init; } = null!; // set by Create

    /// <summary>
    /// Converts the source's items. Returns an <see cref="IEnumerable{T}"/> of pairs, each with an item of type <see cref="ItemType"/> and
    /// its optional expiration time.
    /// </summary>
    internal Func<CollectionReader, object> Convert { get; private init; } = null!; // set by Create

    /// <summary>Migrates a map to a new map with the same keys.</summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TOld">The type of the source's values. With postcard, it must keep the wire name that it had in the earlier release.</typeparam>
    /// <typeparam name="TNew">The type of the new values.</typeparam>
    /// <param name="source">The name of the old map.</param>
    /// <param name="convert">Converts one value.</param>
    /// <param name="configure">
    /// Applies the options with which the earlier release opened the source, such as its format. If null, the defaults apply.
    /// </param>
    /// <returns>The declaration.</returns>
    public static CollectionMigration FromMap<TKey, TOld, TNew>(
        StoreId source, Func<TOld, TNew> convert, Func<CollectionOptions, CollectionOptions>? configure = null)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(convert);
        return From(CollectionDefinition.Map<TKey, TOld>(source), map => map.Select(ConvertEntry), configure);

        KeyValuePair<TKey, TNew> ConvertEntry(KeyValuePair<TKey, TOld> entry)
        {
            try
            {
                return KeyValuePair.Create(entry.Key, convert(entry.Value));
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                throw new InvalidOperationException($"The value of the key {entry.Key} cannot be converted: {error.Message}", error);
            }
        }
    }

    /// <summary>Migrates a collection of any kind. The function can change keys, omit items and produce another kind of collection.</summary>
    /// <typeparam name="TWriter">The source's read-write handle.</typeparam>
    /// <typeparam name="TReader">The source's read-only handle.</typeparam>
    /// <typeparam name="TItem">
    /// The items of the new collection: <see cref="KeyValuePair{TKey, TValue}"/> for a map, <see cref="PriorityEntry{TPriority, TKey, TValue}"/> for
    /// a priority queue, and the element or value type otherwise.
    /// </typeparam>
    /// <param name="source">The old collection.</param>
    /// <param name="convert">Returns the new items for the old collection.</param>
    /// <param name="configure">Changes the source's options. Null leaves them unchanged.</param>
    /// <returns>The declaration.</returns>
    public static CollectionMigration From<TWriter, TReader, TItem>(
        CollectionDefinition<TWriter, TReader> source,
        Func<TReader, IEnumerable<TItem>> convert,
        Func<CollectionOptions, CollectionOptions>? configure = null)
        where TWriter : TReader
        where TReader : CollectionReader
    {
        ArgumentNullException.ThrowIfNull(source);
        ArgumentNullException.ThrowIfNull(convert);
        return Create(source, reader => convert(reader).Select(static item => (item, default(DateTimeOffset?))), configure);
    }

    internal static CollectionMigration Create<TWriter, TReader, TItem>(
        CollectionDefinition<TWriter, TReader> source,
        Func<TReader, IEnumerable<(TItem, DateTimeOffset?)>> convert,
        Func<CollectionOptions, CollectionOptions>? configure)
        where TWriter : TReader
        where TReader : CollectionReader => new(source.StoreId, typeof(TItem))
        {
            SourceTypes = typeof(TReader).GenericTypeArguments,
            OpenSource = (collections, hostOptions, isWriter, target) => source.Open(collections, isWriter, definitionOptions =>
            {
                var options = definitionOptions ?? hostOptions ?? new CollectionOptions();
                return (configure?.Invoke(options) ?? options) with
                {
                    AffectsReadiness = false,
                    AllowsEarlyReads = true,
                    KeepsSettings = true,
                    MigrationTargetId = target,
                    AllowEmptyStart = false, // the migration must not copy from a newly created, empty source
                    ConflictFix = SourceMismatchHint,
                };
            }),
            Convert = reader => convert((TReader)reader),
        };
}
