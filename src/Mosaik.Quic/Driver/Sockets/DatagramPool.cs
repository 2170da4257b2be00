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

    private static readonly IPEndPoint UnknownEndPoint = new(IPAddress.Any, 0);

    private readonly Lock _lock = new();
    private readonly Stack<PooledBuffer> _freeBuffers = new(capacity);
    private readonly SemaphoreSlim _availableSlots = new(capacity, capacity);
    private volatile bool _isDisposed;

    /// <summary>Blocks until a buffer is free. Returns null after <see cref="Dispose"/>.</summary>
    public ReceivedDatagrams? Rent()
    {
        if (_isDisposed)
            return null;
        _availableSlots.Wait();
        return _isDisposed ? null : TakeOrAllocate();
    }

    /// <summary>Returns a free buffer, or null without blocking.</summary>
    public ReceivedDatagrams? TryRent()
    {
        if (_isDisposed || !_availableSlots.Wait(0))
            return null;
        return _isDisposed ? null : TakeOrAllocate();
    }

    /// <summary>
    /// Wakes the receive loop. Rented buffers are left to the garbage collector. The semaphore is not disposed, because the loop may still
    /// use it. This leaks nothing, because the semaphore's wait handle is never created.
    /// </summary>
    public void Dispose()
    {
        lock (_lock)
        {
            if (_isDisposed)
                return;
            _isDisposed = true;
            _freeBuffers.Clear();
            if (_availableSlots.CurrentCount == 0)
                _availableSlots.Release();
        }
    }

    private PooledBuffer TakeOrAllocate()
    {
        lock (_lock)
        {
            if (_freeBuffers.TryPop(out var item))
            {
                item.InUse = true;
                return item;
            }
        }
        return new PooledBuffer(this, GC.AllocateUninitializedArray<byte>(BufferLength, pinned: true)) { Remote = UnknownEndPoint };
    }

    private void Return(PooledBuffer item)
    {
        lock (_lock)
        {
            if (!item.InUse)
                throw new InvalidOperationException("A receive buffer was released twice.");
            item.InUse = false;
            if (_isDisposed)
                return;
            _freeBuffers.Push(item);
            _availableSlots.Release();
        }
    }

    private sealed class PooledBuffer(DatagramPool owner, byte[] buffer) : ReceivedDatagrams(buffer)
    {
        public bool InUse { get; set; } = true;

        public override void Release() => owner.Return(this);
    }
}
