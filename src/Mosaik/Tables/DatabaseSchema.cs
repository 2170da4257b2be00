using Mosaik.Collections.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>Declares the tables and indexes of a <see cref="Collections.Database"/>. It is valid only while the database's constructor runs.</summary>
/// <remarks>The cluster adds the tables and indexes that it lacks. It keeps those that a release does not declare.</remarks>
public sealed partial class DatabaseSchema
{
    private const int MaxNameLength = 64;

    private readonly CollectionHandleContext _context;
    private readonly List<DatabaseTableView> _tables = [];
    private readonly List<IndexBinding> _indexes = [];
    private readonly List<Action<SchemaDriver>> _migrations = [];
    private readonly DatabaseView _view;
    private Database? _database;
    private SchemaDriver? _driver;

    internal DatabaseSchema(CollectionHandleContext context)
    {
        _context = context;
        _view = new DatabaseView(context.Instance, context.Instance.StoreId);
        Handle = new DatabaseHandle(context with { View = _view });
    }

    internal DatabaseHandle Handle { get; }

    // The initializers of a class with a primary constructor run before the base constructor, so declarations must not read this.
    internal Database Database => _database ?? throw new InvalidOperationException("A database cannot be used until its constructor has returned.");

    /// <summary>Declares a table.</summary>
    /// <typeparam name="TKey">The key type: a string, integer, enum, Guid, date, time or byte array, or a tuple or record of those.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="name">The table's name, which has at most 64 letters, digits, dots, hyphens and underscores.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <returns>The table. Store it in a property of the database.</returns>
    /// <exception cref="MosaikConfigurationException">The name is invalid or was declared before, or the keys cannot be ordered.</exception>
    /// <exception cref="InvalidOperationException">The database's constructor has returned.</exception>
    public Table<TKey, TValue> Table<TKey, TValue>(string name, TableOptions? options = null)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(name);
        RequireValidName(name, nameof(name));
        if (options?.FormerName is { } formerName)
        {
            RequireValidName(formerName, nameof(options.FormerName));
            OptionCheck.Require(formerName != name, nameof(options.FormerName), $"must differ from the table's name \"{name}\"");
        }

        return AddTable<TKey, TValue>(name, options);
    }

    internal Table<TKey, TValue> AddTable<TKey, TValue>(string name, TableOptions? options = null)
        where TKey : notnull
    {
        ThrowIfCompleted();
        var storedName = options?.FormerName ?? name;
        OptionCheck.Require(
            !_tables.Exists(table => table.DeclaredName == name), nameof(name), $"must differ for each table, but \"{name}\" was declared twice");
        OptionCheck.Require(
            !_tables.Exists(table => table.Name == name || table.Name == storedName || table.DeclaredName == storedName), nameof(TableOptions.FormerName),
            $"must not be the name or the former name of another table, because a renamed table is stored under it. Check the table \"{name}\"");
        var view = _context.Collections.CreateTableView<TKey, TValue>(_context, storedName, options ?? new TableOptions(), alias: name);
        _tables.Add(view);
        var handle = CreateTable<TKey, TValue>(view);
        if (options?.Migration is { } migration)
            _migrations.Add(driver => _context.Collections.StartMigration(_context, driver, view, handle.Codec, migration, _sequenceCounters));
        return handle;
    }

    internal Table<TKey, TValue> CreateTable<TKey, TValue>(DatabaseTableView view)
        where TKey : notnull => new(_context with { View = view, Owner = Handle }) { Schema = this };

    /// <summary>Returns the handle of a postcard table that the caller adds to the catalog. The format must not follow the database's options.</summary>
    internal Table<TKey, TValue> CreateUndeclaredTable<TKey, TValue>(string name)
        where TKey : notnull
    {
        var view = _context.Collections.CreateTableView<TKey, TValue>(_context, name, new TableOptions { Format = DatumFormat.Postcard });
        view.Gate.Open();
        return CreateTable<TKey, TValue>(view);
    }

    internal void Bind(Database database)
    {
        if (_database is not null)
            throw new InvalidOperationException("A schema belongs to one database. Open each database with its own AddDatabase or Collections.Database call.");
        _database = database;
    }

    /// <summary>Closes the schema to further declarations, and starts reconciling it with the cluster's catalog.</summary>
    internal void Complete(Database? database)
    {
        if (database is null || !ReferenceEquals(database, _database))
            throw new InvalidOperationException("The function must return a new database that was constructed with the given schema.");
        _driver = SchemaRegistry.Of(_context.Instance).Add(_view, [.. _tables], [.. _indexes], _context.Collections.Marks, _context.Options.IgnoreLateWrites);
        var names = _tables.Select(static table => table.Name).Union(_tables.Select(static table => table.DeclaredName), StringComparer.Ordinal);
        _driver.AddMarks([.. names.Select(name => PeerMarks.GetFamily(name, _context.Options.Secret))], isMigration: false);
        _migrations.ForEach(start => start(_driver));
    }

    internal async ValueTask CloseAsync()
    {
        if (_driver is not null)
            await _driver.StopAsync().ConfigureAwait(false);
        await Handle.DisposeAsync().ConfigureAwait(false);
    }

    private static void RequireValidName(string name, string property) => OptionCheck.Require(
        name.Length is > 0 and <= MaxNameLength && name.All(static c => char.IsLetterOrDigit(c) || c is '.' or '-' or '_'), property,
        "of a table must have 1 to 64 letters, digits, dots, hyphens or underscores");

    private DatabaseTableView GetView<TKey, TValue>(Table<TKey, TValue> table)
        where TKey : notnull
    {
        ThrowIfCompleted();
        if (table is null)
            throw new ArgumentNullException(nameof(table), "A table must be declared and assigned before its indexes and sequences.");
        return table.Schema == this && table.DatabaseView is { } view
            ? view
            : throw new ArgumentException($"The table {table.StoreId:N} must have been declared with this schema's Table method.", nameof(table));
    }

    private void AddIndex<TKey, TValue>(Table<TKey, TValue> table, IndexBinding<TValue> index)
        where TKey : notnull
    {
        GetView(table);
        if (!_indexes.Exists(other => other.Definition.Id == index.Definition.Id))
            _indexes.Add(index);
    }

    private void ThrowIfCompleted()
    {
        if (_driver is not null)
            throw new InvalidOperationException(
                "Tables and indexes must be declared while the database's constructor runs. Write '{ get; } = schema.Table(...)' instead of "
                + "'=> schema.Table(...)', or assign the property in the constructor.");
    }
}
