using Mosaik.Streams;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

public sealed record Reading(int Number, int Sensor, string Text);

/// <summary>Messages of a stream. A call succeeds when all consumers of its message on the other nodes have read it.</summary>
internal sealed class StreamTraffic(string name, Choices choices, Choices additions, Surroundings surroundings) : ITraffic
{
    private const int Sensors = 7;

    private readonly Consumers _consumers = additions.Pick(Consumers.OnePerNode, additions.Any<Consumers>(), additions.Any<Consumers>());
    private readonly LagPolicy _lagging = choices.Pick(LagPolicy.Disconnect, LagPolicy.Skip, LagPolicy.SlowProducer);
    private readonly int _bufferSize = choices.Pick(16, 1024, 1024);
    private readonly string _text = new('x', choices.Pick(10, 10, 200, 4000));
    private readonly double _slowReadMs = choices.Pick(0, 0, 0.5, 2) * surroundings.RoundTripMs;

    /// <summary>An alarm is a reading of sensor 0. The sensors of a shard are those of no other node.</summary>
    private enum Consumers
    {
        OnePerNode,
        ThreePerNode,
        OneForAllAndOneForAlarms,
        OnlyAlarmsOnEverySecondNode,
        OneShardPerNode,
    }

    // A consumer adopts one format, so producers with different formats are not a correct program.
    public Load Load { get; } =
        Load.Draw(choices, surroundings.Formats == Formats.JsonExceptOnFirstNode ? surroundings with { Nodes = 1 } : surroundings, hasKeys: false);

    public string Description =>
        $"messages of {_text.Length} characters, consumers {_consumers}, buffer {_bufferSize}, {_lagging}; the last node needs {_slowReadMs} ms for each";

    public async Task<Application> StartAsync(Cluster cluster)
    {
        // A node does not receive its own stream, so a single node gets a peer.
        var nodes = cluster.Nodes.Count > 1 ? cluster.Nodes : [cluster.Nodes[0], await cluster.StartNodeAsync()];
        var options = new ProducerOptions<Reading> { Lagging = _lagging, BufferSize = _bufferSize };
        var producers = Load.Calls.Select(static call => call.Node).Distinct().ToDictionary(static i => i, i => nodes[i].Streams.Produce(name, options));
        var readers = nodes.SelectMany((node, i) => GetFilters(i, nodes.Count).Select(sensors => new Reader(node, sensors))).ToList();
        var awaited = new List<Reader>[Load.Calls.Count];
        var deliveries = Load.Calls.Select(static _ => new TaskCompletionSource<string>()).ToArray();
        foreach (var reader in readers)
            cluster.RunInBackground(() => ReadAsync(reader), reader.Node);

        // A consumer that never subscribes must show as failed calls, so this wait has no condition.
        await cluster.DelayAsync(3000 + (10 * surroundings.Fault?.SlowRoundTripMs ?? 0));
        return new(async call =>
        {
            var reading = new Reading(call.Number, call.Number % Sensors, _text);
            awaited[call.Number] = readers.FindAll(reader => reader.Node != nodes[call.Node] && reader.Wants(reading) && !cluster.HasCrashed(reader.Node));
            var isWanted = awaited[call.Number].Count > 0;
            await producers[call.Node].WriteAsync(reading);
            return isWanted ? await deliveries[call.Number].Task : Application.Rejection;
        });

        async Task ReadAsync(Reader reader)
        {
            var seen = new HashSet<int>();
            var criteria = reader.Sensors is null ? Criteria.Default : Criteria.Default.WhereEqual<Reading, int>(reading => reading.Sensor, reader.Sensors);
            await foreach (var reading in reader.Node.Streams.Consume(name, new ConsumerOptions<Reading> { Criteria = criteria }))
            {
                cluster.Check(seen.Add(reading.Number) && reading.Text == _text, "A message arrived twice or with other content.");
                cluster.Check(reader.Wants(reading), "A consumer received a message that its filter excludes.");
                if (awaited[reading.Number].Remove(reader) && awaited[reading.Number].Count == 0)
                    deliveries[reading.Number].SetResult($"{reading.Number}");
                await cluster.DelayAsync(reader.Node == nodes[^1] ? _slowReadMs : 0);
            }
        }
    }

    /// <summary>Returns the sensors of each consumer on a node. Null means that the consumer has no filter.</summary>
    private int[]?[] GetFilters(int node, int nodes) => _consumers switch
    {
        Consumers.ThreePerNode => [null, null, null],
        Consumers.OneForAllAndOneForAlarms => [null, [0]],
        Consumers.OnlyAlarmsOnEverySecondNode when node % 2 == 1 => [[0]],
        Consumers.OneShardPerNode => [[.. Enumerable.Range(0, Sensors).Where(sensor => sensor % nodes == node)]],
        _ => [null],
    };

    private sealed class Reader(Network node, int[]? sensors)
    {
        public Network Node => node;

        public int[]? Sensors => sensors;

        public bool Wants(Reading reading) => sensors?.Contains(reading.Sensor) ?? true;
    }
}
