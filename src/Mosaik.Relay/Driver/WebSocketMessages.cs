using System.Buffers;
using System.Net.WebSockets;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Driver;

/// <summary>Sends and receives relay frames, one per binary WebSocket message.</summary>
internal static class WebSocketMessages
{
    /// <summary>
    /// A WebSocket message above this size closes the connection. A smaller message that exceeds <see cref="RelayFrame.MaxLength"/> is
    /// returned either intact or as an empty message. The caller treats both as a malformed frame.
    /// </summary>
    private const int MaxMessageLength = 1 << 20;

    // Fits one QUIC datagram plus the frame header.
    private const int InitialBufferLength = 2048;

    /// <summary>Receives the next message, which the caller must release. No buffer is rented until data arrives.</summary>
    /// <returns>Null if the other side has closed the connection.</returns>
    /// <exception cref="WebSocketException">The connection has broken.</exception>
    public static async ValueTask<RelayMessage?> ReceiveFrameAsync(this WebSocket socket, CancellationToken cancellationToken)
    {
        while (true)
        {
            var firstResult = await socket.ReceiveAsync(Memory<byte>.Empty, cancellationToken).ConfigureAwait(false);
            if (firstResult.MessageType == WebSocketMessageType.Close)
                return null;
            var message = firstResult.EndOfMessage
                ? RelayMessage.CopyFrom([])
                : await ReceiveRestAsync(socket, cancellationToken).ConfigureAwait(false);
            if (firstResult.MessageType == WebSocketMessageType.Binary)
                return message;
            message.Release(); // text messages are ignored
        }
    }

    public static ValueTask SendFrameAsync(this WebSocket socket, ReadOnlyMemory<byte> frame, CancellationToken cancellationToken) =>
        socket.SendAsync(frame, WebSocketMessageType.Binary, endOfMessage: true, cancellationToken);

    private static async ValueTask<RelayMessage> ReceiveRestAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(InitialBufferLength);
        try
        {
            var length = 0;
            var skippedBytes = 0; // an oversized message is read to its end, discarded, and returned as an empty message
            while (true)
            {
                var result = await socket.ReceiveAsync(buffer.AsMemory(length), cancellationToken).ConfigureAwait(false);
                length += result.Count;
                if (result.EndOfMessage)
                    return new RelayMessage(buffer, skippedBytes > 0 ? 0 : length);
                if (length < buffer.Length)
                    continue;
                if (length > RelayFrame.MaxLength)
                {
                    skippedBytes += length;
                    length = 0;
                    if (skippedBytes > MaxMessageLength)
                        throw new WebSocketException($"A WebSocket message exceeds the limit of {MaxMessageLength} bytes.");
                }
                else
                {
                    buffer = Grow(buffer);
                }
            }
        }
        catch
        {
            ArrayPool<byte>.Shared.Return(buffer);
            throw;
        }
    }

    private static byte[] Grow(byte[] buffer)
    {
        // Allow one byte more than the maximum frame size, in order to detect oversized messages.
        var newBuffer = ArrayPool<byte>.Shared.Rent(Math.Min(4 * buffer.Length, RelayFrame.MaxLength + 1));
        buffer.CopyTo(newBuffer, 0);
        ArrayPool<byte>.Shared.Return(buffer);
        return newBuffer;
    }
}
