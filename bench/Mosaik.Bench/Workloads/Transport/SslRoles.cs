using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Peers;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>
/// The base class of the <see cref="SslStream"/> benchmark roles. It owns a loopback listener and disposes the role's streams.
/// </summary>
internal abstract class SslRole : INodeRole
{
    private readonly Socket _listener = SslPeer.Listen();
    private readonly CancellationTokenSource _stop = new();
    private readonly List<SslStream> _streams = [];

    protected RateWindow Window { get; } = new();

    protected CancellationToken Stopping => _stop.Token;

    protected List<Task> Loops { get; } = [];

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        await StartLoopsAsync(start);
        return new NodeReady(_listener.LocalEndPoint!.ToString()!, ""); // the listener is bound
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var measured = await Window.MeasureAsync(measure);
        // Rethrow any loop's failure, because it invalidates the measured rate.
        foreach (var loop in Loops.Where(static l => l.IsFaulted))
            await loop;
        return measured;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        _listener.Dispose();
        try
        {
            await Task.WhenAll(Loops);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or SocketException)
        {
            // Expected: the loops were cancelled, or the other side closed first.
        }

        foreach (var stream in _streams)
            await stream.DisposeAsync();
        _stop.Dispose();
    }

    protected abstract Task StartLoopsAsync(NodeStart start);

    protected async Task<SslStream> ConnectAsync(NodeStart start) => Track(await SslPeer.ConnectAsync(IPEndPoint.Parse(start.Address)));

    protected async Task<SslStream> AcceptAsync() => Track(await SslPeer.ServeAsync(await _listener.AcceptAsync(Stopping)));

    private SslStream Track(SslStream stream)
    {
        lock (_streams)
            _streams.Add(stream);
        return stream;
    }
}

/// <summary>Answers the requests of one connection (Q4).</summary>
internal sealed class SslRequestServer : SslRole
{
    protected override Task StartLoopsAsync(NodeStart start)
    {
        Loops.Add(ServeAsync());
        return Task.CompletedTask;
    }

    private async Task ServeAsync()
    {
        var stream = await AcceptAsync();
        await new RequestPipe(b => stream.ReadAsync(b, Stopping), b => stream.WriteAsync(b, Stopping)).RespondAsync();
    }
}

/// <summary>Keeps a fixed number of requests in flight on one connection, and counts the responses (Q4).</summary>
internal sealed class SslRequestClient : SslRole
{
    protected override async Task StartLoopsAsync(NodeStart start)
    {
        var stream = await ConnectAsync(start);
        var pipe = new RequestPipe(b => stream.ReadAsync(b, Stopping), b => stream.WriteAsync(b, Stopping));
        Loops.Add(pipe.RequestAsync(start.Concurrency, n => Window.Add(n)));
    }
}

/// <summary>Counts the bytes received on many connections (Q5).</summary>
internal sealed class SslSinks : SslRole
{
    protected override Task StartLoopsAsync(NodeStart start)
    {
        for (var i = 0; i < start.Concurrency; i++)
            Loops.Add(ReadAsync());
        return Task.CompletedTask;
    }

    private async Task ReadAsync()
    {
        var stream = await AcceptAsync();
        var buffer = new byte[64 * 1024];
        while (await stream.ReadAsync(buffer, Stopping) is > 0 and var read)
            Window.Add(read);
    }
}

/// <summary>Sends continuously on many connections (Q5).</summary>
internal sealed class SslSources : SslRole
{
    protected override async Task StartLoopsAsync(NodeStart start)
    {
        // Open all connections before writing, as QuicSources does.
        var streams = new List<SslStream>();
        while (streams.Count < start.Concurrency)
            streams.Add(await ConnectAsync(start));
        // Writes can complete synchronously, so without Task.Run the first loop could keep the others from starting.
        Loops.AddRange(streams.Select(stream => Task.Run(() => WriteAsync(stream, start.WriteSize))));
    }

    private async Task WriteAsync(SslStream stream, int size)
    {
        var buffer = new byte[size];
        while (!Stopping.IsCancellationRequested)
        {
            await stream.WriteAsync(buffer, Stopping);
            Window.Add(size);
        }
    }
}
