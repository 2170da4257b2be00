using Mosaik.Bench.Contracts;
using Mosaik.Quic;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>
/// The server of benchmark Q3 (throughput during a flood). It receives bulk data on its first connection, and echoes one message on each
/// later one.
/// </summary>
internal sealed class SinkAmongStrangers : QuicSink
{
    private const double MegaByte = 1e6;

    private readonly HandshakeTally _handshakes = new();

    protected override QuicOptions Adjust(QuicOptions options) =>
        options with { AdjustConnections = s => s with { Trace = _handshakes.Trace } };

    protected override async Task BeginAsync(NodeStart start)
    {
        // Accepts complete in order, so the sink gets the first connection.
        await base.BeginAsync(start);
        Loops.Add(GreetAsync());
    }

    protected override async Task<NodeMeasured> MeasureWindowAsync(NodeMeasure measure)
    {
        var measured = await base.MeasureWindowAsync(measure);
        return measured with
        {
            Figures = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["peak memory in MB"] = measured.Resources.PeakResidentBytes / MegaByte,
                ["most handshakes held"] = _handshakes.Most,
            },
        };
    }

    private async Task GreetAsync()
    {
        while (!Stopping.IsCancellationRequested)
        {
            await using var newcomer = await Endpoint!.AcceptAsync(Stopping);
            await Echo.AnswerAsync(newcomer, Stopping);
        }
    }
}
