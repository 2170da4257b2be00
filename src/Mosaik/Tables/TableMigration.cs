using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>Creates a <see cref="CollectionMigration"/> whose source is a table.</summary>
public static class TableMigration
{
    /// <summary>Migrates a table. The function can change keys, omit or split rows, and produce another kind of collection.</summary>
    /// <remarks>
    /// Each new item inherits the expiration time of its source row. If any row has an expiration time, the new collection must therefore
    /// be a table. Ephemeral rows are not copied.
    /// </remarks>
    /// <typeparam name="TKey">The type of the source's keys.</typeparam>
    /// <typeparam name="TValue">The type of the source's values.</typeparam>
    /// <typeparam name="TItem">The items of the new collection, which are <see cref="KeyValuePair{TKey, TValue}"/> for a table or a map.</typeparam>
    /// <param name="source">The name of the old table.</param>
    /// <param name="convert">Returns the new items for one row.</param>
    /// <param name="configure">
    /// Applies the options with which the earlier release opened the source, such as its format. If null, the defaults apply.
    /// </param>
    /// <returns>The declaration.</returns>
    public static CollectionMigration From<TKey, TValue, TItem>(
        StoreId source, Func<TableRow<TKey, TValue>, IEnumerable<TItem>> convert, Func<CollectionOptions, CollectionOptions>? configure = null)
        where TKey : notnull => Create(source, static (collections, store, options) => collections.Table<TKey, TValue>(store, options), convert, configure);

    /// <summary>Migrates a table of a <see cref="Database"/> to a table with a new name, to another database, or to a standalone collection.</summary>
    /// <remarks>
    /// Remove the old table from the database's class. The old table keeps its rows until <c>mosaik database drop</c> removes it. Each new item
    /// inherits the expiration time of its source row. Ephemeral rows are not copied.
    /// </remarks>
    /// <typeparam name="TKey">The type of the source's keys.</typeparam>
    /// <typeparam name="TValue">The type of the source's values.</typeparam>
    /// <typeparam name="TItem">The items of the new collection, which are <see cref="KeyValuePair{TKey, TValue}"/> for a table or a map.</typeparam>
    /// <param name="database">The name of the database that has the old table.</param>
    /// <param name="table">The name of the old table.</param>
    /// <param name="convert">Returns the new items for one row.</param>
    /// <param name="configure">
    /// Applies the options of that database, and the format of the old table. If null, the defaults apply or, within one database, its own options.
    /// </param>
    /// <returns>The declaration.</returns>
    public static CollectionMigration FromDatabase<TKey, TValue, TItem>(
        StoreId database, string table, Func<TableRow<TKey, TValue>, IEnumerable<TItem>> convert, Func<CollectionOptions, CollectionOptions>? configure = null)
        where TKey : notnull
    {
        ArgumentException.ThrowIfNullOrEmpty(table);
        return Create(database, (collections, store, options) => collections.OpenSourceTable<TKey, TValue>(store, table, options ?? new()), convert, configure);
    }

    private static CollectionMigration Create<TKey, TValue, TItem>(
        StoreId source, Func<NetworkCollections, StoreId, CollectionOptions?, Table<TKey, TValue>> open,
        Func<TableRow<TKey, TValue>, IEnumerable<TItem>> convert, Func<CollectionOptions, CollectionOptions>? configure)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(convert);

        // Tables have no read-only handle type, so the reader is an ordinary handle that joins the group as an observer.
        var definition = new CollectionDefinition<Table<TKey, TValue>, Table<TKey, TValue>>(
            source, options: null, openWriter: open,
            openReader: (collections, store, options) => open(collections, store, (options ?? new()) with { Preference = Groups.LeadershipPreference.Observer }));
        return CollectionMigration.Create(
            definition, table => table.Where(static row => !row.IsEphemeral).SelectMany(convert, static (row, item) => (item, row.ExpiresAt)), configure);
    }
}
