using System.Buffers;
using System.Net.WebSockets;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Driver;

/// <summary>Sends and receives relay frames, one per binary WebSocket message.</summary>
internal static class WebSocketMessages
{
    /// <summary>
    /// A WebSocket message above this size closes the connection. A smaller message that exceeds the frame size limit is discarded and
    /// counts as a malformed frame.
    /// </summary>
    private const int MaxMessage = 1 << 20;

    // Fits one QUIC datagram plus the frame header.
    private const int InitialBufferLength = 2048;

    /// <summary>Receives the next message, which the caller must release. No buffer is rented until data arrives.</summary>
    /// <returns>Null if the other side has closed the connection.</returns>
    /// <exception cref="WebSocketException">The connection has broken.</exception>
    public static async ValueTask<RelayMessage?> ReceiveFrameAsync(this WebSocket socket, CancellationToken cancellationToken)
    {
        while (true)
        {
            var first = await socket.ReceiveAsync(Memory<byte>.Empty, cancellationToken).ConfigureAwait(false);
            if (first.MessageType == WebSocketMessageType.Close)
                return null;
            var message = first.EndOfMessage
                ? RelayMessage.Of([])
                : await ReceiveRestAsync(socket, cancellationToken).ConfigureAwait(false);
            if (first.MessageType == WebSocketMessageType.Binary)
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
            for (int length = 0, skipped = 0; ;)
            {
                var part = await socket.ReceiveAsync(buffer.AsMemory(length), cancellationToken).ConfigureAwait(false);
                length += part.Count;
                if (part.EndOfMessage)
                    return new RelayMessage(buffer, skipped > 0 ? 0 : length);
                if (length < buffer.Length)
                    continue;
                if (length > RelayFrame.MaxLength)
                {
                    skipped += length;
                    length = 0;
                    if (skipped > MaxMessage)
                        throw new WebSocketException($"A WebSocket message exceeds the limit of {MaxMessage} bytes.");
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
        var larger = ArrayPool<byte>.Shared.Rent(Math.Min(4 * buffer.Length, RelayFrame.MaxLength + 1));
        buffer.CopyTo(larger, 0);
        ArrayPool<byte>.Shared.Return(buffer);
        return larger;
    }
}
