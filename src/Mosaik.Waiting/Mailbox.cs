using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Waiting;

/// <summary>
/// A bounded queue with multiple writers and a single reader, for sending messages to an event loop that owns some
/// state.
/// </summary>
/// <remarks>
/// <para>
/// Items are read in first-in, first-out order. While the mailbox is full, <see cref="PostAsync"/> callers wait in
/// order, and <see cref="TryPost"/> fails as long as any of them is waiting.
/// </para>
/// <para>
/// Continuations are always posted to the scheduler passed to the constructor. They never run inline in a call to this
/// type, and <c>ConfigureAwait</c> does not affect them. With <see cref="TaskScheduler.Default"/>, posting and waiting
/// do not allocate in steady state.
/// </para>
/// <para>
/// All members are thread-safe, but only one read may be pending at a time.
/// </para>
/// </remarks>
/// <typeparam name="T">The type of an item.</typeparam>
internal sealed partial class Mailbox<T>
{
    private const int MinBufferSize = 8;
    private const int MaxPooledWriters = 64;

    private readonly Lock _lock = new();
    private readonly TaskScheduler _scheduler;
    private readonly ReaderWait<bool> _readinessWait;
    private readonly ReaderWait<T> _itemWait;
    private T[] _buffer = []; // a ring buffer that grows on demand
    private int _head;
    private int _count;
    private IntrusiveList<WaitingWriter> _waitingWriters;
    private WaitingWriter? _firstPooledWriter;
    private int _pooledCount;
    private PendingRead _pendingRead;
    private bool _isWritingCompleted;
    private Exception? _error;

    /// <summary>Creates an empty mailbox.</summary>
    /// <param name="capacity">The maximum number of queued items. It must be at least 1.</param>
    /// <param name="scheduler">Where continuations run; <see cref="TaskScheduler.Default"/> if null.</param>
    public Mailbox(int capacity, TaskScheduler? scheduler = null)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(capacity, 1);
        Capacity = capacity;
        _scheduler = scheduler ?? TaskScheduler.Default;
        _readinessWait = new ReaderWait<bool>(this, PendingRead.ForReadiness);
        _itemWait = new ReaderWait<T>(this, PendingRead.ForItem);
    }

    private enum PendingRead
    {
        None,
        ForReadiness, // WaitToReadAsync
        ForItem, // ReadAsync
    }

    /// <summary>The maximum number of queued items.</summary>
    public int Capacity { get; }

    /// <summary>Creates the exception for a canceled read, on the canceling thread. It must not throw. Null uses the default message.</summary>
    internal Func<CancellationToken, OperationCanceledException>? CreateCanceledReadError { get; init; }

    /// <summary>The current number of queued items.</summary>
    public int Count
    {
        get
        {
            lock (_lock)
                return _count;
        }
    }

    /// <summary>Whether <see cref="Complete"/> was called and all items have been read.</summary>
    public bool IsCompleted
    {
        get
        {
            lock (_lock)
                return _isWritingCompleted && _count == 0;
        }
    }

    /// <summary>Posts an item if the mailbox has free capacity.</summary>
    /// <param name="item">The item.</param>
    /// <returns>False if the mailbox is full or completed, or if other writers are waiting.</returns>
    public bool TryPost(T item) => PostMany([item], willAwait: false) == 1;

    /// <summary>
    /// Posts an item even if that exceeds the capacity. Use this method if the caller cannot wait and enforces its own limit on queued
    /// items. Waiting writers continue to wait until there is free capacity.
    /// </summary>
    /// <param name="item">The item.</param>
    /// <returns>False if the mailbox was completed.</returns>
    public bool TryPostBeyond(T item)
    {
        PendingRead pendingRead;
        lock (_lock)
        {
            if (_isWritingCompleted)
                return false;
            pendingRead = StoreOrHandOff(item);
        }

        WakeReader(pendingRead, item);
        return true;
    }

    /// <summary>Posts an item, and waits while the mailbox is full.</summary>
    /// <param name="item">The item.</param>
    /// <param name="cancellationToken">Cancels the wait, in which case the item is not posted.</param>
    /// <returns>True if the item was posted; false if the mailbox was completed first.</returns>
    public ValueTask<bool> PostAsync(T item, CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<bool>(cancellationToken);
        WaitingWriter? writer = null;
        var pendingRead = PendingRead.None;
        lock (_lock)
        {
            if (_isWritingCompleted)
                return new ValueTask<bool>(false);
            if (_count < Capacity && _waitingWriters.First is null)
                pendingRead = StoreOrHandOff(item);
            else
                writer = AddWaitingWriter(item, cancellationToken);
        }

        if (writer is null)
        {
            WakeReader(pendingRead, item);
            return new ValueTask<bool>(true);
        }

        writer.RegisterCancellation();
        return writer.Task;
    }

    /// <summary>Reads the oldest item if there is one.</summary>
    /// <param name="item">The item.</param>
    /// <returns>False if the mailbox is empty.</returns>
    public bool TryRead([MaybeNullWhen(false)] out T item)
    {
        WaitingWriter? unblockedWriter;
        lock (_lock)
        {
            if (_count == 0)
            {
                item = default;
                return false;
            }

            item = Dequeue(out unblockedWriter);
        }

        unblockedWriter?.Succeed(true);
        return true;
    }

    /// <summary>Returns the oldest item, if there is one, without removing it.</summary>
    /// <param name="item">The item.</param>
    /// <returns>False if the mailbox is empty.</returns>
    public bool TryPeek([MaybeNullWhen(false)] out T item)
    {
        lock (_lock)
        {
            item = _count > 0 ? _buffer[_head] : default;
            return _count > 0;
        }
    }

    /// <summary>Waits until an item can be read.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>True if there is an item; false if the mailbox was completed and is empty.</returns>
    /// <exception cref="InvalidOperationException">Another read wait is pending.</exception>
    public ValueTask<bool> WaitToReadAsync(CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<bool>(cancellationToken);
        lock (_lock)
        {
            if (_count > 0)
                return new ValueTask<bool>(true);
            if (_isWritingCompleted)
                return _error is null ? new ValueTask<bool>(false) : ValueTask.FromException<bool>(_error);
            StartReading(PendingRead.ForReadiness);
            _readinessWait.Token = cancellationToken;
        }

        _readinessWait.RegisterCancellation();
        return _readinessWait.Task;
    }

    /// <summary>Reads the oldest item, waiting while the mailbox is empty.</summary>
    /// <param name="cancellationToken">Cancels the wait. No item is lost.</param>
    /// <returns>The item.</returns>
    /// <exception cref="MailboxCompletedException">The mailbox was completed without an error and is empty.</exception>
    /// <exception cref="InvalidOperationException">Another read wait is pending.</exception>
    public ValueTask<T> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<T>(cancellationToken);
        T item;
        WaitingWriter? unblockedWriter;
        var mustWait = true;
        lock (_lock)
        {
            if (_count == 0)
            {
                if (_isWritingCompleted)
                    return ValueTask.FromException<T>(_error ?? new MailboxCompletedException());
                StartReading(PendingRead.ForItem);
                _itemWait.Token = cancellationToken;
                item = default!; // unused: the pending read returns the item
                unblockedWriter = null;
            }
            else
            {
                item = Dequeue(out unblockedWriter);
                mustWait = false;
            }
        }

        if (!mustWait)
        {
            unblockedWriter?.Succeed(true);
            return new ValueTask<T>(item);
        }

        _itemWait.RegisterCancellation();
        return _itemWait.Task;
    }

    /// <summary>Stops accepting items. Queued items can still be read, and waiting writers receive false.</summary>
    /// <param name="error">An optional exception that reads throw once the mailbox is empty.</param>
    /// <returns>False if the mailbox was already completed.</returns>
    public bool Complete(Exception? error = null)
    {
        WaitingWriter? writers;
        PendingRead readKind;
        lock (_lock)
        {
            if (_isWritingCompleted)
                return false;
            _isWritingCompleted = true;
            _error = error;
            writers = _waitingWriters.TakeAll();
            readKind = _pendingRead; // a pending read wait means that the mailbox is empty
            _pendingRead = PendingRead.None;
        }

        while (writers is not null)
        {
            var next = writers.Next;
            writers.Succeed(false);
            writers = next;
        }

        if (readKind == PendingRead.ForItem)
            _itemWait.Fail(error ?? new MailboxCompletedException());
        else if (readKind == PendingRead.ForReadiness && error is null)
            _readinessWait.Succeed(false);
        else if (readKind == PendingRead.ForReadiness)
            _readinessWait.Fail(error!); // the previous branch handles null
        return true;
    }

    /// <summary>
    /// Stores an item, unless a pending ReadAsync call can take the item directly. Returns the kind of pending read that the caller must
    /// complete. The caller holds the lock.
    /// </summary>
    private PendingRead StoreOrHandOff(T item)
    {
        var readKind = _pendingRead;
        _pendingRead = PendingRead.None;
        if (readKind != PendingRead.ForItem)
            Store(item);
        return readKind;
    }

    private void WakeReader(PendingRead readKind, T item)
    {
        if (readKind == PendingRead.ForItem)
            _itemWait.Succeed(item);
        else if (readKind == PendingRead.ForReadiness)
            _readinessWait.Succeed(true);
    }

    private void StartReading(PendingRead readKind)
    {
        if (_pendingRead != PendingRead.None || _readinessWait.IsInUse || _itemWait.IsInUse)
            throw new InvalidOperationException(
                "Another read is already pending. Await it before you start the next read.");
        _pendingRead = readKind;
        if (readKind == PendingRead.ForItem)
            _itemWait.IsInUse = true;
        else
            _readinessWait.IsInUse = true;
    }

    private void Store(T item)
    {
        if (_count == _buffer.Length)
            Grow();
        var tail = _head + _count;
        if (tail >= _buffer.Length)
            tail -= _buffer.Length;
        _buffer[tail] = item;
        _count++;
    }

    private void Grow()
    {
        var limit = _count < Capacity ? Capacity : Array.MaxLength; // only TryPostBeyond exceeds Capacity
        var newBuffer = new T[(int)Math.Min(limit, Math.Max(MinBufferSize, 2L * _buffer.Length))];
        var headLength = Math.Min(_count, _buffer.Length - _head);
        Array.Copy(_buffer, _head, newBuffer, 0, headLength);
        Array.Copy(_buffer, 0, newBuffer, headLength, _count - headLength);
        _buffer = newBuffer;
        _head = 0;
    }

    /// <summary>
    /// Removes the oldest item. If that frees capacity, stores the first waiting writer's item and returns the writer in
    /// <paramref name="unblockedWriter"/>. The caller holds the lock.
    /// </summary>
    private T Dequeue(out WaitingWriter? unblockedWriter)
    {
        var item = _buffer[_head];
        _buffer[_head] = default!; // release the reference
        if (++_head == _buffer.Length)
            _head = 0;
        _count--;
        unblockedWriter = _count < Capacity ? _waitingWriters.First : null;
        if (unblockedWriter is not null)
        {
            _waitingWriters.Remove(unblockedWriter);
            Store(unblockedWriter.Item);
        }

        return item;
    }

    private WaitingWriter AddWaitingWriter(T item, CancellationToken cancellationToken)
    {
        var writer = _firstPooledWriter;
        if (writer is null)
        {
            writer = new WaitingWriter(this);
        }
        else
        {
            _firstPooledWriter = writer.Next;
            _pooledCount--;
        }

        writer.Item = item;
        writer.Token = cancellationToken;
        _waitingWriters.Add(writer);
        return writer;
    }

    /// <summary>
    /// A pending WaitToReadAsync or ReadAsync call. A pending ReadAsync call receives its item directly, without using the ring buffer.
    /// </summary>
    private sealed class ReaderWait<TResult>(Mailbox<T> owner, PendingRead readKind) : WaitSource<TResult>(owner._scheduler)
    {
        /// <summary>True from the start of the wait until its result is consumed. Guarded by the owner's lock.</summary>
        internal bool IsInUse { get; set; }

        protected override void TryCancel(CancellationToken token)
        {
            lock (owner._lock)
            {
                // This object is reused, so a late cancellation may belong to an earlier wait.
                if (owner._pendingRead != readKind || token != Token)
                    return;
                owner._pendingRead = PendingRead.None;
            }

            Fail(owner.CreateCanceledReadError?.Invoke(token) ?? new OperationCanceledException(token));
        }

        protected override void OnReleased()
        {
            lock (owner._lock)
                IsInUse = false;
        }
    }

    /// <summary>A writer that is waiting for capacity, with its item.</summary>
    private sealed class WaitingWriter(Mailbox<T> owner) : QueuedWait<WaitingWriter, bool>(owner._scheduler)
    {
        internal T Item { get; set; } = default!; // set before the writer is queued

        protected override void TryCancel(CancellationToken token)
        {
            lock (owner._lock)
            {
                if (!owner._waitingWriters.Contains(this) || token != Token)
                    return;
                owner._waitingWriters.Remove(this);
            }

            Fail(new OperationCanceledException(token));
        }

        // Returns this object to the pool once the caller has consumed the result.
        protected override void OnReleased()
        {
            Item = default!; // a pooled writer must not keep the item alive
            lock (owner._lock)
            {
                Previous = null;
                Next = null;
                if (owner._pooledCount == MaxPooledWriters)
                    return;
                Next = owner._firstPooledWriter;
                owner._firstPooledWriter = this;
                owner._pooledCount++;
            }
        }
    }
}
