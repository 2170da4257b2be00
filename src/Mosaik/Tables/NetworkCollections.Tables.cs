using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <content>Tables.</content>
public sealed partial class NetworkCollections
{
    /// <summary>Opens a table: a replicated key-value store with ordered keys, expiration (TTL), transactions and a change feed.</summary>
    /// <remarks>
    /// A table needs a quorum, so set <see cref="NetworkOptions.Replicas"/>; 1 serves a single process. Values are stored as JSON, unless the
    /// options name a format or the node's format is not postcard. Rust nodes cannot join a table.
    /// </remarks>
    /// <typeparam name="TKey">The type of the keys: a string, integer, enum, Guid, date, time or byte array, or a tuple or record of those.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/param|/returns|/exception"/>
    public Table<TKey, TValue> Table<TKey, TValue>(StoreId store, CollectionOptions? options = null)
        where TKey : notnull
    {
        OptionCheck.Require(
            (options is { HasExplicitSafety.Value: true } ? options.Safety : _context.DefaultSafety)?.Digest is not null, nameof(options.Safety),
            $"must be Majority or Strict for the table {store:N}, because transactions need a quorum. Set NetworkOptions.Replicas (Mosaik:Replicas) "
            + "to the number of replicas, or to 1 for a single process");
        RequireKey<TKey>(nameof(TKey));
        try
        {
            if (options?.TypeNames is null)
                KeyOrder.Of<TKey>();
        }
        catch (NotSupportedException error)
        {
            throw new MosaikConfigurationException(nameof(TKey), $"cannot be ordered: {error.Message.TrimEnd('.')}");
        }

        var codec = new RowCodec<TKey, TValue>(store, ValuesOf<TValue>(store, options?.Format ?? (_context.DefaultFormat.IsPostcard ? DatumFormat.Json() : null)));
        var plan = MigrationPlan.Of<KeyValuePair<TKey, TValue>>(
            row => new TableCommand.Copy(codec.Set(codec.SortKeyOf(row.Key), row.Key, row.Value, default)).Encode(), static _ => new TableCommand.Clear().Encode());
        return new(Open(CollectionKind.Table, store, options, isWriter: true, createCore: null, [typeof(TKey), typeof(TValue)], codec.Values, [KeyRole<TKey>("key")], plan));
    }

    /// <summary>Removes the ephemeral rows of this node from all tables, at the start of a graceful shutdown.</summary>
    internal Task ReleaseRowsAsync()
    {
        TableDriver[] tables;
        lock (_lock)
            tables = [.. _open.Values.Select(static instance => instance.TableDriver).OfType<TableDriver>()];
        return Task.WhenAll(tables.Select(static table => table.ReleaseRowsAsync()));
    }
}
