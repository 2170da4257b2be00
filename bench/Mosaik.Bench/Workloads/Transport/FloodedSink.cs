using Mosaik.Bench.Contracts;
using Mosaik.Quic;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>
/// The server of benchmark Q3 (throughput during a flood). It receives bulk data on its first connection, and echoes one message on each
/// later one.
/// </summary>
internal sealed class FloodedSink : QuicSink
{
    private const double MegaByte = 1e6;

    private readonly HandshakeCounter _handshakes = new();

    protected override QuicOptions Configure(QuicOptions options) =>
        options with { ConfigureConnectionSettings = s => s with { TraceFactory = _handshakes.Trace } };

    protected override async Task StartLoopsAsync(NodeStart start)
    {
        // Accepts complete in order, so the sink gets the first connection.
        await base.StartLoopsAsync(start);
        Loops.Add(EchoLoopAsync());
    }

    protected override async Task<MeasureResult> MeasureWindowAsync(MeasureRequest measure)
    {
        var measured = await base.MeasureWindowAsync(measure);
        return measured with
        {
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["peak memory in MB"] = measured.Resources.PeakResidentBytes / MegaByte,
                ["most handshakes held"] = _handshakes.Peak,
            },
        };
    }

    private async Task EchoLoopAsync()
    {
        while (!Stopping.IsCancellationRequested)
        {
            await using var connection = await Endpoint!.AcceptAsync(Stopping);
            await Echo.RespondAsync(connection, Stopping);
        }
    }
}
