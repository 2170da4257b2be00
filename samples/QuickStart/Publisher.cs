using Mosaik;
using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace QuickStart;

/// <summary>Sends every line of a file to the two subscribers whose addresses it is given.</summary>
internal static class Publisher
{
    public static async Task<int> RunAsync(string file, string[] peers)
    {
        // Connect to each subscriber's address once. The consumers then discover the stream and subscribe automatically.
        await using var network = await Network.StartAsync("quick-start", new NetworkOptions
        {
            Discovery = new DiscoveryOptions { BootstrapPeers = [.. peers.Select(EndpointAddress.Parse)] },
        });
        await using var producer = network.Streams.Produce(new ProducerOptions<Line>
        {
            Lagging = LagPolicy.SlowProducer, // backpressure: every subscriber receives every line
        });
        await producer.When.Subscribed().AtLeast(peers.Length);

        var lines = await File.ReadAllLinesAsync(file);
        for (var i = 0; i < lines.Length; i++)
            await producer.WriteAsync(new Line(i + 1, lines[i], IsLast: i == lines.Length - 1));
        await producer.FlushAsync();
        return 0;
    }
}
