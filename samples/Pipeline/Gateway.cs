using Mosaik;
using Mosaik.Streams;

namespace Pipeline;

/// <summary>Writes the readings of its devices to a stream. It does not know which processor gets which device.</summary>
internal sealed class Gateway(Network network) : Node(network)
{
    public const int Devices = 50;

    /// <summary>The last reading of each device.</summary>
    public Dictionary<string, Reading> Sent { get; } = [];

    public async Task MeasureAsync(CancellationToken closing)
    {
        // Without this condition, the dashboard alone would bring the producer online, and the processors could miss the first readings.
        var readings = Network.Streams.Produce(new ProducerOptions<Reading> { OnlineWhen = consumers => consumers.WithSubscription("alerts") });
        for (var number = 1; !closing.IsCancellationRequested; number++)
        {
            for (var device = 1; device <= Devices; device++)
            {
                var isOverheated = Random.Shared.Next(200) == 0;
                var reading = new Reading($"{Name}/{device}", number, Degrees: (isOverheated ? 40 : 20) + Random.Shared.NextDouble());
                await readings.WriteAsync(reading, Stopping.Token);
                Sent[reading.Device] = reading;
            }

            await Task.Delay(50, Stopping.Token);
        }

        await readings.FlushAsync(Stopping.Token); // waits until the processors have finished every reading
    }
}
