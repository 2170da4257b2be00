using Mosaik.Streams;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

public sealed record Reading(int Number, string Text);

/// <summary>Messages of a stream. A call succeeds when the consumers on all other nodes have read its message.</summary>
internal sealed class StreamTraffic(string name, Choices choices, Surroundings surroundings) : ITraffic
{
    private readonly LagPolicy _lagging = choices.Pick(LagPolicy.Disconnect, LagPolicy.Skip, LagPolicy.SlowProducer);
    private readonly int _bufferSize = choices.Pick(16, 1024, 1024);
    private readonly string _text = new('x', choices.Pick(10, 10, 200, 4000));
    private readonly double _slowReadMs = choices.Pick(0, 0, 0.5, 2) * surroundings.RoundTripMs;

    // A consumer adopts one format, so producers with different formats are not a correct program.
    public Load Load { get; } =
        Load.Draw(choices, surroundings.Formats == Formats.JsonExceptOnFirstNode ? surroundings with { Nodes = 1 } : surroundings, hasKeys: false);

    public string Description => $"messages of {_text.Length} characters to all other nodes, buffer {_bufferSize}, {_lagging}; the last node needs {_slowReadMs} ms for each";

    public async Task<Application> StartAsync(Cluster cluster)
    {
        // A node does not receive its own stream, so a single node gets a peer.
        var nodes = cluster.Nodes.Count > 1 ? cluster.Nodes : [cluster.Nodes[0], await cluster.StartNodeAsync()];
        var options = new ProducerOptions<Reading> { Lagging = _lagging, BufferSize = _bufferSize };
        var producers = Load.Calls.Select(static call => call.Node).Distinct().ToDictionary(static i => i, i => nodes[i].Streams.Produce(name, options));
        var readers = new int[Load.Calls.Count];
        var deliveries = Load.Calls.Select(static _ => new TaskCompletionSource<string>()).ToArray();
        foreach (var node in nodes)
            cluster.RunInBackground(() => ReadAsync(node));

        // A consumer that never subscribes must show as failed calls, so this wait has no condition.
        await cluster.DelayAsync(3000);
        return new(async call =>
        {
            await producers[call.Node].WriteAsync(new Reading(call.Number, _text));
            return await deliveries[call.Number].Task;
        });

        async Task ReadAsync(Network node)
        {
            var seen = new HashSet<int>();
            await foreach (var reading in node.Streams.Consume<Reading>(name))
            {
                cluster.Check(seen.Add(reading.Number) && reading.Text == _text, "A message arrived twice or with other content.");
                if (++readers[reading.Number] == nodes.Count - 1)
                    deliveries[reading.Number].SetResult($"{reading.Number}");
                await cluster.DelayAsync(node == nodes[^1] ? _slowReadMs : 0);
            }
        }
    }
}
