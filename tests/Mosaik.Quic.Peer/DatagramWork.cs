namespace Mosaik.Quic.Peer;

/// <summary>DATAGRAM frames there and back, one at a time.</summary>
internal static class DatagramWork
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(10);

    /// <summary>Sends back what arrives, until the connection ends.</summary>
    public static async Task EchoAsync(QuicConnection connection)
    {
        try
        {
            while (true)
                await SendAsync(connection, await connection.ReceiveDatagramAsync());
        }
        catch (QuicException e) when (e.Kind == QuicErrorKind.ConnectionClosed)
        {
            // The client has them all.
        }
    }

    /// <summary>Sends so many of a size, and expects each one back.</summary>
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

    /// <summary>A large one has to wait until the path is known to carry it.</summary>
    private static async Task SendAsync(QuicConnection connection, byte[] datagram)
    {
        while (!connection.TrySendDatagram(datagram) && connection.CloseInfo is null)
            await Task.Delay(Tick);
    }
}
