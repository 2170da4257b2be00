using System.Diagnostics.Metrics;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;
using Mosaik.Tests.Collections;

namespace Mosaik.Tests.Diagnostics;

/// <summary>An alert on a counter's increase misses the first event unless the series, with all its labels, was first reported as 0.</summary>
public sealed class FirstEventTests : IDisposable
{
    private readonly CollectionWorld _world = new(seed: 79);

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Every_series_of_a_working_node_begins_as_0() => _world.Run(async () =>
    {
        using var factory = new OneMeter();
        var first = new SortedDictionary<string, long>(StringComparer.Ordinal);
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, self) =>
            {
                if (ReferenceEquals(instrument.Meter, factory.Meter) && instrument is Counter<long>)
                    self.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>((instrument, value, labels, _) =>
            first.TryAdd($"{instrument.Name} {string.Join(' ', labels.ToArray().OrderBy(static l => l.Key, StringComparer.Ordinal))}", value));
        listener.Start();

        var disk = new DiskOverrides { Disk = new FakeDisk(new SimulationRandom(1)).Root, Latency = () => _world.Nodes.DelayAsync(0.002) };
        var node = await _world.Nodes.Discovery.StartAsync(configure: options => options with { MeterFactory = factory, Disk = disk });
        var other = await _world.Nodes.StartAsync();
        var (words, numbers) = (node.Streams.Produce<string>("words"), other.Streams.Produce<int>("numbers"));
        other.Streams.Consume<string>("words");
        var consumer = node.Streams.Consume<int>("numbers");
        var (map, theirs) = (node.Collections.Map<int, int>("map"), other.Collections.Map<int, int>("map"));
        await _world.Nodes.DiscoverAsync(node, other);
        await _world.OnlineAsync([map, theirs]);
        await words.WriteAsync("one");
        await numbers.WriteAsync(1);
        await consumer.ReadAsync();
        await map.SetAsync(1, 1);
        await other.DisposeAsync();
        await _world.Nodes.DelayAsync(20);

        Assert.Contains(first.Keys, static series => series.StartsWith("mosaik.groups.disk.flushes ", StringComparison.Ordinal));
        Assert.Equal("", string.Join('\n', first.Where(static s => s.Value != 0).Select(static s => s.Key)));
    });
}
