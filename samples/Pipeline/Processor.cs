using System.Collections.Concurrent;
using Mosaik;
using Mosaik.Streams;

namespace Pipeline;

/// <summary>A member of the shared subscription "alerts". It keeps a moving average for each of its devices in memory.</summary>
internal sealed class Processor(Network network, Audit audit) : Node(network)
{
    private readonly Producer<Alert> _alerts = network.Streams.Produce<Alert>();
    private readonly ConcurrentDictionary<string, (long Generation, double Average)> _devices = []; // different devices run concurrently

    public Task ProcessAsync() =>
        Network.Streams.ProcessAsync<Reading>(HandleAsync, new() { Name = "alerts", Key = r => r.Device, Concurrency = 8 }, Stopping.Token);

    private async Task HandleAsync(StreamMessage<Reading> message, CancellationToken cancellationToken)
    {
        // In another generation, another processor may have seen newer readings, so the average starts again.
        var reading = message.Value;
        var average = _devices.TryGetValue(reading.Device, out var state) && state.Generation == message.Generation ? state.Average : reading.Degrees;
        if (reading.Degrees > average + 10)
            await _alerts.WriteAsync(new Alert(Name, reading, average), cancellationToken);
        _devices[reading.Device] = (message.Generation, (0.9 * average) + (0.1 * reading.Degrees));
        audit.Record(Name, reading);
    }
}
