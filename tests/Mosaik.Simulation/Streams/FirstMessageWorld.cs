using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams;

/// <summary>The <c>streams/first</c> simulation: producers and consumers with rules and filters come and go on a network without faults.</summary>
/// <remarks>
/// FM-1: a consumer that was already waiting receives each message of a new producer, including the first, if both sides' rules and its filter allow it.
/// FM-2: no other consumer receives that message. FM-3: the first write waits for at most 2 s plus the time to reconnect, and for no rejecting
/// consumer that has already delayed that node's producer.
/// </remarks>
internal sealed class FirstMessageWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int NodeCount = 4;
    private const int MaxConsumers = 6;
    private const int GuardedNode = 0; // its producers accept only consumers on nodes with the tag
    private static readonly StreamId Stream = "readings";
    private static readonly Tag Sensor = "sensor";
    private static readonly double[] PauseSeconds = [0, 0, 0, 0.002, 0.006, 0.05, 0.45, 0.55, 2, 7];

    private readonly List<Network> _nodes = [];
    private readonly List<Reader> _readers = [];
    private readonly HashSet<int> _delayedNodes = []; // the nodes whose producers have waited since the last change of consumers or rules
    private readonly List<Task> _disposals = [];
    private int _lastMessage;

    private enum Rule
    {
        None,
        SubscribeIf,
        ProducersMust,
        OwnState,
    }

    private SimulationRandom Random => field ??= RandomOf("plan");

    protected override string Describe() => $"consumers: {string.Join(", ", _readers)}";

    protected override async Task RunAsync()
    {
        for (var i = 0; i < NodeCount; i++)
            _nodes.Add(await StartNodeAsync($"n{i}", new NetworkOptions(), Chance(0.6) ? [Sensor] : []));
        foreach (var (from, to) in _nodes.SelectMany(from => _nodes.Where(to => to != from), static (from, to) => (from, to)))
            Transports.Links.Set(from.Local.Endpoint.LocalAddresses[0].Address, to.Local.Endpoint.LocalAddresses[0].Address, PickLink());
        await DelayAsync(TimeSpan.FromSeconds(6));

        for (var round = 0; round < 5 && Violation is null; round++)
        {
            await ChangeConsumersAsync();
            _delayedNodes.Clear();
            await DelayAsync(TimeSpan.FromSeconds(1)); // a consumer is waiting once discovery has spread the changes
            await Task.WhenAll(Enumerable.Range(0, NodeCount).Where(_ => Chance(0.5)).ToList().Select(ProduceRepeatedlyAsync));
            await Task.WhenAll(_disposals);
            await DelayAsync(TimeSpan.FromSeconds(1));
            _readers.ForEach(CheckMessages);
        }

        await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
        await CheckNothingIsLeftAsync();
    }

    protected override DiscoveryOptions ConfigureDiscovery(DiscoveryOptions defaults, DiscoveryOptions requested) =>
        defaults with { BootstrapPeers = [.. _nodes.Select(static node => node.Local.Address)] };

    private static bool IsSensor(PeerInfo peer) => peer.Tags.Contains(Sensor);

    private LinkConditions PickLink() => Links(TimeSpan.FromMilliseconds(Pick(1, 2, 10, 60)), loss: 0);

    private bool Chance(double probability) => Random.NextDouble() < probability;

    private T Pick<T>(params T[] items) => items[(int)(Random.NextDouble() * items.Length)];

    private async Task ChangeConsumersAsync()
    {
        foreach (var reader in _readers.FindAll(_ => Chance(0.25)))
        {
            Record(reader.Node, "disposes a consumer");
            _readers.Remove(reader);
            await reader.Consumer.DisposeAsync();
        }

        foreach (var reader in _readers.FindAll(reader => reader.Rule == Rule.OwnState && Chance(0.5)))
        {
            Record(reader.Node, "reevaluates");
            reader.IsWilling = !reader.IsWilling;
            reader.Consumer.Reevaluate();
        }

        foreach (var node in _nodes.FindAll(_ => Chance(0.15)))
            _ = node.Discovery.AddTags(Sensor) || node.Discovery.RemoveTags(Sensor);
        while (_readers.Count < 2 || (_readers.Count < MaxConsumers && Chance(0.5)))
            AddConsumer();
    }

    private void AddConsumer()
    {
        var reader = new Reader(Pick(0, 1, 2, 3), Pick(Enum.GetValues<Rule>()), HasFilter: Chance(0.4), IncludesOwnNode: Chance(0.5)) { IsWilling = Chance(0.5) };
        var consumerOptions = reader.Rule switch
        {
            Rule.SubscribeIf => new ConsumerOptions<Reading> { SubscribeIf = IsSensor },
            Rule.ProducersMust => new StreamDefinition<Reading>(Stream) { ProducersMust = [IsSensor] }.ToConsumerOptions(),
            Rule.OwnState => new ConsumerOptions<Reading> { SubscribeIf = _ => reader.IsWilling },
            _ => new ConsumerOptions<Reading>(),
        };
        reader.Consumer = _nodes[reader.Node].Streams.Consume(Stream, consumerOptions with
        {
            Criteria = reader.HasFilter ? Criteria.Default.WhereEqual(static (Reading reading) => reading.IsAlarm, true) : Criteria.Default,
            IncludeOwnNode = reader.IncludesOwnNode,
        });
        _readers.Add(reader);
        Record(reader.Node, "consumes", (long)reader.Rule);
    }

    private async Task ProduceRepeatedlyAsync(int node)
    {
        var candidates = _readers.FindAll(reader => reader.Node != node || reader.IncludesOwnNode);
        var recipients = candidates.FindAll(reader => Accepts(reader, node) && (node != GuardedNode || HasTag(reader.Node)));
        var absentees = candidates.Except(recipients).ToList();
        for (var count = Pick(1, 3, 12); count > 0 && Violation is null; count--)
        {
            Record(node, "produces");
            var producer = _nodes[node].Streams.Produce(Stream, new ProducerOptions<Reading> { AcceptIf = node == GuardedNode ? IsSensor : null });
            if (recipients.Count > 0 && Chance(0.6))
            {
                var reading = new Reading(++_lastMessage, IsAlarm: Chance(0.4));

                // A refused consumer answers only some of the producers, so any of them may wait for it.
                var mayWait = absentees.Exists(reader => Accepts(reader, node)) || (absentees.Count > 0 && _delayedNodes.Add(node));
                var limit = mayWait ? 3.5 : 1.9;
                await ExpectAsync(producer.WriteAsync(reading).AsTask(), limit, "FM-3", $"n{node} writes its first message");
                Record(node, "has written", reading.Number);
                foreach (var reader in recipients.Where(reader => reading.IsAlarm || !reader.HasFilter))
                    reader.Expected.Add(reading.Number);
            }

            await DelayAsync(TimeSpan.FromSeconds(Pick(PauseSeconds)));
            Faults.Count(FaultKind.Withdrawal);
            _disposals.Add(producer.DisposeAsync().AsTask());
            if (Chance(0.8)) // otherwise the next producer overlaps the drain
                await _disposals[^1];
            await DelayAsync(TimeSpan.FromSeconds(Pick(PauseSeconds)));
        }
    }

    private bool Accepts(Reader reader, int producer) => reader.Rule switch
    {
        Rule.None => true,
        Rule.OwnState => reader.IsWilling,
        _ => HasTag(producer),
    };

    private bool HasTag(int node) => _nodes[node].Discovery.Me.Entry.Tags.Contains(Sensor);

    private void CheckMessages(Reader reader)
    {
        while (reader.Consumer.TryRead(out var reading))
        {
            if (!reader.Expected.Remove(reading.Number))
                Fail("FM-2", $"{reader} has received message {reading.Number}, which is a duplicate or is not meant for it");
        }

        if (reader.Expected.Count > 0)
            Fail("FM-1", $"{reader} was waiting, but has missed the messages {string.Join(", ", reader.Expected)}");
    }

    internal sealed record Reading(int Number, bool IsAlarm);

    internal sealed class Kind : IWorld
    {
        public string Name => "streams/first";

        public int Plan => 1;

        public string Summary => "producers and consumers with rules and filters come and go without faults, whole nodes; FM-1 to FM-3, RE-1";

        public int SeedsAmongAll(int seeds) => Math.Max(1, seeds / 10);

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new FirstMessageWorld(seed, options);
            return world.Run(seed);
        }
    }

    private sealed record Reader(int Node, Rule Rule, bool HasFilter, bool IncludesOwnNode)
    {
        public Consumer<Reading> Consumer { get; set; } = null!; // set by AddConsumer, because the rule refers to this object

        public bool IsWilling { get; set; }

        public List<int> Expected { get; } = [];

        public override string ToString() => $"the consumer on n{Node} (rule: {Rule}, filter: {HasFilter})";
    }
}
