using Mosaik.Quic;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>Exchanges one echo request and response on a new connection, which the client then closes.</summary>
internal static class Echo
{
    public const int Length = 64;

    /// <returns>False if the stream ended before the message was complete.</returns>
    public static async Task<bool> RespondAsync(QuicConnection connection, CancellationToken stopping)
    {
        var stream = await connection.AcceptStreamAsync(QuicStreamDirection.Bidirectional, stopping);
        var buffer = new byte[Length];
        if (!await TryFillAsync(stream, buffer, stopping))
            return false;
        await stream.WriteAsync(buffer, stopping);
        stream.CompleteWrites();
        await connection.WaitClosedAsync(stopping);
        return true;
    }

    public static async Task RequestAsync(QuicConnection connection, byte[] buffer, CancellationToken stopping)
    {
        var stream = await connection.OpenStreamAsync(QuicStreamDirection.Bidirectional, stopping);
        await stream.WriteAsync(buffer, stopping);
        if (!await TryFillAsync(stream, buffer, stopping))
            throw new InvalidDataException("The echo was truncated.");
    }

    private static async Task<bool> TryFillAsync(QuicStream stream, byte[] buffer, CancellationToken stopping)
    {
        for (var length = 0; length < buffer.Length;)
        {
            var read = await stream.ReadAsync(buffer.AsMemory(length), stopping);
            if (read == 0)
                return false;
            length += read;
        }

        return true;
    }
}
