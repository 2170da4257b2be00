using Mosaik.Caching.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Caching.Driver;

/// <content>The operations that cache handles call, and the state of pending calls.</content>
internal sealed partial class CacheDriver
{
    private readonly Queue<(long Number, Completion Delivered, bool IsLarge)> _writes = [], _largeWrites = [];
    private readonly Dictionary<Lookup, LookupWaiters> _waiters = [];
    private (int Count, PeerId Peer) _unconfirmed;

    /// <summary>
    /// Returns the local value of a key and records the read. A closed cache always misses, because it no longer receives removals.
    /// </summary>
    public byte[]? Find(ReadOnlySpan<byte> key)
    {
        var now = _context.ApplicationNow;
        if (_core.Table.Find(key) is not { } entry || !entry.IsLiveAt(now) || _isClosed)
            return null;
        Metrics.Hit();
        return RecordRead(entry, now);
    }

    public void Write(byte[] key, byte[]? value, Expiry expiry)
    {
        lock (_lock)
        {
            RequireOpen();
            _core.Write(key, value, expiry, _context.ApplicationNow);
            ProcessOutputs();
        }

        Metrics.Wrote();
    }

    public ValueTask WriteAsync(byte[] key, byte[]? value, Expiry expiry, CancellationToken cancellationToken)
    {
        var delivered = new Completion(_context.Scheduler);
        lock (_lock)
        {
            RequireOpen();
            _writes.Enqueue((_core.Write(key, value, expiry, _context.ApplicationNow, isAwaited: true), delivered, value?.Length > _chunkBytes));
            ProcessOutputs();
        }

        Metrics.Wrote();
        return delivered.WaitAsync(cancellationToken);
    }

    public ValueTask RemoveByPrefixAsync(byte[] prefix, CancellationToken cancellationToken)
    {
        var delivered = new Completion(_context.Scheduler);
        lock (_lock)
        {
            RequireOpen();
            _writes.Enqueue((_core.RemoveByPrefix(prefix, _context.ApplicationNow), delivered, false));
            ProcessOutputs();
        }

        Metrics.Wrote();
        return delivered.WaitAsync(cancellationToken);
    }

    /// <summary>Enumerates this node's unexpired values. Enumeration does not affect sliding expiration or eviction.</summary>
    public IEnumerable<CacheEntry> Entries(bool evenIfClosed = false) =>
        _core.Table.Entries().Where(entry => (evenIfClosed || !_isClosed) && entry.IsLiveAt(_context.ApplicationNow));

    /// <summary>Fetches a value from the other nodes. Returns null if no node has one.</summary>
    public async ValueTask<byte[]?> FetchAsync(byte[] key, CancellationToken cancellationToken)
    {
        var waiters = JoinLookup(key, hasFactory: false);
        try
        {
            if (await waiters.Result.WaitAsync(cancellationToken).ConfigureAwait(false) is { } entry)
                return RecordFetch(entry);
            Metrics.Missed();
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
            var waiters = JoinLookup(key, hasFactory: true);
            try
            {
                if (await waiters.Result.WaitAsync(cancellationToken).ConfigureAwait(false) is { } entry)
                    return RecordFetch(entry);
                if (waiters.TryClaimFactory())
                    return await ComputeAsync(waiters, factory, expiry, cancellationToken).ConfigureAwait(false);
                if (await waiters.Computed.WaitAsync(cancellationToken).ConfigureAwait(false) is not { } value)
                    continue;
                Metrics.Fetched();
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
        Metrics.Missed();
        try
        {
            var value = await factory().ConfigureAwait(false);
            lock (_lock)
            {
                _core.OnComputed(lookup, value, expiry, _context.ApplicationNow);
                ProcessOutputs();
            }

            Metrics.Wrote();
            waiters.Computed.TrySetResult(value);
            return value;
        }
        catch (Exception e)
        {
            lock (_lock)
                _core.Abandon(lookup);

            // One caller's cancellation must not fail the other callers, so they retry.
            _ = cancellationToken.IsCancellationRequested ? waiters.Computed.TrySetResult(null) : waiters.Computed.TrySetException(e);
            throw;
        }
    }

    private LookupWaiters JoinLookup(byte[] key, bool hasFactory)
    {
        lock (_lock)
        {
            RequireOpen();
            var now = _context.ApplicationNow;
            if (_core.Table.Find(key) is { } entry && entry.IsLiveAt(now))
            {
                // The entry has arrived since the caller's lock-free read.
                var served = new LookupWaiters(null, _context.Scheduler);
                served.Result.TrySetResult(entry);
                return served;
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
            _core.Abandon(lookup);
        }
    }

    private byte[] RecordFetch(CacheEntry entry)
    {
        Metrics.Fetched();
        return RecordRead(entry, _context.ApplicationNow);
    }

    private byte[] RecordRead(CacheEntry entry, TimeSpan now)
    {
        if (entry.RecordRead(now))
        {
            lock (_lock)
            {
                _core.QueueRenewal(entry, now);
                ProcessOutputs();
            }
        }

        return entry.Value!; // a live entry has a value
    }

    /// <summary>
    /// Completes finished calls and wakes the send loop. Call it under the lock after each call into <see cref="CacheCore"/>. Continuations
    /// are queued, so they do not run under the lock.
    /// </summary>
    private void ProcessOutputs()
    {
        while (_core.Completed.TryDequeue(out var lookup))
            _waiters.GetValueOrDefault(lookup)?.Result.TrySetResult(lookup.Entry);
        CompleteWrites();
        if (_core.IsWarm && !Warm.IsCompleted)
            Warm.TrySetResult();
        if (_isSenderAwake || !_core.HasMessage)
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
        while (_writes.TryPeek(out var write) && write.Number <= _core.Delivered)
        {
            if (_writes.Dequeue().IsLarge)
                _largeWrites.Enqueue(write);
            else
                Complete(write.Number, write.Delivered);
        }

        while (_largeWrites.TryPeek(out var write) && write.Number < _core.OldestTransfer)
            Complete(write.Number, _largeWrites.Dequeue().Delivered);
    }

    private void Complete(long number, Completion delivered)
    {
        if (_core.FindUnconfirmed(number) is { } peer)
            _unconfirmed = (_unconfirmed.Count + 1, peer);
        delivered.TrySetResult();
    }

    /// <summary>Runs outside the lock, because loggers and meter listeners call application code.</summary>
    private void ReportUnconfirmed()
    {
        (int Count, PeerId Peer) unconfirmed;
        lock (_lock)
            (unconfirmed, _unconfirmed) = (_unconfirmed, default);
        if (unconfirmed.Count == 0)
            return;
        Metrics.Unconfirmed(unconfirmed.Count);
        if (_logLimiter.TryPass(nameof(CacheLog.Unconfirmed), out var suppressed))
            CacheLog.Unconfirmed(_logger, _displayName, unconfirmed.Count, unconfirmed.Peer, suppressed);
    }

    private void FailCalls()
    {
        Warm.TrySetException(ClosedError());
        foreach (var waiters in _waiters.Values)
            waiters.Result.TrySetException(ClosedError());
        while (_writes.TryDequeue(out var write) || _largeWrites.TryDequeue(out write))
            write.Delivered.TrySetException(ClosedError());
    }

    private void RequireOpen()
    {
        if (_isClosed)
            throw ClosedError();
    }

    /// <summary>The local callers that wait for one lookup.</summary>
    private sealed class LookupWaiters(Lookup? lookup, TaskScheduler scheduler)
    {
        private int _isFactoryClaimed;

        public Lookup? Lookup => lookup;

        public int Count { get; set; }

        /// <summary>The result of the lookup, or null if no node has the entry.</summary>
        public Completion<CacheEntry?> Result { get; } = new(scheduler);

        /// <summary>The result of the value factory, or null if the caller that ran it was canceled.</summary>
        public Completion<byte[]?> Computed { get; } = new(scheduler);

        public bool TryClaimFactory() => Interlocked.Exchange(ref _isFactoryClaimed, 1) == 0;
    }
}
