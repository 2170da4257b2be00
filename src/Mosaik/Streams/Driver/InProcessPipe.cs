using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// A bounded ring buffer for one direction of an <see cref="InProcessConnection"/>. It supports one reader and one writer at a time.
/// </summary>
internal sealed class InProcessPipe(TaskScheduler scheduler)
{
    /// <summary>Matches the send buffer of a QUIC stream.</summary>
    private const int Capacity = 256 * 1024;

    private readonly Lock _lock = new();
    private readonly Signal _readable = new(scheduler);
    private readonly Signal _writable = new(scheduler);
    private byte[] _ring = [];
    private int _head;
    private int _count;
    private long _totalWritten;
    private bool _isClosed;

    /// <summary>The total number of bytes written. Written bytes can still be read after the pipe closes.</summary>
    public long TotalWritten => Volatile.Read(ref _totalWritten);

    /// <summary>Reads the available bytes, waiting for at least one. Returns 0 if the pipe is closed and empty.</summary>
    public async ValueTask<int> ReadAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        int bytesRead;
        while (!TryRead(destination.Span, out bytesRead))
            await _readable.WaitAsync(cancellationToken).ConfigureAwait(false);
        _writable.Set();
        return bytesRead;
    }

    /// <summary>Writes all bytes, waiting for space as needed. Returns false if the pipe closes first.</summary>
    public async ValueTask<bool> WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        while (TryWrite(data.Span, out var bytesWritten))
        {
            data = data[bytesWritten..];
            if (bytesWritten > 0)
                _readable.Set();
            if (data.IsEmpty)
                return true;
            if (bytesWritten == 0)
                await _writable.WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        return false;
    }

    /// <summary>Rejects further writes. Buffered bytes can still be read.</summary>
    public void Close()
    {
        lock (_lock)
            _isClosed = true;
        _readable.Set();
        _writable.Set();
    }

    private bool TryRead(Span<byte> destination, out int bytesRead)
    {
        lock (_lock)
        {
            bytesRead = Math.Min(Math.Min(destination.Length, _count), _ring.Length - _head);
            _ring.AsSpan(_head, bytesRead).CopyTo(destination);
            _count -= bytesRead;
            _head = _count == 0 ? 0 : (_head + bytesRead) % _ring.Length;
            return bytesRead > 0 || _isClosed;
        }
    }

    private bool TryWrite(ReadOnlySpan<byte> data, out int bytesWritten)
    {
        bytesWritten = 0;
        lock (_lock)
        {
            if (_isClosed)
                return false;
            if (_ring.Length < Capacity && _count + data.Length > _ring.Length)
                Grow((int)Math.Min(Capacity, 2L * (_count + (long)data.Length)));
            if (_count == _ring.Length)
                return true;
            var tail = (_head + _count) % _ring.Length;
            bytesWritten = Math.Min(data.Length, Math.Min(_ring.Length - _count, _ring.Length - tail));
            data[..bytesWritten].CopyTo(_ring.AsSpan(tail));
            _count += bytesWritten;
            Volatile.Write(ref _totalWritten, _totalWritten + bytesWritten);
            return true;
        }
    }

    private void Grow(int length)
    {
        var newRing = new byte[length];
        var firstSegmentLength = Math.Min(_count, _ring.Length - _head);
        _ring.AsSpan(_head, firstSegmentLength).CopyTo(newRing);
        _ring.AsSpan(0, _count - firstSegmentLength).CopyTo(newRing.AsSpan(firstSegmentLength));
        (_ring, _head) = (newRing, 0);
    }
}
