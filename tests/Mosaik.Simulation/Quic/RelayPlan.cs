using Mosaik.Testing;

namespace Mosaik.Simulation.Quic;

/// <summary>A time during which nothing passes through the relay, or nothing beside it, in one direction or both.</summary>
/// <param name="From">Its begin.</param>
/// <param name="To">Its end.</param>
/// <param name="IsOfRelay">Which of the two ways it is.</param>
/// <param name="Source">Whose datagrams are lost; null = everybody's.</param>
internal sealed record Outage(TimeSpan From, TimeSpan To, bool IsOfRelay, int? Source);

/// <summary>
/// The second way between all nodes, with a delay and losses of its own, and the routers in the first one. Drawn from the stream
/// <c>relay</c> of the seed.
/// </summary>
internal sealed class RelayPlan
{
    public RelayPlan(SimulationRandom random, QuicPlan plan)
    {
        Slowness = 0.5 + (3 * random.NextDouble());
        Loss = random.NextDouble() < 0.3 ? 0.2 * random.NextDouble() : 0;
        HasRouter = [.. plan.Nodes.Select(_ => random.NextDouble() < 0.7)];
        NamesMore = [.. plan.Nodes.Select(_ => random.NextDouble() < 0.4)];
        var outages = new List<Outage>();
        for (var i = random.NextBelow(5); i > 0; i--)
        {
            // Most conversations are over within the first seconds.
            var from = plan.FaultsEnd * Math.Pow(random.NextDouble(), 3);
            var to = from + ((plan.FaultsEnd - from) * random.NextDouble());
            outages.Add(new Outage(from, to, random.NextDouble() < 0.3, random.NextDouble() < 0.3 ? random.NextBelow(plan.Nodes.Count) : null));
        }
        Outages = outages;
    }

    /// <summary>How many times as long as the direct way the relayed one takes.</summary>
    public double Slowness { get; }

    /// <summary>What the relay loses besides, while faults are on.</summary>
    public double Loss { get; }

    /// <summary>By node: whether its router lets in only whom it has written to, from the address that is asked.</summary>
    public IReadOnlyList<bool> HasRouter { get; }

    /// <summary>By node: whether it also names its second address, and one where nobody is.</summary>
    public IReadOnlyList<bool> NamesMore { get; }

    public IReadOnlyList<Outage> Outages { get; }
}
