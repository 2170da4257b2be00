using Mosaik.Bench.Contracts;
using Mosaik.Quic;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>The variants of benchmark Q4: two ways to send requests over one connection.</summary>
internal static class RequestVariants
{
    /// <summary>All requests are pipelined on one stream.</summary>
    public const string OneStream = "one-stream";

    /// <summary>Each request uses a separate bidirectional stream.</summary>
    public const string StreamEach = "stream-each";
}

/// <summary>Answers the requests of one connection (Q4).</summary>
internal sealed class QuicRequestServer : QuicRole
{
    protected override Task StartLoopsAsync(NodeStart start)
    {
        Loops.Add(ServeAsync(start));
        return Task.CompletedTask;
    }

    private async Task ServeAsync(NodeStart start)
    {
        await using var connection = await Endpoint!.AcceptAsync(Stopping);
        if (start.Variant is RequestVariants.OneStream)
        {
            var stream = await connection.AcceptStreamAsync(QuicStreamDirection.Bidirectional, Stopping);
            await new RequestPipe(b => stream.ReadAsync(b, Stopping), b => stream.WriteAsync(b, Stopping)).RespondAsync();
            return;
        }

        await Task.WhenAll(Enumerable.Range(0, start.Concurrency).Select(_ => RespondAsync(connection)));
    }

    private async Task RespondAsync(QuicConnection connection)
    {
        var buffer = new byte[RequestStream.BufferLength];
        while (true)
        {
            var stream = await connection.AcceptStreamAsync(QuicStreamDirection.Bidirectional, Stopping);
            await RequestStream.ReceiveAsync(stream, buffer, Stopping);
            await RequestStream.SendAsync(stream, buffer, Stopping);
        }
    }
}

/// <summary>Keeps a fixed number of requests in flight on one connection, and counts the responses (Q4).</summary>
internal sealed class QuicRequestClient : QuicRole
{
    protected override async Task StartLoopsAsync(NodeStart start)
    {
        var connection = await ConnectAsync(start);
        if (start.Variant is RequestVariants.OneStream)
        {
            var stream = await connection.OpenStreamAsync(QuicStreamDirection.Bidirectional, Stopping);
            var pipe = new RequestPipe(b => stream.ReadAsync(b, Stopping), b => stream.WriteAsync(b, Stopping));
            Loops.Add(pipe.RequestAsync(start.Concurrency, n => Window.Add(n)));
            return;
        }

        for (var i = 0; i < start.Concurrency; i++)
            Loops.Add(RequestAsync(connection));
    }

    private async Task RequestAsync(QuicConnection connection)
    {
        var buffer = new byte[RequestStream.BufferLength];
        while (!Stopping.IsCancellationRequested)
        {
            var stream = await connection.OpenStreamAsync(QuicStreamDirection.Bidirectional, Stopping);
            await RequestStream.SendAsync(stream, buffer, Stopping);
            await RequestStream.ReceiveAsync(stream, buffer, Stopping);
            Window.Add(1);
        }
    }
}

/// <summary>A stream that carries one message in each direction.</summary>
internal static class RequestStream
{
    /// <summary>One byte more than a message, to detect excess data.</summary>
    public const int BufferLength = RequestPipe.Length + 1;

    /// <summary>Sends the message and finishes the stream's sending side.</summary>
    public static ValueTask SendAsync(QuicStream stream, byte[] buffer, CancellationToken stopping) =>
        stream.WriteAsync(buffer.AsMemory(0, RequestPipe.Length), completeWrites: true, stopping);

    /// <summary>Reads the message, and checks that the stream ends after it.</summary>
    public static async ValueTask ReceiveAsync(QuicStream stream, byte[] buffer, CancellationToken stopping)
    {
        var length = 0;
        while (length < buffer.Length && await stream.ReadAsync(buffer.AsMemory(length), stopping) is > 0 and var read)
            length += read;
        if (length != RequestPipe.Length)
            throw new InvalidDataException($"Expected a message of {RequestPipe.Length} bytes, but received {length}.");
    }
}
