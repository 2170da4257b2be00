using Mosaik.Collections.Driver;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Collections;

/// <summary>
/// A set of typed tables in one Raft group, with secondary indexes and with transactions across tables. Derive a class whose constructor
/// declares the tables and indexes, and open it with <c>AddDatabase</c> or <see cref="NetworkCollections.Database"/>.
/// </summary>
/// <remarks>The database is thread-safe. It owns its tables: disposing the database closes them, and disposing a table has no effect.</remarks>
public abstract partial class Database : IAsyncDisposable, IDisposable
{
    /// <summary>Creates the database.</summary>
    /// <param name="schema">The schema that Mosaik has passed to the derived class's constructor.</param>
    protected Database(DatabaseSchema schema)
    {
        ArgumentNullException.ThrowIfNull(schema);
        Schema = schema;
        schema.Bind(this);
    }

    /// <summary>Gets awaitable conditions. <c>When.Online()</c> also waits until all declared tables and indexes are usable.</summary>
    public CollectionWhen When => Schema.Handle.When;

    /// <summary>Gets the id of the group that replicates the database. The id does not depend on the tables.</summary>
    public GroupId GroupId => Schema.Handle.GroupId;

    internal DatabaseSchema Schema { get; }

    internal CollectionView View => Schema.Handle.View;

    internal CollectionInstance Instance => View.Instance;

    internal TableDriver Driver => TableDriver.Of(Instance);

    internal TransactionRunner Runner => Schema.Handle.Runner;

    /// <inheritdoc cref="CollectionReader.CatchUpAsync"/>
    public ValueTask<Revision> CatchUpAsync(CancellationToken cancellationToken = default) => Schema.Handle.CatchUpAsync(cancellationToken);

    /// <summary>Closes this object and its tables. The node leaves the group unless it has opened the database again.</summary>
    /// <returns>A task that completes when the database is closed.</returns>
    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return Schema.CloseAsync();
    }

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose()
    {
        GC.SuppressFinalize(this);
        NodeWork.Block(() => DisposeAsync().AsTask());
    }

    /// <inheritdoc cref="CollectionReader.State"/>
    internal DatabaseState ReadState() => DatabaseState.From(Schema.Handle.State);

    /// <inheritdoc cref="CollectionReader.WaitUntilCurrentAsync"/>
    internal ValueTask WaitUntilCurrentAsync(CancellationToken cancellationToken) => Schema.Handle.WaitUntilCurrentAsync(cancellationToken);

    /// <exception cref="ArgumentException">The table belongs to another database, or to none.</exception>
    internal DatabaseTableView GetView<TKey, TValue>(Table<TKey, TValue> table)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(table);
        return table.DatabaseView is { } view && view.Instance == Instance ? view : throw new ArgumentException(
            $"The table {table.StoreId:N} must belong to this node's database {Instance.StoreId:N}. Transactions and snapshots cannot include "
            + "standalone tables or other databases.", nameof(table));
    }
}
