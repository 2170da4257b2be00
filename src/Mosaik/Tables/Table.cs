using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <summary>
/// A replicated key-value store with ordered keys, a time to live (TTL) and a revision for each row, serializable transactions and a change feed.
/// </summary>
/// <remarks>
/// Synchronous reads use this node's replica, which may be stale; <see cref="GetAsync"/> and <see cref="CollectionReader.CatchUpAsync"/> make
/// them linearizable. A write is applied once, even across a leader change. The handle is thread-safe.
/// </remarks>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed partial class Table<TKey, TValue> : CollectionReader, IReadOnlyCollection<TableRow<TKey, TValue>>
    where TKey : notnull
{
    // Every write is submitted as a Proposal: "if these reads are unchanged, apply these writes". Its result (ulong?) is the new revision,
    // 0 if nothing changed, or null after a conflict.
    //
    // Instance is this node's replica. It publishes immutable states, whose Items are the serialized rows. They are indexed by sort key, an
    // order-preserving encoding of the key. Synchronous reads share deserialized values through a cache; other reads bypass that cache.
    private readonly TableDriver _driver;
    private readonly TransactionRunner _runner;
    private readonly TimeSpan _writeTimeout;
    private readonly int _maxCommandBytes;

    internal Table(CollectionHandleContext handle)
        : base(handle)
    {
        _driver = TableDriver.Of(Instance);
        _writeTimeout = handle.Options.WriteTimeout;
        _maxCommandBytes = TableWriter.GetMaxCommandBytes(handle.Options);
        _runner = new TransactionRunner(View, _driver, handle.Collections.Context, _writeTimeout, _maxCommandBytes, ThrowIfDisposed);
        var warnings = IndexTypes.HasLocalOffset ? new QueryWarnings(Instance.Group.NodeContext, StoreId) : null;
        Codec = new RowCodec<TKey, TValue>(StoreId, GetValueCodec<TValue>())
        {
            TableName = DatabaseView?.DeclaredName ?? StoreId.Name ?? StoreId.ToString("S", null),
            TableId = View.TableId,
            Replica = _driver,
            OnLocalTime = warnings is null ? null : () => throw warnings.RefuseLocalTime("its key"),
        };
    }

    internal RowCodec<TKey, TValue> Codec { get; }

    /// <summary>The schema that has declared the table, or null for a standalone table.</summary>
    internal DatabaseSchema? Schema { get; init; }

    internal DatabaseTableView? DatabaseView => View as DatabaseTableView;

    private long QuorumTimeMs => Instance.Group.Time.QuorumTimeMs;

    /// <summary>Returns all rows of this node's replica, for several reads of one state. The call copies nothing.</summary>
    /// <returns>The snapshot.</returns>
    public TableSnapshot<TKey, TValue> Snapshot() => CreateSnapshot(DatabaseView?.GetCurrentState(ReadDatabaseState()) ?? State, Codec);

    /// <summary>Returns a snapshot that has every write that was acknowledged before the call, on any node. The call copies nothing.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The snapshot.</returns>
    /// <inheritdoc cref="CollectionReader.CatchUpAsync" path="/exception"/>
    public async ValueTask<TableSnapshot<TKey, TValue>> GetSnapshotAsync(CancellationToken cancellationToken = default)
    {
        await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return ReadCurrent(this, static (_, table) => table.Snapshot());
    }

    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.Find"/>
    public TableRow<TKey, TValue>? Find(TKey key)
    {
        TransactionGuard.CheckRead(Instance.Group.Quota); // the state reports only the reads of a database
        return State.Items.Find(Codec.EncodeSortKey(key)) is { } item ? new(item, Codec.ValueCodec, bypassesDecodeCache: false) : null;
    }

    /// <inheritdoc cref="TableTransaction{TKey, TValue}.ContainsKey"/>
    public bool ContainsKey(TKey key) => Find(key) is not null;

    /// <inheritdoc cref="TableTransaction{TKey, TValue}.TryGetValue"/>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var row = Find(key);
        value = row is null ? default : row.Value;
        return row is not null;
    }

    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.Range"/>
    public TableSnapshot<TKey, TValue> Range(TKey from, TKey to) => Snapshot().Range(from, to);

    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.StartingWith"/>
    public TableSnapshot<TKey, TValue> StartingWith<TPrefix>(TPrefix prefix) => Snapshot().StartingWith(prefix);

    /// <summary>Reads a row linearizably: the result reflects every write that was acknowledged before the call, on any node.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The row, or null if there is none.</returns>
    /// <exception cref="CollectionOfflineException">No leader confirmed the state in time.</exception>
    public async ValueTask<TableRow<TKey, TValue>?> GetAsync(TKey key, CancellationToken cancellationToken = default)
    {
        var sortKey = Codec.EncodeSortKey(key);
        await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        var item = ReadCurrent(sortKey, static (state, wanted) => state.Items.Find(wanted));
        if (item is null)
            return null;
        if (item.IsOverdue(QuorumTimeMs)) // the row looks expired, but the leader's clock decides, which takes a transaction
            return await TransactAsync(transaction => transaction.Find(key), cancellationToken).ConfigureAwait(false);
        return new TableRow<TKey, TValue>(item, Codec.ValueCodec, bypassesDecodeCache: true);
    }

    /// <summary>Adds or replaces a row.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, which must not be null.</param>
    /// <param name="lifetime">When the row expires. By default it never does; <see cref="RowLifetime.Unchanged"/> keeps its time to live.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The new revision of the row.</returns>
    /// <exception cref="TableLimitException">The key or the value is too large.</exception>
    /// <exception cref="DuplicateKeyException">Another row has the same key in a unique index of the database.</exception>
    /// <exception cref="CollectionEncodingException">The value cannot be serialized.</exception>
    /// <exception cref="CollectionOfflineException">No leader committed the write within <see cref="CollectionOptions.WriteTimeout"/>.</exception>
    /// <exception cref="CollectionClosedException">The table was closed or has failed, or the node is shutting down.</exception>
    public async ValueTask<Revision> SetAsync(TKey key, TValue value, RowLifetime lifetime = default, CancellationToken cancellationToken = default)
    {
        var write = Codec.EncodeSet(Codec.EncodeSortKey(key), key, value, lifetime);
        var revision = await WriteAsync(write, expected: null, cancellationToken).ConfigureAwait(false);
        return new Revision(revision ?? 0); // an unconditional write cannot conflict
    }

    /// <summary>Adds a row if the key does not exist.</summary>
    /// <returns>True if the row was added.</returns>
    /// <inheritdoc cref="SetAsync"/>
    public async ValueTask<bool> TryAddAsync(TKey key, TValue value, RowLifetime lifetime = default, CancellationToken cancellationToken = default) =>
        await CompareAndSetAsync(key, expected: default, value, lifetime, cancellationToken).ConfigureAwait(false) is not null;

    /// <summary>Reads the value of a key linearizably, and adds a row if there is none. Racing callers all receive the stored value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="make">The value factory. It is called at most once and must not return null.</param>
    /// <param name="lifetime">When an added row expires. By default it never does.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The existing or added value.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public async ValueTask<TValue> GetOrAddAsync(
        TKey key, Func<TKey, CancellationToken, ValueTask<TValue>> make, RowLifetime lifetime = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(make);
        if (await GetAsync(key, cancellationToken).ConfigureAwait(false) is { } row)
            return row.Value;
        var value = await make(key, cancellationToken).ConfigureAwait(false);
        return await TransactAsync(AddIfAbsent, cancellationToken).ConfigureAwait(false);

        TValue AddIfAbsent(TableTransaction<TKey, TValue> transaction)
        {
            if (transaction.TryGetValue(key, out var storedValue))
                return storedValue;
            transaction.Set(key, value, lifetime);
            return value;
        }
    }

    /// <summary>
    /// Sets a row if its revision equals the expected revision (compare-and-swap). Unknown fields, which another version of the application
    /// has stored in the value, are preserved.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="expected">The revision that the row must have. With the default value, 0, the row must not exist.</param>
    /// <param name="value">The value, which must not be null.</param>
    /// <param name="lifetime">When the row expires. By default it never does; <see cref="RowLifetime.Unchanged"/> keeps its time to live.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The new revision of the row, or null if the comparison failed.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public async ValueTask<Revision?> CompareAndSetAsync(
        TKey key, Revision expected, TValue value, RowLifetime lifetime = default, CancellationToken cancellationToken = default)
    {
        // Unknown fields are copied from the expected row. The caller may have read that row on another node, so catch up first if
        // necessary.
        var sortKey = Codec.EncodeSortKey(key);
        if (expected > LocalRevision || (expected != default && View.IsMigrating))
            await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        var write = Codec.EncodeSet(sortKey, key, value, lifetime, expected == default ? null : FindOriginalRow(View, sortKey, expected));
        var revision = await WriteAsync(write, expected, cancellationToken).ConfigureAwait(false);
        return revision is null ? null : new Revision(revision.Value);

        [MethodImpl(MethodImplOptions.NoInlining)] // for the reason given at ReadCurrent
        static TableItem? FindOriginalRow(CollectionView view, byte[] sortKey, Revision expected) =>
            view.State.Items.Find(sortKey) is { } row && row.Revision == expected.Value ? row : null;
    }

    /// <summary>Removes a row.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>
    /// True if the row existed. This includes an expired ephemeral row that would have been restored when its process reconnected.
    /// </returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public async ValueTask<bool> RemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        await WriteAsync(Codec.EncodeRemoveOrTouch(WriteKind.Remove, key), expected: null, cancellationToken).ConfigureAwait(false) > 0;

    /// <inheritdoc cref="RemoveAsync"/>
    public ValueTask<bool> TryRemoveAsync(TKey key, CancellationToken cancellationToken = default) => RemoveAsync(key, cancellationToken);

    /// <summary>
    /// Removes all rows atomically. Ephemeral rows that have expired because their process is disconnected are not affected, and are still
    /// restored when that process reconnects.
    /// </summary>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>A revision of the table that includes the removal.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public async ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default)
    {
        await CommitAsync(DatabaseView is null ? TableWriter.ClearSentinel : WireKey.CreateClear(id: 0), _writeTimeout, cancellationToken).ConfigureAwait(false);
        return LocalRevision;
    }

    /// <summary>Removes a row if its revision equals the expected revision.</summary>
    /// <param name="key">The key.</param>
    /// <param name="expected">The revision that the row must have. With the default value, 0, the row must not exist.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>False if the comparison failed.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public async ValueTask<bool> CompareAndRemoveAsync(TKey key, Revision expected, CancellationToken cancellationToken = default) =>
        await WriteAsync(Codec.EncodeRemoveOrTouch(WriteKind.Remove, key), expected, cancellationToken).ConfigureAwait(false) is not null;

    /// <summary>Renews or replaces the lifetime of a row. The row keeps its value, and gets a new revision.</summary>
    /// <param name="key">The key.</param>
    /// <param name="lifetime">The new lifetime.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>False if the row does not exist or has already expired.</returns>
    /// <inheritdoc cref="SetAsync" path="/exception"/>
    public async ValueTask<bool> TouchAsync(TKey key, RowLifetime lifetime, CancellationToken cancellationToken = default) =>
        await WriteAsync(Codec.EncodeRemoveOrTouch(WriteKind.Touch, key, lifetime), expected: null, cancellationToken).ConfigureAwait(false) > 0;

    /// <summary>
    /// Watches the table. The feed delivers the latest change of each key after a checkpoint, in revision order, and then waits for more.
    /// It is not a full history: if a key changes several times, only the last change may be delivered.
    /// </summary>
    /// <param name="after">
    /// The checkpoint to resume from. The feed starts with <see cref="TableChangeKind.Reset"/> and all rows if the checkpoint is the
    /// default value, is too old, or is newer than the backup from which the table was restored. A reader that falls too far behind also
    /// gets a reset.
    /// </param>
    /// <param name="cancellationToken">Stops the feed.</param>
    /// <returns>The changes. During an outage, the feed waits instead of failing.</returns>
    /// <exception cref="CollectionClosedException">The table was closed or has failed, or the node is shutting down.</exception>
    public IAsyncEnumerable<TableChange<TKey, TValue>> WatchAsync(TableCheckpoint after = default, CancellationToken cancellationToken = default) =>
        ReleaseStackOnExit(EnumerateChangesAsync(after, cancellationToken));

    private async IAsyncEnumerable<TableChange<TKey, TValue>> EnumerateChangesAsync(
        TableCheckpoint after, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        ThrowIfDisposed();

        // Catch up first. A checkpoint from another member may be ahead of this replica, which would look like a restore from backup and
        // cause an unnecessary reset. The timeout is long because the feed must outlast an outage.
        await When.Online().WaitAsync(cancellationToken).ConfigureAwait(false);
        await Instance.ReadBarrier.WaitAsync(TimeSpan.FromDays(1), cancellationToken).ConfigureAwait(false);
        await foreach (var (previousState, currentState) in WatchStatesAsync(cancellationToken).ConfigureAwait(false))
        {
            var state = TableState.FromPublishedState(currentState);
            if (currentState == CollectionState.Unloaded)
                continue; // the replica has released its rows to make space for an incoming snapshot
            foreach (var (item, checkpoint) in state.GetChangesAfter(after, previousState as TableState))
            {
                cancellationToken.ThrowIfCancellationRequested();
                var row = item is null ? null : new TableRow<TKey, TValue>(item, Codec.ValueCodec, bypassesDecodeCache: true);
                yield return new TableChange<TKey, TValue>(row, checkpoint); // a change without a row is a reset
            }

            after = state.Checkpoint;
        }
    }

    /// <summary>Enumerates a snapshot of this node's replica, in key order.</summary>
    /// <returns>The enumerator.</returns>
    public IEnumerator<TableRow<TKey, TValue>> GetEnumerator() => Snapshot().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Submits a transaction. The caller must have checked its size limits.</summary>
    /// <inheritdoc cref="TableWriter.SubmitAsync" path="/summary"/>
    internal ValueTask<ulong?> CommitAsync(Proposal proposal, TimeSpan timeout, CancellationToken cancellationToken) =>
        _runner.CommitAsync(proposal, timeout, cancellationToken);

    /// <summary>Like <see cref="CollectionReader.State"/>, but returns the whole database. The table must belong to a database.</summary>
    internal DatabaseState ReadDatabaseState()
    {
        EnforceReadScope();
        return ((DatabaseTableView)View).ReadDatabase();
    }

    private static TableSnapshot<TKey, TValue> CreateSnapshot(CollectionState state, RowCodec<TKey, TValue> codec) =>
        TableSnapshot<TKey, TValue>.Create(state.Items, RowSpan.Between(0, state.Items.Count), codec, TableState.FromPublishedState(state).Checkpoint);

    // Commits a single write. It is unconditional if the expected revision is null.
    private ValueTask<ulong?> WriteAsync(RowWrite write, Revision? expected, CancellationToken cancellationToken)
    {
        var proposal = new Proposal(expected is { } revision ? [ReadCondition.FromKey(write.SortKey, revision.Value)] : [], [write]);
        TableLimits.ValidateCommandSize(StoreId, proposal.CountBytes(), _maxCommandBytes);
        return CommitAsync(proposal, _writeTimeout, cancellationToken);
    }
}
