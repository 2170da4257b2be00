namespace Mosaik.Waiting;

// Operations that take the lock once for many items.
public sealed partial class Mailbox<T>
{
    /// <summary>An estimate of the free capacity, which is read without the lock.</summary>
    internal int FreeCapacity => Capacity - Volatile.Read(ref _count);

    /// <summary>Posts items in order until the mailbox is full, and returns the number of items posted.</summary>
    /// <param name="items">The items.</param>
    /// <param name="willAwait">
    /// Whether the caller is about to await. If so, a waiting reader may resume on the caller's thread; see <see cref="TryPostLast"/>.
    /// </param>
    internal int PostMany(ReadOnlySpan<T> items, bool willAwait)
    {
        PendingRead woken;
        var posted = 1;
        lock (_lock)
        {
            if (items.IsEmpty || _closed || _count >= Capacity || _writers.First is not null)
                return 0;
            woken = Accept(items[0]);
            while (posted < items.Length && _count < Capacity)
                Store(items[posted++]);
        }

        if (!willAwait)
            Wake(woken, items[0]);
        else if (woken == PendingRead.ForItem)
            _item.SucceedNext(items[0]);
        else if (woken == PendingRead.ForReadiness)
            _readiness.SucceedNext(true);
        return posted;
    }

    /// <summary>
    /// Reads the oldest items and returns the number of items read. Stops early if removing an item unblocks a waiting writer.
    /// </summary>
    internal int ReadMany(Span<T> items)
    {
        Writer? admitted = null;
        var read = 0;
        lock (_lock)
        {
            while (read < items.Length && _count > 0 && admitted is null)
                items[read++] = Take(out admitted);
        }

        admitted?.Succeed(true);
        return read;
    }
}
