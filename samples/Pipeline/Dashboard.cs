using System.Collections.Concurrent;
using Mosaik;
using Mosaik.Streams;

namespace Pipeline;

/// <summary>Keeps the alerts, and the latest reading of each device. As an ordinary consumer, it gets its own copy of the readings.</summary>
internal sealed class Dashboard(Network network) : Node(network)
{
    public ConcurrentDictionary<string, Reading> Latest { get; } = [];

    public ConcurrentQueue<Alert> Alerts { get; } = [];

    public async Task WatchReadingsAsync()
    {
        // A slow dashboard skips readings instead of delaying the gateways.
        var readings = Network.Streams.Consume(new ConsumerOptions<Reading> { QueueFullMode = QueueFullMode.DropOldest });
        await foreach (var reading in readings.ReadAllAsync(Stopping.Token))
            Latest[reading.Device] = reading;
    }

    public async Task WatchAlertsAsync()
    {
        await foreach (var alert in Network.Streams.Consume<Alert>().ReadAllAsync(Stopping.Token))
            Alerts.Enqueue(alert);
    }
}
