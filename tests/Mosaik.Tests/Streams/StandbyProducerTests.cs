using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Tests.Streams;

/// <summary>Tests the failover of a consumer that selects one of two producers, in virtual time.</summary>
public sealed class StandbyProducerTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly List<(Network Node, Producer<int> Producer)> _sources = [];
    private Network _home = null!; // set by StartAsync

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(true, 0, 2), InlineData(false, 0, 3), InlineData(true, 60, 2), InlineData(true, 60.5, 2), InlineData(false, 60, 4)]
    public void A_standby_takes_over_from_an_exited_or_silent_producer(bool isKilled, double idleSeconds, double maxSeconds) => _world.Run(async () =>
    {
        var (consumer, selected) = await StartAsync();
        await _world.DelayAsync(TimeSpan.FromSeconds(idleSeconds));
        if (isKilled)
            _world.Kill(_sources[selected].Node);
        else
            _world.Crash(_sources[selected].Node);

        var start = _world.Time.GetTimestamp();
        await _sources[1 - selected].Producer.WriteAsync(7);
        Assert.Equal(7, await consumer.ReadAsync());
        Assert.InRange(_world.Time.GetElapsedTime(start).TotalSeconds, 0, maxSeconds);
    });

    [Fact]
    public void A_quiet_producer_and_false_reports_of_a_closed_port_cause_no_switch() => _world.Run(async () =>
    {
        var (consumer, selected) = await StartAsync();
        var channel = Assert.Single(consumer.Producers);
        for (var i = 0; i < 20; i++)
        {
            _world.ReportClosedPort(_home, _sources[selected].Node);
            await _world.DelayAsync(TimeSpan.FromSeconds(i * 0.6));
        }

        Assert.Same(channel, Assert.Single(consumer.Producers));
    });

    [Fact]
    public void A_slow_reader_gets_the_messages_that_arrived_before_the_exit() => _world.Run(async () =>
    {
        var (consumer, selected) = await StartAsync();
        for (var i = 0; i < 20; i++)
            await _sources[selected].Producer.WriteAsync(i);
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        _world.Kill(_sources[selected].Node);
        for (var i = 0; i < 20; i++)
        {
            await _world.DelayAsync(TimeSpan.FromSeconds(0.5));
            Assert.Equal(i, await consumer.ReadAsync());
        }
    });

    private async Task<(Consumer<int> Consumer, int Selected)> StartAsync()
    {
        _home = await _world.StartAsync("feeds");
        for (var i = 0; i < 2; i++)
        {
            var node = await _world.StartAsync("feeds");
            _sources.Add((node, node.Streams.Produce<int>("prices")));
        }

        var consumer = _home.Streams.Consume("prices", new ConsumerOptions<int> { MaxProducers = 1, QueueSize = 2 });
        await _world.DelayAsync(TimeSpan.FromSeconds(10));
        return (consumer, _sources.FindIndex(static source => source.Producer.IsOnline));
    }
}
