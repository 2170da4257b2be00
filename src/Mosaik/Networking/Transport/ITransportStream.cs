using System.ComponentModel;

namespace Mosaik.Networking.Transport;

/// <summary>
/// An ordered stream of bytes in one or both directions. It supports one reader and one writer at a time.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface ITransportStream
{
    /// <summary>The number of the stream within its connection.</summary>
    long Id { get; }

    /// <summary>Whether the stream is bidirectional or unidirectional.</summary>
    TransportStreamDirection Direction { get; }

    /// <summary>
    /// The number of written bytes that the peer has acknowledged, or null if the transport does not track it. This
    /// property is thread-safe.
    /// </summary>
    long? AcknowledgedBytes => null;

    /// <summary>Reads the available bytes, waiting until there is at least one.</summary>
    /// <param name="destination">The buffer to read into. It must not be empty.</param>
    /// <param name="cancellationToken">A token that cancels the read. No data is lost.</param>
    /// <returns>The number of bytes read, or 0 if the peer has finished the stream.</returns>
    /// <exception cref="TransportException">The stream was reset, or the connection is closed.</exception>
    ValueTask<int> ReadAsync(Memory<byte> destination, CancellationToken cancellationToken = default);

    /// <summary>Writes all the given bytes. Waits while more than 256 KiB are buffered for sending.</summary>
    /// <param name="data">The bytes to write. They must not be modified until the task completes.</param>
    /// <param name="completeWrites">True to finish the stream (FIN) after these bytes.</param>
    /// <param name="cancellationToken">
    /// A token that cancels the write. Part of the data may already have been written.
    /// </param>
    /// <returns>
    /// A task that completes when the transport has accepted the bytes, not when the peer has received them.
    /// </returns>
    /// <exception cref="TransportException">
    /// The stream was stopped, reset or finished, or the connection is closed.
    /// </exception>
    ValueTask WriteAsync(
        ReadOnlyMemory<byte> data, bool completeWrites = false, CancellationToken cancellationToken = default);

    /// <summary>Finishes the sending side of the stream (FIN) after the data that has been written.</summary>
    void CompleteWrites();

    /// <summary>Aborts the sending side of the stream. Data that the peer has not received yet may be lost.</summary>
    /// <param name="code">The code to send to the peer.</param>
    void Reset(CloseCode code);

    /// <summary>Asks the peer to stop sending, because the stream will no longer be read.</summary>
    /// <param name="code">The code to send to the peer.</param>
    void StopSending(CloseCode code);

    /// <summary>
    /// Waits until the peer has acknowledged all data written so far. The stream does not have to be finished.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>A task that completes when all data is acknowledged.</returns>
    /// <exception cref="TransportException">The stream or the connection was closed first.</exception>
    ValueTask WaitAllAcknowledgedAsync(CancellationToken cancellationToken = default);
}
