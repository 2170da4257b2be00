using System.Net;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams;

/// <summary>One run of <see cref="BestProducersWorldKind"/>: jitter, a better producer, an unreliable producer, and then failures.</summary>
internal sealed class BestProducersWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int ProducerCount = 20;
    private const int NearCount = 8;
    private const int Wanted = 2;
    private static readonly StreamId Stream = "prices";
    private static readonly TimeSpan FailoverLimit = TimeSpan.FromSeconds(2);

    private readonly List<Source> _sources = [];
    private readonly List<Task> _stops = [];
    private Network _node = null!; // set when the run starts
    private Consumer<int> _consumer = null!; // as above
    private bool _mayLoseProducers;

    private SimulationRandom Random => field ??= RandomOf("plan");

    private List<Source> Connected =>
        [.. _sources.Where(source => _consumer.Producers.Any(channel => channel.IsConnected && channel.ProducerId == source.Node.Local.Id))];

    protected override string Describe() => _consumer is null ? "starting" : $"connected to {string.Join(", ", Connected)}";

    protected override async Task RunAsync()
    {
        _node = await StartNodeAsync("consumer", new NetworkOptions(), []);
        var nearMs = 10 + (10 * Random.NextDouble());
        for (var i = 0; i < ProducerCount; i++)
        {
            var node = await StartNodeAsync($"p{i}", new NetworkOptions(), []);
            _sources.Add(new Source(i, node, node.Streams.Produce<int>(Stream)) { LatencyMs = i < NearCount ? nearMs : nearMs * 4 });
        }

        await Task.WhenAll(_sources.Select(source => SyncAsync(_node, source.Node)));
        var jitter = Spawn("jitter", VaryLatenciesAsync);
        await DelayAsync(TimeSpan.FromSeconds(1));
        _consumer = _node.Streams.Consume(Stream, new ConsumerOptions<int> { MaxProducers = Wanted });
        await UntilAsync(() => Connected.Count == Wanted, 2, "BP-1", "the first producers are connected");
        var watch = Spawn("watch", WatchAsync);

        await CheckJitterAsync();
        var best = await CheckBetterProducerAsync(nearMs / 8);
        _mayLoseProducers = true;
        await CheckUnreliableProducerAsync(best);
        while (_sources.Count(static source => source.IsLive) > Wanted && Violation is null)
            await CheckFailoverAsync();

        IsStopping = true;
        await Task.WhenAll([jitter, watch, .. _stops]);
        await Task.WhenAll(_sources.Select(static source => source.Node).Append(_node).Select(static node => node.DisposeAsync().AsTask()));
        await CheckNothingIsLeftAsync();
    }

    private static IPAddress HostOf(Network node) => node.Local.Endpoint.LocalAddresses[0].Address;

    private async Task CheckJitterAsync()
    {
        // A spike during the first probes may select a distant producer, whose replacement is no flapping.
        await UntilAsync(() => Connected is [{ Index: < NearCount }, { Index: < NearCount }], 90, "BP-3", "two near producers are connected");
        await DelayAsync(FailoverLimit);
        var channels = _consumer.Producers;
        await DelayAsync(TimeSpan.FromMinutes(8)); // a switch needs eight pings, which take up to four minutes
        if (!channels.SequenceEqual(_consumer.Producers))
            Fail("BP-2", $"the consumer has switched under jitter, and is {Describe()}");
    }

    private async Task<Source> CheckBetterProducerAsync(double latencyMs)
    {
        var best = Pick(_sources.Except(Connected));
        best.LatencyMs = latencyMs;
        Record(best.Index, "improves");
        await UntilAsync(() => Connected.Contains(best), 120, "BP-3", $"the consumer switches to {best}");
        return best;
    }

    /// <summary>The best producer answers pings, but drops the consumer shortly after each subscription.</summary>
    private async Task CheckUnreliableProducerAsync(Source best)
    {
        var dropCount = 0;
        for (var end = Now + TimeSpan.FromMinutes(2); Now < end; await DelayAsync(TimeSpan.FromSeconds(3)))
        {
            if (!Connected.Contains(best))
                continue;
            Record(best.Index, "drops", ++dropCount);
            Faults.Count(FaultKind.Withdrawal);
            await best.Producer.DisposeAsync();
            best.Producer = best.Node.Streams.Produce<int>(Stream);
        }

        if (dropCount > 4)
            Fail("BP-5", $"the consumer has subscribed to the failing {best} {dropCount} times in two minutes");
    }

    /// <summary>A connected producer fails. Up to all spare producers crash with it, the nearest first.</summary>
    private async Task CheckFailoverAsync()
    {
        var victim = Pick(Connected);
        var spareCount = _sources.Count(static source => source.IsLive) - Wanted - 1;
        var others = _sources.Where(source => source.IsLive && source != victim).OrderBy(static source => source.LatencyMs);
        foreach (var other in others.Take(Random.NextDouble() < 0.5 ? 0 : (int)(Random.NextDouble() * (spareCount + 1))).ToList())
            await FailAsync(other, FaultKind.ProducerCrash);
        FaultKind[] kinds = [FaultKind.ProducerCrash, FaultKind.Partition, FaultKind.Withdrawal, FaultKind.ProducerRestart];
        await FailAsync(victim, Pick(kinds));
        await UntilAsync(() => Connected is [{ IsLive: true }, { IsLive: true }], 60, "BP-1", "two live producers are connected");
    }

    private async Task FailAsync(Source source, FaultKind kind)
    {
        source.IsLive = false;
        Faults.Count(kind);
        Record(source.Index, kind.ToString());
        if (kind == FaultKind.ProducerCrash)
            Transports.Crash(source.Host);
        else if (kind == FaultKind.Partition)
            Transports.Links.Partition([source.Host], [HostOf(_node)]);
        else if (kind == FaultKind.Withdrawal)
            await source.Producer.DisposeAsync();
        if (kind is FaultKind.ProducerCrash or FaultKind.ProducerRestart)
            _stops.Add(source.Node.DisposeAsync().AsTask());
    }

    private async Task WatchAsync()
    {
        for (var correctAt = Now; !IsStopping; await DelayAsync(TimeSpan.FromMilliseconds(20)))
        {
            var count = _consumer.Producers.Count(static channel => channel.IsConnected);
            if (count == Wanted)
                correctAt = Now;
            else if (count < Wanted && !_mayLoseProducers)
                Fail("BP-3", $"no producer has failed, but the consumer is only {Describe()}");
            else if (Now - correctAt > FailoverLimit)
                Fail(count < Wanted ? "BP-1" : "BP-4", $"since t={correctAt.TotalSeconds:f3}, the consumer is {Describe()}");
        }
    }

    /// <summary>Varies each latency by ±50 %, with occasional spikes. The transport derives round-trip times from the minimum latency.</summary>
    private async Task VaryLatenciesAsync()
    {
        var random = RandomOf("jitter");
        for (; !IsStopping; await DelayAsync(TimeSpan.FromMilliseconds(500)))
        {
            foreach (var source in _sources)
            {
                var spikeMs = random.NextDouble() < 0.03 ? 40 : 0;
                var latency = TimeSpan.FromMilliseconds((source.LatencyMs * (0.5 + random.NextDouble())) + spikeMs);
                var conditions = new LinkConditions { MinLatency = latency, MaxLatency = latency };
                Transports.Links.Set(source.Host, HostOf(_node), conditions);
                Transports.Links.Set(HostOf(_node), source.Host, conditions);
            }
        }
    }

    private T Pick<T>(IEnumerable<T> items)
    {
        var list = items.ToList();
        return list[(int)(Random.NextDouble() * list.Count)];
    }

    private sealed class Source(int index, Network node, Producer<int> producer)
    {
        public int Index { get; } = index;

        public Network Node { get; } = node;

        public IPAddress Host { get; } = HostOf(node);

        public Producer<int> Producer { get; set; } = producer;

        public double LatencyMs { get; set; }

        public bool IsLive { get; set; } = true;

        public override string ToString() => $"p{Index}";
    }
}
