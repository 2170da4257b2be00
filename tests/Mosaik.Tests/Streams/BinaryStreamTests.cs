using Mosaik.Streams;
using Mosaik.Tests.Streams.Sharing;

namespace Mosaik.Tests.Streams;

/// <summary>Receivers with the producer's type get the binary form, and all others get the same messages as JSON.</summary>
public sealed class BinaryStreamTests : IDisposable
{
    private const int BinaryBytes = 4, JsonBytes = 23; // of a reading with one-digit members
    private readonly SharingWorld _world = new(Worlds.CreateAsShipped());

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(false, JsonBytes)]
    [InlineData(true, BinaryBytes)]
    public void A_producer_serves_consumers_of_both_formats(bool isObserver, int bytesBesideOther) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var same = (await _world.StartNodeAsync()).Streams.Consume<Reading>(SharingWorld.Readings);
        await _world.DelayAsync(1);
        await AssertReceivedAsync(first: 0, BinaryBytes);

        var other = (await _world.StartNodeAsync()).Streams.Consume(SharingWorld.Readings, new ConsumerOptions<WideReading> { IsObserver = isObserver });
        await _world.DelayAsync(1);
        await AssertReceivedAsync(first: 3, bytesBesideOther);
        for (var i = 3; i < 6; i++)
            Assert.Equal(new WideReading(i, i), await other.ReadAsync());

        await other.DisposeAsync();
        await _world.DelayAsync(1);
        await AssertReceivedAsync(first: 6, BinaryBytes);

        async Task AssertReceivedAsync(int first, int bytesPerMessage)
        {
            var before = same.Stats.Bytes;
            await _world.WriteAndFlushAsync(3);
            for (var i = first; i < first + 3; i++)
                Assert.Equal(new Reading(i, i), await same.ReadAsync());
            Assert.Equal(3 * bytesPerMessage, same.Stats.Bytes - before);
        }
    });

    [Fact]
    public void A_waiting_write_reaches_a_consumer_that_needs_json_with_its_written_value() => _world.Run(async () =>
    {
        var producer = (await _world.StartNodeAsync()).Streams.Produce<List<int>>("lists");
        List<int> small = [1, 2], large = [.. Enumerable.Range(0, 100_000)];
        var writes = Task.WhenAll(new[] { small, large, small }.Select(list => producer.WriteAsync(list).AsTask()));
        small.Clear();

        var consumer = (await _world.StartNodeAsync()).Streams.Consume<long[]>("lists");
        Assert.Equal([1, 2], (await consumer.ReadAsync()).ToList());
        Assert.Equal(large.ConvertAll(static number => (long)number), await consumer.ReadAsync());
        Assert.Equal([1, 2], (await consumer.ReadAsync()).ToList());
        await writes;
        await producer.FlushAsync();
    });

    [Fact]
    public void Redelivered_messages_reach_a_member_that_needs_json() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var stuck = await _world.JoinAsync(work: static (_, token) => new TaskCompletionSource().Task.WaitAsync(token));
        await _world.WriteAsync(500);
        await _world.DelayAsync(1);
        await stuck.LeaveAsync();

        List<WideReading> handled = [];
        _ = (await _world.StartNodeAsync()).Streams.ProcessAsync<WideReading>(
            SharingWorld.Readings,
            (message, _) =>
            {
                handled.Add(message.Value);
                return Task.CompletedTask;
            },
            new() { Name = "alerts", Key = static reading => reading.Device });
        await _world.WriteAndFlushAsync(100);
        Assert.Equal(Enumerable.Range(0, 600).Select(static number => new WideReading(number % SharingWorld.DeviceCount, number)), handled.OrderBy(static reading => reading.Number));
    });

    public sealed record WideReading(int Device, long Number);
}
