using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Collections;

/// <summary>
/// The base class of all collection handles, both read-only and read-write. Synchronous reads use this node's latest state, which may be
/// stale. They take no lock, never wait, and work while offline and after the handle is closed. If the collection has failed on this node,
/// reads throw <see cref="CollectionClosedException"/>.
/// </summary>
/// <remarks>
/// In a host's requests and handlers, synchronous reads of a collection with a quorum are current. Handles are thread-safe. The node leaves
/// the collection when its last handle is disposed.
/// </remarks>
public abstract partial class CollectionReader : IAsyncDisposable, IDisposable
{
    // Despite its name, this class also has the write path of the read-write subclasses. Every Submit method takes the same steps:
    // 1. Call "encode" to turn the caller's "arguments" into a command. Later steps need the arguments only for exceptions. The overloads
    //    with a "codec" pass it to "encode", so that the caller needs no closure.
    // 2. Reserve memory quota for the command.
    // 3. Wait for a running migration, which fills this collection with the items of an older collection.
    //    If the types need a CommandCheck, also wait for the current state, and check the command.
    // 4. Commit the command in the collection's Raft group. The command's log index is the collection's new revision.
    private readonly CollectionHandleContext _handle;
    private readonly CheckedWrites? _checkedWrites;
    private int _disposed;

    private protected CollectionReader(CollectionHandleContext handle)
    {
        _handle = handle;
        _checkedWrites = handle.CreateCheck is { } createCheck ? new(this, handle.Collections.Context, handle.Options.WriteTimeout, createCheck) : null;
        When = new CollectionWhen(Instance, handle.View);
    }

    /// <summary>Gets the id of the collection, which is derived from its name.</summary>
    public StoreId StoreId => View.StoreId;

    /// <summary>
    /// Gets the id of the group that replicates the collection. Different types or options give a different id.
    /// </summary>
    public GroupId GroupId => Instance.Group.Id;

    /// <summary>Gets the revision that local reads currently see.</summary>
    public Revision Revision
    {
        get
        {
            EnforceReadScope();
            return LocalRevision;
        }
    }

    /// <summary>Gets the number of items. Like any local read, it throws <see cref="CollectionOfflineException"/> until the collection has been online.</summary>
    public int Count => State.Items.Count;

    /// <summary>Gets whether the collection has no items on this node.</summary>
    public bool IsEmpty => Count == 0;

    /// <summary>Gets awaitable conditions of the collection, such as <c>When.Online()</c>.</summary>
    public CollectionWhen When { get; }

    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.MissingVoters"/>
    public string? MissingVoters => Instance.Group.MissingVoters;

    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.HasSettled"/>
    public bool HasSettled => Instance.Group.HasSettled;

    /// <summary>
    /// Gets a task that completes when the collection stops on this node. It faults with
    /// <see cref="GroupTerminatedException"/> if an error, such as a disk failure, stopped it.
    /// </summary>
    public Task Completion => field ??= Instance.FollowsWriters ? FollowCompletionAsync() : Instance.Group.WaitUntilStoppedAsync();

    /// <inheritdoc cref="Group{TCommand, TQuery, TResult}.IsAwaitingReplicas"/>
    internal bool IsAwaitingReplicas => Instance.Group.IsAwaitingReplicas;

    /// <summary>The local replica, which all handles of the collection share. Exposes <see cref="Instance"/> to other classes.</summary>
    internal CollectionInstance SharedInstance => Instance;

    private protected CollectionInstance Instance => _handle.Instance.Latest;

    internal CollectionView View => _handle.View ?? Instance.View;

    /// <summary>
    /// Whether writes accumulate, as appends to a list do. If such a write is applied on both sides of a partition, it appears twice after
    /// the merge.
    /// </summary>
    private protected virtual bool HasCumulativeWrites => false;

    private protected int MaxCommandBytes => CommandEncoder.GetLimit(_handle.Options.MaxCommandBytes);

    private RetrySettings WriteRetry => new(_handle.Options.WriteTimeout, RetryPolicy.IfNotExecuted, IsCumulative: HasCumulativeWrites);

    /// <summary>The local state for an application's read. Unlike <c>Instance.PublishedState</c>, it throws if reads are not allowed.</summary>
    internal CollectionState State
    {
        get
        {
            EnforceReadScope();
            return View.ReadState();
        }
    }

    /// <summary>The revision for the result of a write, which must not wait for a <see cref="ReadScope"/>.</summary>
    private protected Revision LocalRevision => new(Instance.PublishedState.Revision);

    /// <summary>Returns the layout (schema) of the types that the other members use, or null if it is unknown. The CLI uses it.</summary>
    internal ValueTask<Postcard.Layouts.Layout?> GetPeerLayoutAsync() => View.GetPeerLayoutAsync();

    /// <summary>
    /// Waits until this replica has every write that was acknowledged before the call, on any node. Reads that follow the call see those writes.
    /// </summary>
    /// <remarks>
    /// The read is linearizable under <c>Safety.Majority</c> and <c>Safety.Strict</c>. Under <c>Safety.Available</c>, it does not see
    /// writes on the other side of a network partition. The call costs one round trip to the leader and writes nothing to the log.
    /// Concurrent calls on a node share the round trip. During a leader change, the call retries for
    /// <see cref="CollectionOptions.WriteTimeout"/>.
    /// </remarks>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The revision of this replica after the wait.</returns>
    /// <exception cref="CollectionOfflineException">No leader confirmed the state in time.</exception>
    /// <exception cref="CollectionClosedException">
    /// The collection was closed or has failed, or the node is shutting down.
    /// </exception>
    public async ValueTask<Revision> CatchUpAsync(CancellationToken cancellationToken = default)
    {
        await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return new(ReadCurrent(this, static (state, reader) => reader.View.TableId == 0 ? state.Revision : reader.LocalRevision.Value));
    }

    /// <summary>Closes this handle. Other handles to the same collection stay open. A table of a database stays open until its database is closed.</summary>
    /// <returns>
    /// A task that completes when the handle is closed. The last handle also leaves the collection, usually within a
    /// second.
    /// </returns>
    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        if (_handle.Owner is not null || Interlocked.Exchange(ref _disposed, 1) != 0)
            return;
        if (_checkedWrites is not null)
            await _checkedWrites.DrainAsync(_handle.Collections.Context.TimeProvider).ConfigureAwait(false);
        Instance.AdjustWriterCount(_handle.Preference, -1); // does nothing for a read-only handle, whose preference is null
        await _handle.Collections.Services.ReleaseAsync(Instance).ConfigureAwait(false);
    }

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose()
    {
        GC.SuppressFinalize(this);
        NodeWork.Block(() => DisposeAsync().AsTask());
    }

    /// <summary>Returns the value codec, or null while the collection may still adopt another format.</summary>
    private protected ValueCodec<T>? GetFixedValueCodec<T>() =>
        Instance is { FollowsWriters: false, Group.Options.FormatSwitch: null or { IsFinal: true } } ? GetValueCodec<T>() : null;

    /// <summary>Returns the value codec. Do not call it for a set, which has only keys.</summary>
    private protected ValueCodec<T> GetValueCodec<T>() => (ValueCodec<T>)View.Codec!; // a handle has the same value type as its instance

    /// <summary>Waits until the state contains every write acknowledged before the call.</summary>
    internal ValueTask WaitUntilCurrentAsync(CancellationToken cancellationToken) =>
        AwaitBarrierAsync(requiresOpenHandle: true, _handle.Options.WriteTimeout, cancellationToken);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    internal async ValueTask AwaitBarrierAsync(bool requiresOpenHandle, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (requiresOpenHandle)
            ThrowIfDisposed();
        cancellationToken.ThrowIfCancellationRequested();
        TransactionGuard.CheckRead(Instance.Group.Quota);
        if (View.MigrationGate is { IsOpen: false } gate) // a migration is still filling the collection: queue a no-op to wait for it
            await gate.RunWhenOpenAsync(default(Unit), static () => default(ValueTask<Unit>), timeout, cancellationToken).ConfigureAwait(false);
        var instance = Instance;
        try
        {
            await instance.ReadBarrier.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (CollectionClosedException) when (instance.Successor is not null) // the reader has moved to its writers' group
        {
            await AwaitBarrierAsync(requiresOpenHandle, timeout, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Reads the state for an async method, whose own stack frame must not reference the state.</summary>
    /// <remarks>
    /// The caller's continuation runs on top of that frame. If it then blocks, as <c>app.Run()</c> does, the frame would keep this version of
    /// every item alive, and the collection would need twice its memory.
    /// </remarks>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private protected TResult ReadCurrent<TArgument, TResult>(TArgument argument, Func<CollectionState, TArgument, TResult> read) => read(State, argument);

    private protected StoredItem? FindCurrent<TKey>(TKey key) =>
        ReadCurrent(key, static (state, wanted) => StoredItemReader.TryFind(state, wanted, out var item) ? item : null);

    private protected StoredItem? FindCurrentAt(long index) =>
        ReadCurrent(index, static (state, at) => at >= 0 && at < state.Items.Count ? state.Items[(int)at] : null);

    /// <summary>Encodes and submits a write before returning. The task completes when the write is committed.</summary>
    private protected ValueTask<Revision> SubmitAsync<TArguments>(
        Func<TArguments, byte[]> encode, TArguments arguments, CancellationToken cancellationToken) =>
        ExecuteAsync(Encode(encode, arguments), format: null, arguments, cancellationToken);

    private protected ValueTask<Revision> SubmitAsync<TArguments, TValue>(
        Func<TArguments, ValueCodec<TValue>, byte[]> encode, ValueCodec<TValue> codec, TArguments arguments, CancellationToken cancellationToken) =>
        ExecuteAsync(Encode(encode, codec, arguments), codec.Format, arguments, cancellationToken);

    /// <summary>Submits a write that <paramref name="encode"/> places in a log entry's buffer, so that the leader need not copy it.</summary>
    private protected ValueTask<Revision> SubmitAsLogEntryAsync<TArguments, TValue>(
        Func<TArguments, ValueCodec<TValue>, ReadOnlyMemory<byte>> encode, ValueCodec<TValue> codec, TArguments arguments,
        CancellationToken cancellationToken) =>
        ExecuteAsync(EncodeAndValidate(encode, codec, arguments), codec.Format, arguments, cancellationToken);

    /// <summary>
    /// Submits a conditional write and returns whether it took effect. <paramref name="rebuild"/> supplies the command for each retry, so
    /// that the caller can replace a write that is no longer wanted.
    /// </summary>
    private protected ValueTask<bool> SubmitConditionalAsync<TArguments>(
        Func<TArguments, byte[]> encode, TArguments arguments, CancellationToken cancellationToken, DatumFormat? format = null,
        Func<ReadOnlyMemory<byte>[]>? rebuild = null) =>
        GetReplyAsync(ExecuteWithReplyAsync(Encode(encode, arguments), format, arguments, cancellationToken, rebuild));

    private protected ValueTask<bool> SubmitConditionalAsync<TArguments, TValue>(
        Func<TArguments, ValueCodec<TValue>, byte[]> encode, ValueCodec<TValue> codec, TArguments arguments, CancellationToken cancellationToken) =>
        GetReplyAsync(ExecuteWithReplyAsync(Encode(encode, codec, arguments), codec.Format, arguments, cancellationToken));

    /// <summary>Submits a batch as one write. An empty batch is not submitted.</summary>
    private protected ValueTask<Revision> SubmitManyAsync<T>(
        Func<IReadOnlyList<T>, byte[]> encode, IEnumerable<T> items, CancellationToken cancellationToken, DatumFormat? format = null)
    {
        ArgumentNullException.ThrowIfNull(items);
        IReadOnlyList<T> list = [.. items];
        return list.Count == 0 ? new ValueTask<Revision>(LocalRevision) : ExecuteAsync(Encode(encode, list), format, list, cancellationToken, list.Count);
    }

    private protected ValueTask<Revision> SubmitManyAsync<T, TValue>(
        Func<IReadOnlyList<T>, ValueCodec<TValue>, byte[]> encode, ValueCodec<TValue> codec, IEnumerable<T> items, CancellationToken cancellationToken) =>
        SubmitManyAsync(list => encode(list, codec), items, cancellationToken, codec.Format);

    private protected IAsyncEnumerable<T> WatchUpdatesAsync<T>(Func<CollectionState?, CollectionState, T> createUpdate, CancellationToken cancellationToken)
    {
        return ReleaseStackOnExit(EnumerateAsync(cancellationToken));

        async IAsyncEnumerable<T> EnumerateAsync([EnumeratorCancellation] CancellationToken token)
        {
            await foreach (var (before, after) in WatchStatesAsync(token).ConfigureAwait(false))
                yield return createUpdate(before, after);
        }
    }

    // The wrapper resumes its caller on the thread pool, which would take a simulation off its scheduler.
    private protected IAsyncEnumerable<T> ReleaseStackOnExit<T>(IAsyncEnumerable<T> watch) =>
        _handle.Collections.Context.Scheduler == TaskScheduler.Default ? new StackReleasingWatch<T>(watch) : watch;

    /// <summary>Yields the current state, and then the latest state after each change, paired with the previously yielded state.</summary>
    private protected async IAsyncEnumerable<(CollectionState? Before, CollectionState After)> WatchStatesAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        if (Instance.IsLoading)
            await When.Online().WaitAsync(cancellationToken).ConfigureAwait(false);
        CollectionState? previousState = null;
        while (true)
        {
            var nextUpdate = When.Updated(); // created before the state is read, so that no update is missed
            Instance.ThrowIfFailed();
            var isMigrating = View.IsMigrating; // read this first: a state that is read during a migration may be incomplete
            var currentState = View.WatchedState;
            if (currentState == CollectionState.Unloaded)
            {
                // The replica has discarded its state to free memory until a snapshot is loaded. Most watches must keep the previous
                // state, to report old values. A table's watch can resume without that state, and releases it.
                if (Instance.CustomStateMachine is { ResumesWatchWithoutState: true })
                {
                    previousState = null;
                    yield return (null, currentState);
                }

                await nextUpdate.WaitAsync(cancellationToken).ConfigureAwait(false);
                continue;
            }

            if (isMigrating || Instance.BlockingSuspension is not null)
            {
                // A watch pauses during a migration, and while this node is suspended from the group, as after a configuration conflict.
                await When.FromGroup(when => GroupCondition.Create(when.Status, s => s.Suspension is null && !View.IsMigrating))
                    .WaitAsync(cancellationToken).ConfigureAwait(false);
                continue;
            }

            if (previousState is null || !currentState.HasSameItemsAs(previousState))
            {
                yield return (previousState, currentState);
                previousState = currentState;
            }

            await nextUpdate.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    [SuppressMessage("Maintainability", "CA1513", Justification = "ThrowIf would report the generic type's name instead of the collection's name")]
    private protected void ThrowIfDisposed()
    {
        if (Volatile.Read(ref (_handle.Owner ?? this)._disposed) != 0)
            throw new ObjectDisposedException($"{GetType().Name.Split('`')[0]} {StoreId:S}");
    }

    // Integrations such as live settings must read while offline. The application's own handle of the same collection is not exempt.
    private protected void EnforceReadScope()
    {
        if (_handle.View is not null) // only a database and its tables have their own views
            TransactionGuard.CheckRead(Instance.Group.Quota);
        if (!_handle.Options.AllowsEarlyReads)
            ReadScope.Enforce(Instance.ReadBarrier);
    }

    private async Task FollowCompletionAsync()
    {
        for (var instance = Instance; instance is not null; instance = (CollectionInstance?)instance.Successor)
            await instance.Group.WaitUntilStoppedAsync().ConfigureAwait(false);
    }

    private Reservation ReserveQuota(ReadOnlyMemory<byte> command, int itemCount)
    {
        // If this cheap upper bound does not fit, the quota calls getGrowth, which estimates more closely on a scratch state machine.
        var maxGrowthBytes = command.Length + ((long)itemCount * CollectionCore.MaxItemOverhead);
        return Instance.Group.Quota.Reserve(maxGrowthBytes, state: (Instance, command), getGrowth: static write =>
            write.Instance.CreateCore!().EstimateGrowth(write.command, write.Instance.PublishedState)); // null only for tables, which never get here
    }

    // "submit" is one of the group's ExecuteEncoded methods. Their first argument is the unencoded command; collections have none and pass [].
    private async ValueTask<T> SubmitLaterAsync<TArguments, T>(
        ReadOnlyMemory<byte> command, TArguments arguments, Func<byte[], ReadOnlyMemory<byte>, RetrySettings, CancellationToken, ValueTask<T>> submit,
        RetrySettings retry, CancellationToken cancellationToken)
    {
        if (_checkedWrites is null)
        {
            return await Instance.MigrationGate!.RunWhenOpenAsync( // the gate is set while migrating
                arguments, () => submit([], command, retry, cancellationToken), retry.Timeout, cancellationToken).ConfigureAwait(false);
        }

        try
        {
            return await _checkedWrites.RunAsync(command, SubmitPreparedAsync, cancellationToken).ConfigureAwait(false);
        }
        catch (CollectionOfflineException<Unit> error)
        {
            throw new CollectionOfflineException<TArguments>(StoreId, arguments, error.Reason, MissingVoters, error);
        }

        // A retry that repeats the command must repeat its prepared form.
        ValueTask<T> SubmitPreparedAsync(byte[] prepared) => submit([], prepared, retry with
        {
            Rebuild = retry.Rebuild is { } rebuild ? () => Array.ConvertAll(rebuild(), next => next.Equals(command) ? prepared : next) : null,
        }, cancellationToken);
    }

    private ReadOnlyMemory<byte> Encode<TArguments>(Func<TArguments, byte[]> encode, TArguments arguments) =>
        EncodeAndValidate(static (args, encode) => encode(args), encode, arguments);

    private ReadOnlyMemory<byte> Encode<TArguments, TState>(Func<TArguments, TState, byte[]> encode, TState state, TArguments arguments) =>
        EncodeAndValidate(static (args, call) => call.encode(args, call.state), (encode, state), arguments);

    private ReadOnlyMemory<byte> EncodeAndValidate<TArguments, TState>(
        Func<TArguments, TState, ReadOnlyMemory<byte>> encode, TState state, TArguments arguments)
    {
        ThrowIfDisposed();
        var outerLimit = CommandWriter.ExchangeLimit(MaxCommandBytes);
        try
        {
            var command = encode(arguments, state);
            OutputLimitException.ThrowIfExceeded(command.Length, MaxCommandBytes);
            return command;
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            throw CreateEncodingException(arguments, e);
        }
        finally
        {
            CommandWriter.ExchangeLimit(outerLimit);
        }
    }

    private protected CollectionEncodingException<TArguments> CreateEncodingException<TArguments>(TArguments arguments, Exception cause) =>
        new(StoreId, arguments, cause is OutputLimitException limit ? CommandEncoder.CreateTooLargeException(limit, MaxCommandBytes) : cause);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<Revision> ExecuteAsync<TArguments>(
        ReadOnlyMemory<byte> command, DatumFormat? format, TArguments arguments, CancellationToken cancellationToken, int itemCount = 1)
    {
        var reservation = ReserveQuota(command, itemCount);
        try
        {
            var retry = WriteRetry with { Format = format };
            var write = Instance.IsMigrating || _checkedWrites is not null
                ? SubmitLaterAsync(command, arguments, Instance.Group.ExecuteEncodedAsync, retry, cancellationToken)
                : Instance.Group.ExecuteEncodedAsync([], command, retry, cancellationToken);
            var index = await write.ConfigureAwait(false);
            CallerWrites.OnWritten();
            return new Revision(index.Value);
        }
        catch (MosaikException e) when (e is GroupOfflineException or GroupTerminatedException)
        {
            throw TranslateError(arguments, e);
        }
        finally
        {
            Instance.Group.Quota.Release(reservation);
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReplyAt<bool>> ExecuteWithReplyAsync<TArguments>(
        ReadOnlyMemory<byte> command, DatumFormat? format, TArguments arguments, CancellationToken cancellationToken, Func<ReadOnlyMemory<byte>[]>? rebuild = null)
    {
        var reservation = ReserveQuota(command, itemCount: 1);
        try
        {
            var retry = WriteRetry with { Format = format, Rebuild = rebuild };
            var write = Instance.IsMigrating || _checkedWrites is not null
                ? SubmitLaterAsync(command, arguments, Instance.Group.ExecuteEncodedWithReplyAsync, retry, cancellationToken)
                : Instance.Group.ExecuteEncodedWithReplyAsync([], command, retry, cancellationToken);
            var reply = await write.ConfigureAwait(false);
            CallerWrites.OnWritten();
            return reply;
        }
        catch (MosaikException e) when (e is GroupOfflineException or GroupTerminatedException)
        {
            throw TranslateError(arguments, e);
        }
        finally
        {
            Instance.Group.Quota.Release(reservation);
        }
    }

    private protected MosaikException TranslateError<TArguments>(TArguments arguments, MosaikException cause) =>
        cause is GroupOfflineException offline
            ? new CollectionOfflineException<TArguments>(StoreId, arguments, offline)
            : new CollectionClosedException(StoreId, (GroupTerminatedException)cause); // the only other type caught
}
