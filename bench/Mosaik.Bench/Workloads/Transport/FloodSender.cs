using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Floors;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>The destination of the datagrams that <see cref="FloodSender"/> sends.</summary>
internal enum FloodTarget
{
    /// <summary>No datagrams are sent.</summary>
    None,

    /// <summary>A local socket that is never read. This measures the cost of sending alone.</summary>
    Elsewhere,

    /// <summary>The endpoint under test.</summary>
    Endpoint,
}

/// <summary>
/// Generates the flood of benchmark Q3: sends a fixed number of datagrams at a fixed rate, ten random ones per valid QUIC Initial.
/// Afterwards it measures how long a legitimate connection takes.
/// </summary>
internal sealed class FloodSender : QuicRole
{
    /// <summary>The size of a batch, which is one segmented send if the system supports that.</summary>
    public const int BatchBytes = (RandomPerBatch + WellFormedPerBatch) * InitialDatagrams.Size;

    private const int RandomPerBatch = 40;
    private const int WellFormedPerBatch = 4;

    // Limits apply per source address, so the flood must not share the legitimate client's address.
    private static readonly IPAddress Address = IPAddress.Parse("127.0.0.2");

    private readonly Socket _unread = NativeUdp.Bind(coalesce: false);
    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
    private NodeStart? _start;
    private byte[] _wellFormed = [];
    private int _used;

    protected override async Task StartLoopsAsync(NodeStart start)
    {
        // Warm up the JIT for the connection that is timed after the flood.
        await ConnectOnceAsync(start);
        _start = start;
        var target = Enum.Parse<FloodTarget>(start.Variant);
        if (target == FloodTarget.None)
            return;
        var server = IPEndPoint.Parse(start.Address);
        _socket.Bind(new IPEndPoint(Address, 0));
        _socket.Connect(target == FloodTarget.Endpoint ? server : _unread.LocalEndPoint!);
        NativeUdp.SendSegmented(_socket);

        // Generate the Initials in advance, to leave the CPU to the other nodes during the measurement.
        var initials = new InitialDatagrams(server, Convert.FromHexString(start.Key), Alpn);
        _wellFormed = new byte[start.Concurrency * WellFormedPerBatch * InitialDatagrams.Size];
        for (var offset = 0; offset < _wellFormed.Length; offset += InitialDatagrams.Size)
            initials.Write(_wellFormed.AsSpan(offset, InitialDatagrams.Size));
    }

    protected override async Task<MeasureResult> MeasureWindowAsync(MeasureRequest measure)
    {
        var meter = new ResourceMeter();
        var begin = Stopwatch.GetTimestamp();
        var window = TimeSpan.FromSeconds(measure.WindowSeconds);
        var batches = _wellFormed.Length == 0 ? 0 : (int)(measure.MaxBytes / BatchBytes);
        if (batches == 0)
            await Task.Delay(window, Stopping);
        else
            await Task.Factory.StartNew(() => Send(batches, window), Stopping, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        var seconds = Stopwatch.GetElapsedTime(begin).TotalSeconds;
        var resources = meter.Stop();

        begin = Stopwatch.GetTimestamp();
        // _start is set before any measurement.
        await ConnectOnceAsync(_start!);
        var sent = batches * (RandomPerBatch + WellFormedPerBatch);
        return new MeasureResult(sent, seconds, resources, null)
        {
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["datagrams sent"] = sent,
                ["in seconds"] = seconds,
                ["new connection afterwards in ms"] = Stopwatch.GetElapsedTime(begin).TotalMilliseconds,
            },
        };
    }

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        _socket.Dispose();
        _unread.Dispose();
    }

    private async Task ConnectOnceAsync(NodeStart start)
    {
        await using var connection = await ConnectAsync(start);
        await Echo.RequestAsync(connection, new byte[Echo.Length], Stopping);
        await connection.CloseAsync(0);
    }

    private void Send(int batches, TimeSpan window)
    {
        var begin = Stopwatch.GetTimestamp();
        var buffer = new byte[BatchBytes];
        var random = buffer.AsSpan(0, RandomPerBatch * InitialDatagrams.Size);
        var wellFormed = buffer.AsSpan(random.Length);
        for (var batch = 0; batch < batches; batch++)
        {
            while (Stopwatch.GetElapsedTime(begin) < window * ((double)batch / batches))
                Thread.Sleep(1);
            Random.Shared.NextBytes(random);
            // Each Initial must start a new handshake, so none is sent twice.
            _wellFormed.AsSpan(_used, wellFormed.Length).CopyTo(wellFormed);
            _used += wellFormed.Length;
            if (OperatingSystem.IsLinux())
            {
                _socket.Send(buffer);
                continue;
            }

            for (var offset = 0; offset < buffer.Length; offset += InitialDatagrams.Size)
                _socket.Send(buffer.AsSpan(offset, InitialDatagrams.Size));
        }
    }
}
