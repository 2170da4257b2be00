using System.Text.Json;
using Mosaik.Quic.Connection;

namespace Mosaik.Quic.Tests.Connection;

public sealed class QlogTraceTests
{
    [Fact]
    public void A_connection_writes_valid_qlog_lines_from_start_to_close()
    {
        List<string> lines = [];
        (var world, _, _, var client, var peer) = Scenarios.Connected(
            client: s => s with { TraceFactory = _ => new QlogTrace(lines.Add), TestOptions = new ConnectionTestOptions { KeyUpdateAfterPackets = 10 } });
        for (var i = 0; i < 20; i++)
        {
            client.Write(client.Open(bidirectional: false), [1], finish: true);
            world.RunFor(0.1);
        }
        client.Close(7, "x");
        world.RunUntil(() => client.Drained && peer.Drained);
        string[] names = [.. lines.Select(static line => JsonElement.Parse(line).GetProperty("name").GetString()!)];
        string[] expected =
        [
            "connectivity:connection_started", "transport:packet_sent", "transport:packet_received", "security:key_updated",
            "security:key_discarded", "recovery:metrics_updated", "connectivity:connection_state_updated",
        ];
        foreach (var name in expected)
            Assert.Contains(name, names);
        Assert.Contains("\"new\":\"Drained\"", lines[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void Key_log_lines_are_written_when_asked_for()
    {
        List<string> lines = [];
        Scenarios.Connected(client: s => s with { KeyLog = lines.Add });
        Assert.Equal(
            ["CLIENT_HANDSHAKE_TRAFFIC_SECRET", "CLIENT_TRAFFIC_SECRET_0", "EXPORTER_SECRET", "SERVER_HANDSHAKE_TRAFFIC_SECRET", "SERVER_TRAFFIC_SECRET_0"],
            lines.Select(static line => line.Split(' ')[0]).Order(StringComparer.Ordinal));
    }
}
