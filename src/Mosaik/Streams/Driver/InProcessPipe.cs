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
        int read;
        while (!TryRead(destination.Span, out read))
            await _readable.WaitAsync(cancellationToken).ConfigureAwait(false);
        _writable.Set();
        return read;
    }

    /// <summary>Writes all bytes, waiting for space as needed. Returns false if the pipe closes first.</summary>
    public async ValueTask<bool> WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        while (TryWrite(data.Span, out var written))
        {
            data = data[written..];
            if (written > 0)
                _readable.Set();
            if (data.IsEmpty)
                return true;
            if (written == 0)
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

    private bool TryRead(Span<byte> destination, out int read)
    {
        lock (_lock)
        {
            read = Math.Min(Math.Min(destination.Length, _count), _ring.Length - _head);
            _ring.AsSpan(_head, read).CopyTo(destination);
            _count -= read;
            _head = _count == 0 ? 0 : (_head + read) % _ring.Length;
            return read > 0 || _isClosed;
        }
    }

    private bool TryWrite(ReadOnlySpan<byte> data, out int written)
    {
        written = 0;
        lock (_lock)
        {
            if (_isClosed)
                return false;
            if (_ring.Length < Capacity && _count + data.Length > _ring.Length)
                Grow((int)Math.Min(Capacity, 2L * (_count + (long)data.Length)));
            if (_count == _ring.Length)
                return true;
            var tail = (_head + _count) % _ring.Length;
            written = Math.Min(data.Length, Math.Min(_ring.Length - _count, _ring.Length - tail));
            data[..written].CopyTo(_ring.AsSpan(tail));
            _count += written;
            Volatile.Write(ref _totalWritten, _totalWritten + written);
            return true;
        }
    }

    private void Grow(int length)
    {
        var larger = new byte[length];
        var first = Math.Min(_count, _ring.Length - _head);
        _ring.AsSpan(_head, first).CopyTo(larger);
        _ring.AsSpan(0, _count - first).CopyTo(larger.AsSpan(first));
        (_ring, _head) = (larger, 0);
    }
}
