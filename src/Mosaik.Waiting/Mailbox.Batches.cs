namespace Mosaik.Waiting;

// Batch operations of the mailbox, a bounded queue. Each takes the lock once for many items. A reader that is already waiting wants either
// an item (ForItem), and then receives the first item directly, or only a notification that it can read (ForReadiness).
internal sealed partial class Mailbox<T>
{
    /// <summary>An estimate of the free capacity, which is read without the lock.</summary>
    internal int FreeCapacity => Capacity - Volatile.Read(ref _count);

    /// <summary>Posts items in order until the mailbox is full, and returns the number of items posted.</summary>
    /// <param name="items">The items.</param>
    /// <param name="willAwait">
    /// Whether the caller is about to await. If so, a waiting reader may resume on the caller's thread at that await, instead of on the
    /// thread pool. That applies only with the default scheduler, and only if a mailbox, signal or completion has resumed the caller.
    /// </param>
    internal int PostMany(ReadOnlySpan<T> items, bool willAwait)
    {
        PendingRead pendingRead;
        var postedCount = 1;
        lock (_lock)
        {
            if (items.IsEmpty || _isWritingCompleted || _count >= Capacity || _waitingWriters.First is not null)
                return 0;
            pendingRead = StoreOrHandOff(items[0]);
            while (postedCount < items.Length && _count < Capacity)
                Store(items[postedCount++]);
        }

        if (!willAwait)
            WakeReader(pendingRead, items[0]);
        else if (pendingRead == PendingRead.ForItem)
            _itemWait.SucceedAndRunNext(items[0]);
        else if (pendingRead == PendingRead.ForReadiness)
            _readinessWait.SucceedAndRunNext(true);
        return postedCount;
    }

    /// <summary>
    /// Reads the oldest items and returns the number of items read. Stops early if removing an item unblocks a waiting writer.
    /// </summary>
    internal int ReadMany(Span<T> items)
    {
        WaitingWriter? unblockedWriter = null;
        var readCount = 0;
        lock (_lock)
        {
            while (readCount < items.Length && _count > 0 && unblockedWriter is null)
                items[readCount++] = Dequeue(out unblockedWriter);
        }

        unblockedWriter?.Succeed(true);
        return readCount;
    }
}
