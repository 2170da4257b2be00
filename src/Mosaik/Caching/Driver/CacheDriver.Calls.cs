using Mosaik.Caching.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Caching.Driver;

/// <content>
/// Implements the cache's reads and writes on top of the protocol state machine (<c>_core</c>). An asynchronous write waits in a queue until
/// the other nodes acknowledge its sequence number. If the core stops waiting for a node, the write completes as <i>unconfirmed</i>.
/// A local miss starts a <i>lookup</i>, which asks the other nodes for the value. Concurrent callers for the same key share the lookup.
/// <c>ApplicationNow</c> is the monotonic time that measures TTLs, which a test can control.
/// </content>
internal sealed partial class CacheDriver
{
    private readonly Queue<(long Sequence, CallResult<bool> Completion, bool IsLarge)> _pendingWrites = [], _pendingLargeWrites = [];
    private readonly Dictionary<Lookup, LookupWaiters> _waiters = [];
    private (int Count, PeerId Peer) _unconfirmedWrites; // since the last report; Peer is the last node that failed to acknowledge

    /// <summary>
    /// Returns the local value of a key and records the read. A closed cache always misses, because it no longer receives removals.
    /// </summary>
    public CacheEntry? Find(ReadOnlySpan<byte> key)
    {
        var now = _context.ApplicationNow;
        if (_core.Table.Find(key) is not { } entry || !entry.IsLiveAt(now) || _isClosed)
            return null;
        Metrics.RecordHit();
        RecordRead(entry, now);
        return entry;
    }

    /// <summary>Sets a key, or removes it if the value is null, without waiting for the other nodes.</summary>
    public void Write(byte[] key, byte[]? value, Expiry expiry)
    {
        lock (_lock)
        {
            ThrowIfClosed();
            _core.Write(key, value, expiry, _context.ApplicationNow);
            ProcessOutputs();
        }

        Metrics.RecordWrite();
    }

    public ValueTask WriteAsync(byte[] key, byte[]? value, Expiry expiry, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        var completion = new CallResult<bool>(_context.Scheduler);
        lock (_lock)
        {
            ThrowIfClosed();
            var sequence = _core.Write(key, value, expiry, _context.ApplicationNow, isAwaited: true);
            _pendingWrites.Enqueue((sequence, completion, IsLarge: value?.Length > _chunkBytes));
            ProcessOutputs();
        }

        Metrics.RecordWrite();
        return completion.WaitUntypedAsync(cancellationToken);
    }

    public ValueTask RemoveByPrefixAsync(byte[] prefix, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        var completion = new CallResult<bool>(_context.Scheduler);
        lock (_lock)
        {
            ThrowIfClosed();
            _pendingWrites.Enqueue((_core.RemoveByPrefix(prefix, _context.ApplicationNow), completion, IsLarge: false));
            ProcessOutputs();
        }

        Metrics.RecordWrite();
        return completion.WaitUntypedAsync(cancellationToken);
    }

    /// <summary>Enumerates this node's unexpired values. Enumeration does not affect sliding expiration or eviction.</summary>
    public IEnumerable<CacheEntry> GetLiveEntries(bool evenIfClosed = false) =>
        _core.Table.GetEntries().Where(entry => (evenIfClosed || !_isClosed) && entry.IsLiveAt(_context.ApplicationNow));

    /// <summary>Fetches a value from the other nodes. Returns null if no node has one.</summary>
    public async ValueTask<byte[]?> FetchAsync(byte[] key, CancellationToken cancellationToken)
    {
        var waiters = JoinLookup(key, hasFactory: false);
        try
        {
            if (await waiters.Result.WaitAsync(cancellationToken).ConfigureAwait(false) is { } entry)
                return ReadFetchedValue(entry);
            Metrics.RecordMiss();
            return null;
        }
        finally
        {
            LeaveLookup(waiters);
        }
    }

    /// <summary>Fetches a value from the other nodes. On a miss, the first local caller to see the miss runs the value factory.</summary>
    public async ValueTask<byte[]> FetchOrComputeAsync(byte[] key, Func<ValueTask<byte[]>> factory, Expiry expiry, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var waiters = JoinLookup(key, hasFactory: true);
            try
            {
                if (await waiters.Result.WaitAsync(cancellationToken).ConfigureAwait(false) is { } entry)
                    return ReadFetchedValue(entry);
                if (waiters.TryClaimFactory())
                    return await ComputeAsync(waiters, factory, expiry, cancellationToken).ConfigureAwait(false);
                if (await waiters.FactoryResult.WaitAsync(cancellationToken).ConfigureAwait(false) is not { } value)
                    continue; // the caller that ran the factory was canceled
                Metrics.RecordFetch();
                return value;
            }
            finally
            {
                LeaveLookup(waiters);
            }
        }
    }

    private async ValueTask<byte[]> ComputeAsync(LookupWaiters waiters, Func<ValueTask<byte[]>> factory, Expiry expiry, CancellationToken cancellationToken)
    {
        var lookup = waiters.Lookup!; // a miss always has a lookup
        Metrics.RecordMiss();
        try
        {
            var value = await factory().ConfigureAwait(false);
            lock (_lock)
            {
                _core.OnComputed(lookup, value, expiry, _context.ApplicationNow);
                ProcessOutputs();
            }

            Metrics.RecordWrite();
            waiters.FactoryResult.TrySetResult(value);
            return value;
        }
        catch (Exception e)
        {
            lock (_lock)
                _core.AbandonLookup(lookup);

            // One caller's cancellation must not fail the other callers, so they retry.
            if (cancellationToken.IsCancellationRequested)
                waiters.FactoryResult.TrySetResult(null);
            else
                waiters.FactoryResult.TrySetException(e);
            throw;
        }
    }

    private LookupWaiters JoinLookup(byte[] key, bool hasFactory)
    {
        lock (_lock)
        {
            ThrowIfClosed();
            var now = _context.ApplicationNow;
            if (_core.Table.Find(key) is { } entry && entry.IsLiveAt(now))
            {
                // The entry has arrived since the caller's lock-free read.
                var completedWaiters = new LookupWaiters(null, _context.Scheduler);
                completedWaiters.Result.TrySetResult(entry);
                return completedWaiters;
            }

            var lookup = _core.StartLookup(key, hasFactory, now);
            if (!_waiters.TryGetValue(lookup, out var waiters))
                _waiters.Add(lookup, waiters = new LookupWaiters(lookup, _context.Scheduler));
            waiters.Count++;
            ProcessOutputs();
            return waiters;
        }
    }

    private void LeaveLookup(LookupWaiters waiters)
    {
        lock (_lock)
        {
            if (waiters.Lookup is not { } lookup || --waiters.Count > 0)
                return;
            _waiters.Remove(lookup);
            _core.AbandonLookup(lookup);
        }
    }

    private byte[] ReadFetchedValue(CacheEntry entry)
    {
        Metrics.RecordFetch();
        RecordRead(entry, _context.ApplicationNow);
        return entry.Value!; // a live entry has a value
    }

    private void RecordRead(CacheEntry entry, TimeSpan now)
    {
        if (entry.RecordRead(now)) // true if the other nodes must renew the entry's sliding expiration
        {
            lock (_lock)
            {
                _core.QueueRenewal(entry, now);
                ProcessOutputs();
            }
        }
    }

    /// <summary>
    /// Completes finished calls and wakes the send loop. Call it under the lock after each call into <see cref="CacheCore"/>. Continuations
    /// are queued, so they do not run under the lock.
    /// </summary>
    private void ProcessOutputs()
    {
        while (_core.CompletedLookups.TryDequeue(out var lookup))
            _waiters.GetValueOrDefault(lookup)?.Result.TrySetResult(lookup.FoundEntry);
        CompleteWrites();
        if (_core.IsWarm && !WarmupCompletion.IsCompleted) // warm: the initial copy of the other nodes' entries is over
            WarmupCompletion.TrySetResult();
        if (_isSenderAwake || !_core.HasMessageToSend)
            return;
        _isSenderAwake = true;
        _sendSignal.SetDeferred();
    }

    /// <summary>
    /// Completes the acknowledged writes. A large value is sent in chunks, so its write also waits until all chunks are acknowledged. Such
    /// writes wait in a separate queue so that they do not delay later writes.
    /// </summary>
    private void CompleteWrites()
    {
        while (_pendingWrites.TryPeek(out var write) && write.Sequence <= _core.AckedWriteCount)
        {
            _pendingWrites.Dequeue();
            if (write.IsLarge)
                _pendingLargeWrites.Enqueue(write);
            else
                CompleteWrite(write.Sequence, write.Completion);
        }

        while (_pendingLargeWrites.TryPeek(out var write) && write.Sequence < _core.OldestTransferringWrite)
            CompleteWrite(write.Sequence, _pendingLargeWrites.Dequeue().Completion);
    }

    private void CompleteWrite(long sequenceNumber, CallResult<bool> completion)
    {
        if (_core.FindPeerWithoutAck(sequenceNumber) is { } peer)
            _unconfirmedWrites = (_unconfirmedWrites.Count + 1, peer);
        completion.TrySetResult(true);
    }

    /// <summary>
    /// Logs and counts the writes that completed without a peer's acknowledgement. Runs outside the lock, because loggers and meter
    /// listeners call application code.
    /// </summary>
    private void ReportUnconfirmedWrites()
    {
        (int Count, PeerId Peer) unconfirmed;
        lock (_lock)
            (unconfirmed, _unconfirmedWrites) = (_unconfirmedWrites, default);
        if (unconfirmed.Count == 0)
            return;
        Metrics.RecordUnconfirmed(unconfirmed.Count);
        if (_logLimiter.ShouldLog(nameof(CacheLog.Unconfirmed), out var suppressedCount))
            CacheLog.Unconfirmed(_logger, _displayName, unconfirmed.Count, unconfirmed.Peer, suppressedCount);
    }

    private void FailCalls()
    {
        WarmupCompletion.TrySetException(CreateClosedException());
        foreach (var waiters in _waiters.Values)
            waiters.Result.TrySetException(CreateClosedException());
        while (_pendingWrites.TryDequeue(out var write) || _pendingLargeWrites.TryDequeue(out write))
            write.Completion.TrySetException(CreateClosedException());
    }

    private void ThrowIfClosed()
    {
        if (_isClosed)
            throw CreateClosedException();
    }

    /// <summary>The local callers that wait for one lookup.</summary>
    private sealed class LookupWaiters(Lookup? lookup, TaskScheduler scheduler)
    {
        private int _isFactoryClaimed;

        public Lookup? Lookup => lookup;

        public int Count { get; set; }

        /// <summary>The entry that the lookup found, or null if no node has the entry.</summary>
        public Completion<CacheEntry?> Result { get; } = new(scheduler);

        /// <summary>The result of the value factory, or null if the caller that ran it was canceled.</summary>
        public Completion<byte[]?> FactoryResult { get; } = new(scheduler);

        public bool TryClaimFactory() => Interlocked.Exchange(ref _isFactoryClaimed, 1) == 0;
    }
}
