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
internal sealed class CollectionMember(bool joinsLate) : INodeRole
{
    /// <summary>The name of a late joiner's result: the duration of the state transfer, excluding discovery.</summary>
    public const string FetchSeconds = "fetchSeconds";

    private const int ValueBytes = 100;
    private const int TickMilliseconds = 2;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(50);

    private Network? _network;
    private MapReader<ulong, byte[]>? _map;
    private ulong _next;

    /// <summary>Requests that a late joiner loads the map.</summary>
    public static MeasureRequest Load { get; } = new(0, 1, 0);

    /// <summary>Requests single-entry writes at a fixed rate (open loop).</summary>
    public static MeasureRequest Write(double seconds, long perSecond) => new(0, seconds, perSecond);

    /// <summary>Starts a node, and syncs it with the nodes that precede it in the address list.</summary>
    private static async Task<Network> JoinAsync(NodeStart start)
    {
        var localEndPoint = IPEndPoint.Parse(start.Address);
        var network = await OpenNode.StartAsync("bench", new NetworkOptions
        {
            Allow = Allowances.SharedValues, // as in the Rust implementation, a read does not copy its value
            SecretKey = KeyOf(localEndPoint),
            BindAddresses = [localEndPoint],
            Relay = RelayMode.Disabled,
        });
        foreach (var other in start.Key.Split(' ').Select(IPEndPoint.Parse).TakeWhile(other => !other.Equals(localEndPoint)))
            await network.SyncWithAsync(new EndpointAddress(KeyOf(other).PeerId, new TransportAddress.Ip(other)));
        return network;
    }

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        _network = await JoinAsync(start);
        if (joinsLate)
            return new NodeReady(start.Address, "");
        var map = _network.Collections.Map<ulong, byte[]>("bench");
        _map = map;
        await map.When.Online().WaitAsync().AsTask().WaitAsync(WaitTimeout);
        for (var count = start.Concurrency; count > 0; count -= Keys.BatchSize)
            await WriteAsync(Math.Min(count, Keys.BatchSize));
        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        if (joinsLate && _map is not null)
        {
            // Close the map, so that the node has to join again.
            await _map.DisposeAsync();
            _map = null;
            await JitWarmUp.WaitAsync(TimeSpan.FromSeconds(1));
            GC.Collect();
        }

        var meter = new ResourceMeter();
        var start = Stopwatch.GetTimestamp();
        if (joinsLate)
        {
            var fetchSeconds = 0.0;
            using var listener = ListenToSyncDuration(seconds => fetchSeconds = seconds);
            var map = _network!.Collections.MapReader<ulong, byte[]>("bench"); // set by StartAsync
            _map = map;
            await map.When.Online().WaitAsync().AsTask().WaitAsync(WaitTimeout);
            return Measured(map.Count) with { Details = new Dictionary<string, double>(StringComparer.Ordinal) { [FetchSeconds] = fetchSeconds } };
        }

        var window = TimeSpan.FromSeconds(measure.WindowSeconds);
        return await WritePacedAsync(start, window, measure.MaxBytes);

        MeasureResult Measured(long operations) =>
            new(operations, Stopwatch.GetElapsedTime(start).TotalSeconds, meter.Stop(), null);

        async Task<MeasureResult> WritePacedAsync(long begin, TimeSpan duration, long perSecond)
        {
            var latencies = new Latencies();
            var writes = new List<Task>();
            long started = 0;
            while (Stopwatch.GetElapsedTime(begin) < duration)
            {
                for (; started < Stopwatch.GetElapsedTime(begin).TotalSeconds * perSecond; started++)
                    writes.Add(TimeSingleWriteAsync(latencies));
                writes.RemoveAll(static w => w.IsCompletedSuccessfully);
                await Task.Delay(TickMilliseconds);
            }

            await Task.WhenAll(writes);
            return Measured(started) with { Latency = latencies.Summary() };
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_map is not null)
            await _map.DisposeAsync();
        if (_network is not null)
            await _network.DisposeAsync();
    }

    private static MeterListener ListenToSyncDuration(Action<double> onDone)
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

    private async Task TimeSingleWriteAsync(Latencies latencies)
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
