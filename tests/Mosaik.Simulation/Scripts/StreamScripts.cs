using Mosaik.Streams;

namespace Mosaik.Simulation.Scripts;

/// <summary>Scripts for a producer whose only consumer stops reading.</summary>
internal static class StreamScripts
{
    private const int Burst = 200, MessageLength = 2000;

    public static IWorld Stall { get; } = new ScriptWorld.Kind("streams/stall", "a consumer stalls a producer that skips, and then reads again", StallAndResumeAsync);

    /// <summary>A stall suspends backpressure, so that the first burst ends. Backpressure must return for the second burst.</summary>
    private static async Task StallAndResumeAsync(ScriptWorld world)
    {
        world.Transports.StreamWindow = 20_000;
        var producer = (await world.StartAsync()).Streams.Produce<string>(new ProducerOptions<string> { Lagging = LagPolicy.Skip, BufferSize = 4 });
        var consumer = (await world.StartAsync()).Streams.Consume<string>(new ConsumerOptions<string> { QueueSize = 4 });
        await world.IntroduceAsync();
        await world.ExpectAsync(SendAsync('a'), 30, "ST-6", "the writes continue after the stall timeout");

        var (first, second) = (0, 0);
        _ = world.Spawn("the consumer", async () =>
        {
            while (second < Burst)
                _ = (await consumer.ReadAsync())[0] == 'a' ? first++ : second++;
        });
        await world.DelayAsync(TimeSpan.FromSeconds(5));
        if (first == Burst)
            world.Fail("ST-6", "the consumer has not stalled the producer");
        await world.ExpectAsync(SendAsync('b'), 120, "ST-6", "the second burst is sent");
        await world.UntilAsync(() => second == Burst, 30, "BP-1", "a consumer that reads again misses nothing");

        async Task SendAsync(char letter)
        {
            for (var i = 0; i < Burst; i++)
                await producer.WriteAsync(new string(letter, MessageLength));
        }
    }
}
