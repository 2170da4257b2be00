using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <content>Opens tables.</content>
public sealed partial class NetworkCollections
{
    /// <summary>Opens a table: a replicated key-value store with ordered keys, expiration (TTL), transactions and a change feed.</summary>
    /// <remarks>
    /// A table needs a quorum, so set <see cref="NetworkOptions.Replicas"/>; use 1 for a single process. Values use the format in the
    /// options, if one is set. Otherwise they use the node's format, except that JSON is used instead of postcard. Rust nodes cannot join a
    /// table.
    /// </remarks>
    /// <typeparam name="TKey">The key type: a string, integer, enum, Guid, date, time or byte array, or a tuple or record of those.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <inheritdoc cref="Map{TKey, TValue}(StoreId, CollectionOptions?)" path="/param|/returns|/exception"/>
    public Table<TKey, TValue> Table<TKey, TValue>(StoreId store, CollectionOptions? options = null)
        where TKey : notnull
    {
        ValidateTableKey<TKey>(isRaw: options?.TypeNames is not null);
        var format = TableKind.Instance.ResolveFormat(options?.Format, _context.DefaultFormat);
        var codec = new RowCodec<TKey, TValue>(store, CreateValueCodec<TKey, TValue>(store, format));

        // A table has its own state machine (the last argument), so it needs no core for the state machine that other collections share.
        return new(Open(
            TableKind.Instance, store, options, isWriter: true, createCore: null,
            [typeof(TKey), typeof(TValue)], codec.ValueCodec, [DescribeKeyType<TKey>("key")], CreateMigrationPlan(codec, tableId: 0),
            (instance, signature) => new TableMachine(signature, new TableDriver(instance, Services, _logger)) { EmptyStartGuard = CreateGuard(instance) }));
    }

    private void ValidateTableKey<TKey>(bool isRaw)
    {
        ValidateKeyType<TKey>(nameof(TKey));
        try
        {
            // Creating the encoder checks that the keys can be ordered. The CLI sets TypeNames and uses raw bytes, so it skips the check.
            if (!isRaw)
                TableKeyEncoder.Create<TKey>();
        }
        catch (NotSupportedException error)
        {
            throw new MosaikConfigurationException(nameof(TKey), $"cannot be ordered: {error.Message.TrimEnd('.')}");
        }
    }
}
