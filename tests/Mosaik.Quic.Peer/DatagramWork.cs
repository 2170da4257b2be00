namespace Mosaik.Quic.Peer;

/// <summary>Echoes DATAGRAM frames, one at a time.</summary>
internal static class DatagramWork
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(10);

    /// <summary>Echoes every datagram until the connection closes.</summary>
    public static async Task EchoAsync(QuicConnection connection)
    {
        try
        {
            while (true)
                await SendAsync(connection, await connection.ReceiveDatagramAsync());
        }
        catch (QuicException e) when (e.Kind == QuicErrorKind.ConnectionClosed)
        {
            // The client has finished.
        }
    }

    /// <summary>Sends <paramref name="count"/> datagrams of <paramref name="size"/> bytes and verifies each echo.</summary>
    public static async Task<ExitCode> ExchangeAsync(QuicConnection connection, long count, int size)
    {
        var datagram = new byte[size];
        try
        {
            for (var i = 0; i < count; i++)
            {
                Pattern.Fill(datagram, i, 0);
                await SendAsync(connection, datagram);
                if (await connection.ReceiveDatagramAsync() is var answer && !answer.SequenceEqual(datagram))
                    return ExitCode.Data;
            }
        }
        catch (QuicException e)
        {
            JsonLine.Warn(e.Message);
            return ExitCode.Lost;
        }
        JsonLine.Event("datagrams").With("echoed", count).With("size", size).Print();
        return ExitCode.Ok;
    }

    /// <summary>Retries until the datagram is accepted. A large datagram has to wait for path MTU discovery.</summary>
    private static async Task SendAsync(QuicConnection connection, byte[] datagram)
    {
        while (!connection.TrySendDatagram(datagram) && connection.CloseInfo is null)
            await Task.Delay(Tick);
    }
}
