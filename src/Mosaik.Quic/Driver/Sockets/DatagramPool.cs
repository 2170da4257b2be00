using System.Net;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>
/// A socket's pool of pinned 64 KiB receive buffers, allocated on demand. The receive thread blocks while the driver holds all buffers;
/// this backpressure bounds the driver's queue.
/// </summary>
internal sealed class DatagramPool(int capacity) : IDisposable
{
    /// <summary>The most data that one receive call can deliver.</summary>
    public const int BufferLength = 65_536;

    private static readonly IPEndPoint Unknown = new(IPAddress.Any, 0);

    private readonly Lock _lock = new();
    private readonly Stack<Item> _free = new(capacity);
    private readonly SemaphoreSlim _available = new(capacity, capacity);
    private volatile bool _closed;

    /// <summary>Blocks until a buffer is free. Returns null after <see cref="Dispose"/>.</summary>
    public ReceivedDatagrams? Rent()
    {
        if (_closed)
            return null;
        _available.Wait();
        return _closed ? null : Take();
    }

    /// <summary>Returns a free buffer, or null without blocking.</summary>
    public ReceivedDatagrams? TryRent()
    {
        if (_closed || !_available.Wait(0))
            return null;
        return _closed ? null : Take();
    }

    /// <summary>
    /// Wakes the receive loop. Rented buffers are left to the garbage collector. The semaphore is not disposed, because the loop may still
    /// use it. This leaks nothing, because the semaphore's wait handle is never created.
    /// </summary>
    public void Dispose()
    {
        lock (_lock)
        {
            if (_closed)
                return;
            _closed = true;
            _free.Clear();
            if (_available.CurrentCount == 0)
                _available.Release();
        }
    }

    private Item Take()
    {
        lock (_lock)
        {
            if (_free.TryPop(out var item))
            {
                item.InUse = true;
                return item;
            }
        }
        return new Item(this, GC.AllocateUninitializedArray<byte>(BufferLength, pinned: true)) { Remote = Unknown };
    }

    private void Return(Item item)
    {
        lock (_lock)
        {
            if (!item.InUse)
                throw new InvalidOperationException("A receive buffer was released twice.");
            item.InUse = false;
            if (_closed)
                return;
            _free.Push(item);
            _available.Release();
        }
    }

    private sealed class Item(DatagramPool owner, byte[] buffer) : ReceivedDatagrams(buffer)
    {
        public bool InUse { get; set; } = true;

        public override void Release() => owner.Return(this);
    }
}
