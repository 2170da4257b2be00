using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using Mosaik.Bench.Contracts;
using Mosaik.Quic;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>The base class of the QUIC benchmark roles. It owns a loopback endpoint with a random identity.</summary>
internal abstract class QuicRole : INodeRole
{
    protected static readonly string[] Alpn = ["bench"];

    private CancellationTokenSource? _stop = new();

    protected RateWindow Window { get; } = new();

    protected QuicEndpoint? Endpoint { get; private set; }

    protected CancellationToken Stopping => _stop?.Token ?? new CancellationToken(canceled: true);

    protected List<Task> Loops { get; } = [];

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        Endpoint = QuicEndpoint.Bind(Configure(new QuicOptions
        {
            IdentitySeed = RandomNumberGenerator.GetBytes(QuicOptions.KeyLength),
            AcceptedAlpn = Alpn,
            BindEndPoints = [new IPEndPoint(IPAddress.Loopback, 0)],
        }));
        await StartLoopsAsync(start);
        return new NodeReady(Endpoint.LocalEndPoints[0].ToString(), Convert.ToHexString(Endpoint.PublicKey.Span));
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var measured = await MeasureWindowAsync(measure);
        // Rethrow any loop's failure, because it invalidates the measured rate.
        foreach (var loop in Loops.Where(static l => l.IsFaulted))
            await loop;
        return measured;
    }

    public virtual async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _stop, null) is not { } stop)
            return;
        await stop.CancelAsync();
        if (Endpoint is not null)
            await Endpoint.DisposeAsync();
        try
        {
            await Task.WhenAll(Loops);
        }
        catch (Exception e) when (e is OperationCanceledException or QuicException or ObjectDisposedException)
        {
            // Expected: closing the endpoint fails the running loops.
        }

        stop.Dispose();
    }

    protected abstract Task StartLoopsAsync(NodeStart start);

    protected virtual QuicOptions Configure(QuicOptions options) => options;

    protected virtual Task<MeasureResult> MeasureWindowAsync(MeasureRequest measure) => Window.MeasureAsync(measure);

    protected ValueTask<QuicConnection> ConnectAsync(NodeStart start) =>
        Endpoint!.ConnectAsync(IPEndPoint.Parse(start.Address), Convert.FromHexString(start.Key), Alpn, Stopping);
}

/// <summary>Counts the bytes received on one stream of the first connection (benchmark Q1).</summary>
internal sealed class QuicSink : QuicRole
{
    protected override Task StartLoopsAsync(NodeStart start)
    {
        Loops.Add(ReadAsync());
        return Task.CompletedTask;
    }

    private async Task ReadAsync()
    {
        await using var connection = await Endpoint!.AcceptAsync(Stopping);
        var stream = await connection.AcceptStreamAsync(QuicStreamDirection.Unidirectional, Stopping);
        var buffer = new byte[256 * 1024];
        while (await stream.ReadAsync(buffer, Stopping) is > 0 and var read)
            Window.Add(read);
    }
}

/// <summary>Sends continuously on one stream (Q1).</summary>
internal sealed class QuicSource : QuicRole
{
    protected override async Task StartLoopsAsync(NodeStart start) => Loops.Add(WriteAsync(await OpenAsync(start), start.WriteSize));

    private async Task<QuicStream> OpenAsync(NodeStart start)
    {
        var connection = await ConnectAsync(start);
        return await connection.OpenStreamAsync(QuicStreamDirection.Unidirectional, Stopping);
    }

    private async Task WriteAsync(QuicStream stream, int size)
    {
        var buffer = new byte[size];
        while (!Stopping.IsCancellationRequested)
        {
            await stream.WriteAsync(buffer, Stopping);
            Window.Add(size);
        }
    }
}

/// <summary>Accepts connections and echoes one message on each (Q2).</summary>
internal sealed class QuicEchoServer : QuicRole
{
    protected override Task StartLoopsAsync(NodeStart start)
    {
        Loops.Add(AcceptAsync());
        return Task.CompletedTask;
    }

    private async Task AcceptAsync()
    {
        while (!Stopping.IsCancellationRequested)
            _ = EchoAsync(await Endpoint!.AcceptAsync(Stopping));
    }

    private async Task EchoAsync(QuicConnection connection)
    {
        await using var owned = connection;
        if (await Echo.RespondAsync(connection, Stopping))
            Window.Add(1);
    }
}

/// <summary>Runs concurrent clients that each repeatedly connect, send 64 bytes, wait for the echo and disconnect (Q2).</summary>
internal sealed class QuicEchoClients : QuicRole
{
    private readonly Latencies _latencies = new();

    protected override Task<MeasureResult> MeasureWindowAsync(MeasureRequest measure) =>
        Window.MeasureAsync(measure, _latencies.Summary, _latencies.Reset);

    protected override Task StartLoopsAsync(NodeStart start)
    {
        for (var i = 0; i < start.Concurrency; i++)
            Loops.Add(LoopAsync(start));
        return Task.CompletedTask;
    }

    private async Task LoopAsync(NodeStart start)
    {
        var buffer = new byte[Echo.Length];
        while (!Stopping.IsCancellationRequested)
        {
            var begin = Stopwatch.GetTimestamp();
            await using var connection = await ConnectAsync(start);
            await Echo.RequestAsync(connection, buffer, Stopping);
            await connection.CloseAsync(0);
            _latencies.Record(begin);
            Window.Add(1);
        }
    }
}
