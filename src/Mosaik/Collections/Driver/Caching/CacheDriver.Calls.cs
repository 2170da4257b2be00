using Mosaik.Collections.Protocol.Caching;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver.Caching;

/// <content>The calls of handles, and those that wait.</content>
internal sealed partial class CacheDriver
{
    private readonly Queue<(long Number, Completion Delivered, bool IsLarge)> _writes = [], _largeWrites = [];
    private readonly Dictionary<Lookup, Callers> _callers = [];
    private (int Count, PeerId Peer) _unconfirmed;

    /// <summary>The value of a key, counted as a read. A node that has stopped hears of no removal, and so has nothing.</summary>
    public byte[]? Find(ReadOnlySpan<byte> key)
    {
        var now = _context.Now;
        if (_core.Table.Find(key) is not { } entry || !entry.IsLiveAt(now) || _isClosed)
            return null;
        Metrics.Hit();
        return Use(entry, now);
    }

    public void Write(byte[] key, byte[]? value, Expiry expiry)
    {
        lock (_lock)
        {
            RequireOpen();
            _core.Write(key, value, expiry, _context.Now);
            CarryOut();
        }

        Metrics.Wrote();
    }

    public ValueTask WriteAsync(byte[] key, byte[]? value, Expiry expiry, CancellationToken cancellationToken)
    {
        var delivered = new Completion(_context.Scheduler);
        lock (_lock)
        {
            RequireOpen();
            _writes.Enqueue((_core.Write(key, value, expiry, _context.Now, isAwaited: true), delivered, value?.Length > _chunkBytes));
            CarryOut();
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
            _writes.Enqueue((_core.RemoveByPrefix(prefix, _context.Now), delivered, false));
            CarryOut();
        }

        Metrics.Wrote();
        return delivered.WaitAsync(cancellationToken);
    }

    /// <summary>The entries that have a value on this node. Enumerating them does not count as reading them.</summary>
    public IEnumerable<CacheEntry> Entries(bool evenIfClosed = false) =>
        _core.Table.Entries().Where(entry => (evenIfClosed || !_isClosed) && entry.IsLiveAt(_context.Now));

    /// <summary>The value that another node has; null = none.</summary>
    public async ValueTask<byte[]?> FetchAsync(byte[] key, CancellationToken cancellationToken)
    {
        var callers = Join(key, makes: false);
        try
        {
            if (await callers.Decided.WaitAsync(cancellationToken).ConfigureAwait(false) is { } entry)
                return Fetched(entry);
            Metrics.Missed();
            return null;
        }
        finally
        {
            Leave(callers);
        }
    }

    /// <summary>The same; if there is none, the first of this node's callers to learn that makes it.</summary>
    public async ValueTask<byte[]> FetchOrMakeAsync(byte[] key, Func<ValueTask<byte[]>> make, Expiry expiry, CancellationToken cancellationToken)
    {
        while (true)
        {
            var callers = Join(key, makes: true);
            try
            {
                if (await callers.Decided.WaitAsync(cancellationToken).ConfigureAwait(false) is { } entry)
                    return Fetched(entry);
                if (callers.TryBecomeMaker())
                    return await MakeAsync(callers, make, expiry, cancellationToken).ConfigureAwait(false);
                if (await callers.Made.WaitAsync(cancellationToken).ConfigureAwait(false) is not { } value)
                    continue;
                Metrics.Fetched();
                return value;
            }
            finally
            {
                Leave(callers);
            }
        }
    }

    private async ValueTask<byte[]> MakeAsync(Callers callers, Func<ValueTask<byte[]>> make, Expiry expiry, CancellationToken cancellationToken)
    {
        var lookup = callers.Lookup!; // there was no entry
        Metrics.Missed();
        try
        {
            var value = await make().ConfigureAwait(false);
            lock (_lock)
            {
                _core.OnMade(lookup, value, expiry, _context.Now);
                CarryOut();
            }

            Metrics.Wrote();
            callers.Made.TrySetResult(value);
            return value;
        }
        catch (Exception e)
        {
            lock (_lock)
                _core.Abandon(lookup);

            // That one caller has given up says nothing to the others: they begin again.
            _ = cancellationToken.IsCancellationRequested ? callers.Made.TrySetResult(null) : callers.Made.TrySetException(e);
            throw;
        }
    }

    private Callers Join(byte[] key, bool makes)
    {
        lock (_lock)
        {
            RequireOpen();
            var now = _context.Now;
            if (_core.Table.Find(key) is { } entry && entry.IsLiveAt(now))
            {
                // It has come since the caller looked.
                var served = new Callers(null, _context.Scheduler);
                served.Decided.TrySetResult(entry);
                return served;
            }

            var lookup = _core.Ask(key, makes, now);
            if (!_callers.TryGetValue(lookup, out var callers))
                _callers.Add(lookup, callers = new Callers(lookup, _context.Scheduler));
            callers.Count++;
            CarryOut();
            return callers;
        }
    }

    private void Leave(Callers callers)
    {
        lock (_lock)
        {
            if (callers.Lookup is not { } lookup || --callers.Count > 0)
                return;
            _callers.Remove(lookup);
            _core.Abandon(lookup);
        }
    }

    private byte[] Fetched(CacheEntry entry)
    {
        Metrics.Fetched();
        return Use(entry, _context.Now);
    }

    private byte[] Use(CacheEntry entry, TimeSpan now)
    {
        if (entry.Use(now))
        {
            lock (_lock)
            {
                _core.OnUsed(entry, now);
                CarryOut();
            }
        }

        return entry.Value!; // it lives
    }

    /// <summary>After each step of the core, under its lock: whoever is woken goes on elsewhere.</summary>
    private void CarryOut()
    {
        while (_core.Decided.TryDequeue(out var lookup))
            _callers.GetValueOrDefault(lookup)?.Decided.TrySetResult(lookup.Entry);
        CompleteWrites();
        if (_core.IsWarm && !Warm.IsCompleted)
            Warm.TrySetResult();
        if (_isSenderAwake || !_core.HasMessage)
            return;
        _isSenderAwake = true;
        _toSend.SetBehind();
    }

    /// <summary>A large write also waits for its chunks, in a queue of its own so that it does not delay later writes.</summary>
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

    /// <summary>Loggers and meter listeners are the application's code, so they are called outside the lock.</summary>
    private void ReportUnconfirmed()
    {
        (int Count, PeerId Peer) unconfirmed;
        lock (_lock)
            (unconfirmed, _unconfirmed) = (_unconfirmed, default);
        if (unconfirmed.Count == 0)
            return;
        Metrics.Unconfirmed(unconfirmed.Count);
        if (_logLimiter.TryPass(nameof(CacheLog.Unconfirmed), out var suppressed))
            CacheLog.Unconfirmed(_logger, _shownName, unconfirmed.Count, unconfirmed.Peer, suppressed);
    }

    private void FailCalls()
    {
        Warm.TrySetException(Closed());
        foreach (var callers in _callers.Values)
            callers.Decided.TrySetException(Closed());
        while (_writes.TryDequeue(out var write) || _largeWrites.TryDequeue(out write))
            write.Delivered.TrySetException(Closed());
    }

    private void RequireOpen()
    {
        if (_isClosed)
            throw Closed();
    }

    /// <summary>Those who wait for one lookup.</summary>
    private sealed class Callers(Lookup? lookup, TaskScheduler scheduler)
    {
        private int _hasMaker;

        public Lookup? Lookup => lookup;

        public int Count { get; set; }

        /// <summary>The entry; null = nobody has one.</summary>
        public Completion<CacheEntry?> Decided { get; } = new(scheduler);

        /// <summary>What one of them has made; null = it has given up.</summary>
        public Completion<byte[]?> Made { get; } = new(scheduler);

        public bool TryBecomeMaker() => Interlocked.Exchange(ref _hasMaker, 1) == 0;
    }
}
