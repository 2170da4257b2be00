namespace Mosaik.Quic.Driver;

/// <summary>A lock-free, multi-producer FIFO queue of driver work. It is an intrusive linked list, so it does not allocate.</summary>
/// <remarks>
/// The queue needs no capacity limit, because its producers are bounded. A stream has at most one pending read and one pending write, a
/// socket has a fixed number of receive buffers, and every other item is an operation that its caller awaits.
/// </remarks>
internal sealed class WorkQueue
{
    // Linked newest first; TakeAll reverses the list.
    private IDriverWorkItem? _newest;

    public bool IsEmpty => Volatile.Read(ref _newest) is null;

    /// <summary>Adds an item, which must not already be queued.</summary>
    public void Add(IDriverWorkItem item)
    {
        IDriverWorkItem? newest;
        do
        {
            newest = Volatile.Read(ref _newest);
            item.Next = newest;
        }
        while (Interlocked.CompareExchange(ref _newest, item, newest) != newest);
    }

    /// <summary>Removes all items and returns the oldest. The others follow in order through <see cref="IDriverWorkItem.Next"/>.</summary>
    public IDriverWorkItem? TakeAll()
    {
        if (IsEmpty)
            return null;
        var item = Interlocked.Exchange(ref _newest, null);
        IDriverWorkItem? oldest = null;
        while (item is not null)
        {
            var next = item.Next;
            item.Next = oldest;
            oldest = item;
            item = next;
        }
        return oldest;
    }
}
