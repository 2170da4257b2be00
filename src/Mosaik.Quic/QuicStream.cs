using Mosaik.Quic.Driver;

namespace Mosaik.Quic;

/// <summary>A QUIC stream: a reliable, ordered sequence of bytes in one or both directions.</summary>
/// <remarks>
/// A stream supports one read and one write at a time. Reads and writes are independent of each other and of other streams. A second
/// concurrent read or write throws <see cref="InvalidOperationException"/>. Operations that complete synchronously do not allocate, and
/// pending operations can be canceled. A stream does not need to be disposed: it closes when both directions have closed.
/// </remarks>
public sealed class QuicStream
{
    private readonly StreamDriver _driver;

    internal QuicStream(StreamDriver driver) => _driver = driver;

    /// <summary>The stream id on the wire (RFC 9000 §2.1).</summary>
    public long Id => (long)_driver.Id;

    /// <summary>Whether the stream is bidirectional or unidirectional.</summary>
    public QuicStreamDirection Direction =>
        _driver.IsBidirectional ? QuicStreamDirection.Bidirectional : QuicStreamDirection.Unidirectional;

    /// <summary>True if this side opened the stream.</summary>
    public bool IsLocal => _driver.IsLocal;

    /// <summary>Whether this side can read. It is false for an outgoing unidirectional stream.</summary>
    public bool CanRead => _driver.CanRead;

    /// <summary>Whether this side can write. It is false for an incoming unidirectional stream.</summary>
    public bool CanWrite => _driver.CanWrite;

    /// <summary>
    /// The number of contiguous bytes from the start of the stream that the peer has acknowledged. The value remains
    /// available after the stream closes.
    /// </summary>
    public long AcknowledgedBytes => _driver.AcknowledgedBytes;

    /// <summary>
    /// Writes all of <paramref name="data"/>, and waits while the stream's unsent data has reached
    /// <see cref="QuicOptions.StreamSendBuffer"/> (256 KiB by default). Completion means that the bytes are buffered, not that they have
    /// arrived.
    /// </summary>
    /// <remarks>A canceled write may have buffered part of the data. Reset the stream in that case.</remarks>
    /// <exception cref="QuicException">
    /// The peer stopped reading, the stream was reset or finished, or the connection closed.
    /// </exception>
    public ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default) =>
        _driver.WriteAsync(data, completeWrites: false, cancellationToken);

    /// <summary>
    /// Writes <paramref name="data"/>. If <paramref name="completeWrites"/> is true, the method also finishes the
    /// stream with a FIN in the same packet.
    /// </summary>
    /// <exception cref="QuicException">The peer stopped reading, the stream was reset or finished, or the connection closed.</exception>
    public ValueTask WriteAsync(
        ReadOnlyMemory<byte> data, bool completeWrites, CancellationToken cancellationToken = default) =>
        _driver.WriteAsync(data, completeWrites, cancellationToken);

    /// <summary>
    /// Reads the available bytes, and waits until there is at least one. Returns 0 if the peer has finished the stream
    /// or <paramref name="destination"/> is empty.
    /// </summary>
    /// <exception cref="QuicException">
    /// The peer reset the stream or the connection closed. Data that was already received is returned first.
    /// </exception>
    public ValueTask<int> ReadAsync(Memory<byte> destination, CancellationToken cancellationToken = default) =>
        _driver.ReadAsync(destination, cancellationToken);

    /// <summary>
    /// Closes the sending direction after the bytes written so far (FIN). The call has no effect if that direction is
    /// already closed.
    /// </summary>
    public void CompleteWrites() => _driver.CompleteWrites();

    /// <summary>Aborts the sending direction (RESET_STREAM). Bytes that have not been delivered may be lost.</summary>
    public void Reset(ulong code) => _driver.Reset(code);

    /// <summary>Asks the peer to stop sending (STOP_SENDING), and discards any further incoming data.</summary>
    public void StopSending(ulong code) => _driver.StopSending(code);

    /// <summary>
    /// Waits until the peer has acknowledged every byte written so far. The stream does not have to be finished.
    /// </summary>
    /// <exception cref="QuicException">The stream was reset or stopped, or the connection closed first.</exception>
    public ValueTask WaitAllAcknowledgedAsync(CancellationToken cancellationToken = default) =>
        _driver.WaitAllAcknowledgedAsync(cancellationToken);
}
