using System.Text.Json;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>Tests datagrams and qlog traces through the public API.</summary>
public sealed class DatagramHandleTests
{
    private static QuicOptions EnableDatagrams(QuicOptions options) => options with { DatagramQueueLength = 4 };

    [Fact]
    public void Datagrams_are_received_in_the_order_of_the_readers()
    {
        using var world = new DriverWorld();
        world.Run(async () =>
        {
            var (client, server) = await world.ConnectPair(EnableDatagrams, EnableDatagrams);
            var (first, second) = (server.ReceiveDatagramAsync(), server.ReceiveDatagramAsync());
            Assert.InRange(client.MaxDatagramLength, 1150, 1200);
            Assert.True(client.TrySendDatagram([1]));
            Assert.True(client.TrySendDatagram([2]));
            Assert.Equal([1], await first);
            Assert.Equal([2], await second);
            Assert.True(server.TrySendDatagram([3]));
            await world.Delay(TimeSpan.FromSeconds(1));
            await server.CloseAsync(0);
            await world.Delay(TimeSpan.FromSeconds(1));
            Assert.Equal([3], await client.ReceiveDatagramAsync());
            await Assert.ThrowsAsync<QuicException>(async () => await client.ReceiveDatagramAsync());
            Assert.False(client.TrySendDatagram([4]));
            Assert.Equal(0, client.DroppedDatagrams);
        });
    }

    [Fact]
    public void Receiving_throws_when_datagrams_are_disabled()
    {
        using var world = new DriverWorld();
        world.Run(async () =>
        {
            var (client, _) = await world.ConnectPair();
            Assert.Equal(0, client.MaxDatagramLength);
            Assert.False(client.TrySendDatagram([1]));
            await Assert.ThrowsAsync<InvalidOperationException>(async () => await client.ReceiveDatagramAsync());
        });
    }

    [Fact]
    public void Each_connection_writes_a_valid_qlog_file()
    {
        var directory = Directory.CreateTempSubdirectory("mosaik-qlog");
        try
        {
            using (var world = new DriverWorld())
            {
                world.Run(async () =>
                {
                    var (client, server) = await world.ConnectPair(options => options with { QlogDirectory = directory.FullName });
                    await client.CloseAsync(5);
                    await server.WaitClosedAsync();
                    await world.Delay(TimeSpan.FromSeconds(5));
                });
            }

            var file = Assert.Single(directory.GetFiles("*-client.sqlog"));
            var records = File.ReadAllText(file.FullName).Split('\x1e', StringSplitOptions.RemoveEmptyEntries)
                .Select(static record => JsonElement.Parse(record)).ToArray();
            Assert.Equal("JSON-SEQ", records[0].GetProperty("qlog_format").GetString());
            Assert.Equal("client", records[0].GetProperty("trace").GetProperty("vantage_point").GetProperty("type").GetString());
            Assert.Equal(0, records[1].GetProperty("time").GetDouble());
            Assert.Contains(records[1..], static record => record.GetProperty("name").GetString() == "transport:packet_sent"
                && record.GetProperty("data").GetProperty("header").GetProperty("packet_type").GetString() == "1RTT");
            Assert.Equal("Drained", records[^1].GetProperty("data").GetProperty("new").GetString());
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
