using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Simulation.Streams;

/// <summary>One run of producer and consumer nodes under injected faults.</summary>
/// <remarks>
/// The simulation uses only the public API. After the last fault, the network heals, readers are fast and senders slow down. Then every
/// eligible pair must reconnect (ST-9), every wait must complete (ST-8), a final message of every handle must reach every subscriber
/// (ST-3), and shutdown must leak nothing (RE-1).
/// </remarks>
internal sealed class StreamsWorld : NodeWorld
{
    /// <summary>Shorter than the drain timeout of 0.5 s, but longer than any round trip.</summary>
    private const double IdleCloseSeconds = 0.45;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan SyncInterval = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan SyncLimit = TimeSpan.FromSeconds(5);

    private readonly Dictionary<(int Producer, int Life), MergedOrder> _merged = [];

    public StreamsWorld(ulong seed, bool isMixed, RunOptions options)
        : base(seed, options)
    {
        IsMixed = isMixed;
        Plan = new StreamsPlan(RandomOf("plan"));
        Transports.StreamWindow = Plan.StreamWindow;
        Transports.MaxChunkBytes = Plan.MaxChunkBytes;
        Transports.Links.Default = Links(Plan.MaxLatency, Plan.Loss);
        Ledger = new StreamsLedger(this);
        Codec = new DatumCodec(this);
        Credentials = new SimulatedCredentials(Time);
        Producers = [.. Enumerable.Range(0, Plan.Producers).Select(i => new ProducerNode(this, i))];
        Consumers = [.. Enumerable.Range(0, Plan.Consumers).Select(i => new ConsumerNode(this, i))];
    }

    public StreamsPlan Plan { get; }

    /// <summary>Whether some producers are plain (Rust-like). Their consumers read ahead and filter locally.</summary>
    public bool IsMixed { get; }

    public StreamsLedger Ledger { get; }

    public DatumCodec Codec { get; }

    public SimulatedCredentials Credentials { get; }

    public IReadOnlyList<ProducerNode> Producers { get; }

    public IReadOnlyList<ConsumerNode> Consumers { get; }

    /// <summary>Whether consumers filter locally, because some producers ignore criteria.</summary>
    public bool ConsumersFilterLocally => IsMixed && Plan.HasCriteria;

    /// <summary>Whether a connected consumer may miss datums.</summary>
    public bool MayMiss => Plan.Policy == LagPolicy.Skip;

    public bool IsEligible(int consumer) => Plan.IsEligible[consumer];

    /// <summary>Whether a consumer's criteria match a datum.</summary>
    public bool Wants(int consumer, int topic) => (Plan.Wanted[consumer] >> topic & 1) != 0;

    public Criteria CriteriaOf(int consumer)
    {
        int[] topics = [.. Enumerable.Range(0, Datum.Topics).Where(topic => Wants(consumer, topic))];
        return topics.Length == Datum.Topics
            ? Criteria.Default
            : Criteria.Default.WhereEqual<int>(nameof(Datum.Topic), topics);
    }

    public ConsumerNode ConsumerOf(ChannelInfo channel) =>
        Consumers.First(consumer => consumer.Id == channel.ConsumerId);

    public MergedOrder Merged(int producer, int generation)
    {
        if (!_merged.TryGetValue((producer, generation), out var merged))
            _merged[(producer, generation)] = merged = new MergedOrder();
        return merged;
    }

    /// <summary>Whether a producer emulates a Rust node.</summary>
    public bool IsPlain(int producer) => IsMixed && producer % 2 == 0;

    public Task<Network> StartNodeAsync(
        string name, SecretKey key, IReadOnlyList<Tag> tags, DropCounter? drops = null,
        Func<TransportOptions, ITransport>? transport = null, int? producer = null)
    {
        var options = new NetworkOptions
        {
            SecretKey = key,
            MeterFactory = drops,
            TransportFactory = transport,
            Streams = new StreamsOptions { EmulatesRust = producer is { } index && IsPlain(index) },
        };
        return StartNodeAsync(name, options, tags);
    }

    public override void Dispose()
    {
        foreach (var producer in Producers)
            producer.Dispose();
        base.Dispose();
    }

    protected override string NameOf(int node) =>
        node < Plan.Producers ? $"p{node}" : $"c{node - Plan.Producers}";

    protected override string Describe() => string.Join(
        "; ", Producers.Select(static p => p.ToString()).Concat(Consumers.Select(static c => c.ToString())));

    protected override async Task RunAsync()
    {
        Log(Plan.ToString());
        foreach (var producer in Producers)
            await producer.StartAsync();
        foreach (var consumer in Consumers)
            await consumer.StartAsync();
        var sync = Spawn("meeting", SyncCatalogsAsync);
        var watch = Spawn("watch", WatchAsync);
        var faults = new StreamsFaults(this);
        Task[] faultTasks = [.. Plan.Faults.Select(fault => Spawn(fault.ToString(), () => faults.RunAsync(fault)))];
        await Task.WhenAll(faultTasks);
        await DelayAsync(Plan.FaultsEnd - Now);
        Transports.Links.Heal();
        Transports.Links.Default = Links(Plan.MaxLatency, 0);
        IsQuiet = true;
        Record(0, "quiet");

        await UntilAsync(AllConnected, 100, "ST-9", "every eligible pair is connected again");
        await DelayAsync(TimeSpan.FromSeconds(2));
        IsStopping = true;
        foreach (var producer in Producers)
            await producer.EndSendersAsync();
        await UntilAsync(AllConnected, 30, "ST-9", "every eligible pair is connected");
        await CheckLastAsync();
        foreach (var producer in Producers)
            producer.CheckCounts();
        await watch;
        await ShutDownAsync(sync);
    }

    private async Task WatchAsync()
    {
        ProgressWatch[] progress = [.. Producers.Select(producer => new ProgressWatch(this, producer))];
        SubscriptionWatch[] subscriptions = [.. Producers.Select(static producer => producer.Subscriptions)];
        while (!IsStopping || Producers.Any(static producer => producer.PendingWrites > 0))
        {
            await DelayAsync(PollInterval);
            foreach (var watch in progress)
                watch.Check();
            foreach (var watch in subscriptions)
                watch.Check();
        }
    }

    /// <summary>Periodically exchanges peer entries between all consumers and producers.</summary>
    private async Task SyncCatalogsAsync()
    {
        while (!IsStopping)
        {
            await Task.WhenAll(
                from consumer in Consumers
                from producer in Producers
                select SyncCatalogsAsync(consumer.Network, producer.Network));
            await DelayAsync(SyncInterval);
        }
    }

    private async Task SyncCatalogsAsync(Network? a, Network? b)
    {
        if (a is null || b is null)
            return;
        try
        {
            var sync = Plan.IsOneSided
                ? a.Discovery.FeedAsync(b.Discovery.Me).AsTask()
                : a.SyncWithAsync(b.Local.Address).AsTask();
            await sync.WaitAsync(SyncLimit, Time);
        }
        catch (Exception e) when (e is MosaikException or TimeoutException or OperationCanceledException)
        {
            // The peer is partitioned, crashed or leaving. The next round retries.
        }
    }

    private async Task CheckLastAsync()
    {
        foreach (var producer in Producers)
            await producer.SendLastAsync();
        await UntilAsync(
            () => Producers.All(p => Consumers.All(c => !c.IsConnectedTo(p) || !p.IsConnectedTo(c) || p.HasLast(c))), 10, "ST-3",
            "the last datum of every handle has reached every connected consumer");

        // A terminal rejection closes the channel, and later attempts are listed only once connected. A full producer rejects for capacity
        // first, which is not terminal.
        await UntilAsync(
            () => Plan.MaxConsumers < int.MaxValue || Consumers.All(c => IsEligible(c.Index) || c.Subscriptions == 0),
            30, "ST-5", "nobody goes on who is not accepted");
    }

    private async Task ShutDownAsync(Task sync)
    {
        await ExpectAsync(sync, 20, "ST-8", "the last sync has ended");
        foreach (var producer in Producers)
        {
            // Every second producer closes its stream first. With an empty backlog, that takes one round trip.
            if (producer.Index % 2 == 0 && Plan.ClosesWithBacklog)
                await producer.CloseWithBacklogAsync();
            else if (producer.Index % 2 == 0)
                await producer.CloseAsync(IdleCloseSeconds);
            await producer.StopAsync();
        }

        foreach (var consumer in Consumers)
            await consumer.StopAsync();
        await CheckNothingIsLeftAsync();
    }

    private bool AllConnected()
    {
        var eligible = Plan.IsEligible.Count(static eligible => eligible);
        var expected = Plan.ExpectedConsumers;
        return Producers.All(p => p.ConnectedConsumers == expected)
            && Consumers.Sum(static c => c.ConnectedProducers) == expected * Plan.Producers
            && Consumers.All(
                c => expected < eligible || c.ConnectedProducers == (IsEligible(c.Index) ? Plan.Producers : 0));
    }
}
