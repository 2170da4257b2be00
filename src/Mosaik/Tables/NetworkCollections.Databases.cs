using Mosaik.Collections.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <content>Opens databases.</content>
public sealed partial class NetworkCollections
{
    /// <inheritdoc cref="SchemaRegistry.IsPending"/>
    internal bool HasPendingSchema =>
        Services.GetInstances<CollectionInstance>().Exists(static instance => instance.CustomStateMachine is TableMachine { Driver.Schemas.IsPending: true });

    /// <summary>Opens a database: typed tables in one Raft group, with secondary indexes and with transactions across tables.</summary>
    /// <remarks>
    /// A database needs a quorum, so set <see cref="NetworkOptions.Replicas"/>; use 1 for a single process. Opening a database again shares
    /// the replica, even with another class.
    /// </remarks>
    /// <typeparam name="T">The class that declares the tables and indexes.</typeparam>
    /// <param name="name">The database's name, which must be the same on all nodes.</param>
    /// <param name="create">Calls the class's constructor, as in <c>schema => new Shop(schema)</c>.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <returns>The database. Await <c>When.Online()</c> before a synchronous read.</returns>
    /// <exception cref="MosaikConfigurationException">An option, a table or an index is invalid.</exception>
    public T Database<T>(StoreId name, Func<DatabaseSchema, T> create, CollectionOptions? options = null)
        where T : Database
    {
        ArgumentNullException.ThrowIfNull(create);
        OptionCheck.Require(options?.Migration is null, nameof(options.Migration), "must not be set for a database. Set TableOptions.Migration for each table");
        var schema = new DatabaseSchema(OpenDatabase(name, options ?? new()));
        try
        {
            var database = create(schema);
            schema.Complete(database);
            return database;
        }
        catch
        {
            _context.Discovery.Driver.StartBackgroundTask(() => schema.CloseAsync().AsTask());
            throw;
        }
    }

    /// <summary>Opens a database without declaring anything, for the CLI.</summary>
    internal RawDatabase OpenRawDatabase(StoreId name, CollectionOptions? options) => Database(name, schema => new RawDatabase(schema, this), options);

    internal DatabaseTableView CreateTableView<TKey, TValue>(CollectionHandleContext database, string name, TableOptions options, string? alias = null)
    {
        ValidateTableKey<TKey>(isRaw: false);
        var format = TableKind.Instance.ResolveFormat(options.Format ?? database.Options.Format, _context.DefaultFormat);
        var codec = CreateValueCodec<TKey, TValue>(DatabaseTableView.GetStoreId(database.Instance, alias ?? name), format);
        if (!_context.Policy.AllowsSharedValues && !Immutability.IsImmutable(typeof(TValue)))
            codec.Cache = null; // other readers would see a modification that was never committed
        if (codec.Cache is null || (!_context.Policy.AllowsSharedValues && !Immutability.IsImmutable(typeof(TKey))))
            codec.KeyCache = null;
        var typeNames = GetTypeNames([typeof(TKey), typeof(TValue)], format);
        var key = DescribeKeyType<TKey>("key");
        var access = options.Migration is null ? TableAccess.Open : TableAccess.Filling;
        var layout = codec.CreateLayout([key]);
        SchemaLog.WarnIfOmitted(_logger, layout);
        var table = new CatalogTable(name, typeNames[0], format.Name, typeNames[1], layout?.Encoded.ToArray() ?? [], access);
        return new DatabaseTableView(database.Instance, table, alias)
        {
            Codec = codec,
            Options = options,
            Renderer = new(() => new ItemRenderer([("key", typeNames[0], key.Item3), ("value", typeNames[1], codec.Converter)])),
        };
    }

    private CollectionHandleContext OpenDatabase(StoreId name, CollectionOptions options)
    {
        _hasOpenedDatabase = true;
        var handle = Open(
            DatabaseKind.Instance, name, options with { TypeNames = DatabaseKind.WireNames }, isWriter: true, createCore: null,
            types: [], valueCodec: null, keyParts: [], migrationPlan: null!, // only a migration uses the plan
            (instance, signature) => new TableMachine(signature, new TableDriver(instance, Services, _logger)));
        if (options.AffectsReadiness)
            handle.Instance.Group.Readiness.AffectsReadiness = true; // the first handle may be the source of a migration
        return handle;
    }
}
