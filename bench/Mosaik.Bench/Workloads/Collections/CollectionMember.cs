using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>
/// A replica of a map with 100-byte values. The first node fills the map and writes to it. A late joiner opens the map only when its
/// measurement starts.
/// </summary>
internal sealed class CollectionMember(bool isLate) : INodeRole
{
    /// <summary>The name of a late joiner's result: the duration of the state transfer, excluding discovery.</summary>
    public const string FetchSeconds = "fetchSeconds";

    private const int ValueBytes = 100;
    private const int TickMilliseconds = 2;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(50);

    private Network? _network;
    private MapReader<ulong, byte[]>? _map;
    private ulong _next;

    /// <summary>Requests writes of 1,000 entries each, as fast as possible.</summary>
    public static NodeMeasure Extend(double seconds) => new(0, seconds, 0);

    /// <summary>Requests single-entry writes at a fixed rate (open loop).</summary>
    public static NodeMeasure Write(double seconds, long perSecond) => new(0, seconds, perSecond);

    /// <summary>Starts a node, and syncs it with the nodes that precede it in the address list.</summary>
    public static async Task<Network> JoinAsync(NodeStart start)
    {
        var own = IPEndPoint.Parse(start.Address);
        var network = await Network.StartAsync("bench", new NetworkOptions
        {
            SecretKey = KeyOf(own),
            BindAddresses = [own],
            Relay = RelayMode.Disabled,
        });
        foreach (var other in start.Key.Split(' ').Select(IPEndPoint.Parse).TakeWhile(other => !other.Equals(own)))
            await network.SyncWithAsync(new EndpointAddress(KeyOf(other).PeerId, new TransportAddress.Ip(other)));
        return network;
    }

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        _network = await JoinAsync(start);
        if (isLate)
            return new NodeReady(start.Address, "");
        var map = _network.Collections.Map<ulong, byte[]>("bench");
        _map = map;
        await map.When.Online().WaitAsync().AsTask().WaitAsync(Patience);
        for (var count = start.Concurrency; count > 0; count -= Keys.AtOnce)
            await WriteAsync(Math.Min(count, Keys.AtOnce));
        return new NodeReady(start.Address, "");
    }

    public async Task<NodeMeasured> MeasureAsync(NodeMeasure measure)
    {
        if (isLate && _map is not null)
        {
            // Close the map, so that the node has to join again.
            await _map.DisposeAsync();
            _map = null;
            await CompilerRest.WaitAsync(TimeSpan.FromSeconds(1));
            GC.Collect();
        }

        var meter = new ResourceMeter();
        var start = Stopwatch.GetTimestamp();
        if (isLate)
        {
            var fetching = 0.0;
            using var listener = ListenToFetching(seconds => fetching = seconds);
            var map = _network!.Collections.MapReader<ulong, byte[]>("bench"); // set by StartAsync
            _map = map;
            await map.When.Online().WaitAsync().AsTask().WaitAsync(Patience);
            return Measured(map.Count) with { Figures = new Dictionary<string, double>(StringComparer.Ordinal) { [FetchSeconds] = fetching } };
        }

        var window = TimeSpan.FromSeconds(measure.WindowSeconds);
        return measure.MaxBytes == 0 ? Measured(await ExtendAsync(start, window)) : await WritePacedAsync(start, window, measure.MaxBytes);

        NodeMeasured Measured(long operations) =>
            new(operations, Stopwatch.GetElapsedTime(start).TotalSeconds, meter.Stop(), null);

        async Task<NodeMeasured> WritePacedAsync(long begin, TimeSpan duration, long perSecond)
        {
            var latencies = new Latencies();
            var writes = new List<Task>();
            long made = 0;
            while (Stopwatch.GetElapsedTime(begin) < duration)
            {
                for (; made < Stopwatch.GetElapsedTime(begin).TotalSeconds * perSecond; made++)
                    writes.Add(OneAsync(latencies));
                writes.RemoveAll(static w => w.IsCompletedSuccessfully);
                await Task.Delay(TickMilliseconds);
            }

            await Task.WhenAll(writes);
            return Measured(made) with { Latency = latencies.Summary() };
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_map is not null)
            await _map.DisposeAsync();
        if (_network is not null)
            await _network.DisposeAsync();
    }

    private static MeterListener ListenToFetching(Action<double> onDone)
    {
        var listener = new MeterListener
        {
            InstrumentPublished = static (instrument, listener) =>
            {
                if (instrument.Name == "mosaik.collections.sync.duration")
                    listener.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<double>((_, seconds, _, _) => onDone(seconds));
        listener.Start();
        return listener;
    }

    private static SecretKey KeyOf(IPEndPoint address) => SecretKey.FromText($"bench {address}");

    private async Task<long> ExtendAsync(long start, TimeSpan duration)
    {
        const int InFlight = 4;
        var entries = 0L;
        await Task.WhenAll(Enumerable.Range(0, InFlight).Select(async _ =>
        {
            while (Stopwatch.GetElapsedTime(start) < duration)
            {
                await WriteAsync(Keys.AtOnce);
                entries += Keys.AtOnce;
            }
        }));
        return entries;
    }

    private async Task OneAsync(Latencies latencies)
    {
        var start = Stopwatch.GetTimestamp();
        await WriteAsync(1);
        latencies.Record(start);
    }

    /// <summary>Writes the entries, retrying while the map is offline. A busy machine can cause a spurious election.</summary>
    private async Task WriteAsync(int entries)
    {
        var map = (Map<ulong, byte[]>)_map!; // late joiners, which are readers, never get here
        var next = Next(entries);
        while (true)
        {
            try
            {
                await map.SetManyAsync(next);
                return;
            }
            catch (CollectionOfflineException)
            {
                await map.When.Online();
            }
        }
    }

    private KeyValuePair<ulong, byte[]>[] Next(int count)
    {
        var entries = new KeyValuePair<ulong, byte[]>[count];
        foreach (ref var entry in entries.AsSpan())
            entry = KeyValuePair.Create(Keys.At(_next++), new byte[ValueBytes]);
        return entries;
    }
}
