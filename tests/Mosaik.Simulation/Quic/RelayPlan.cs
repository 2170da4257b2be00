using Mosaik.Testing;

namespace Mosaik.Simulation.Quic;

/// <summary>A one-way or two-way outage of the relayed or the direct paths.</summary>
/// <param name="From">The start time.</param>
/// <param name="To">The end time.</param>
/// <param name="AffectsRelay">True if relayed paths fail, false if direct paths fail.</param>
/// <param name="Source">The node whose datagrams are lost, or null for all nodes.</param>
internal sealed record Outage(TimeSpan From, TimeSpan To, bool AffectsRelay, int? Source);

/// <summary>
/// The delay and loss of the relayed paths, and the NATs on the direct paths. Drawn from the seed's random stream <c>relay</c>.
/// </summary>
internal sealed class RelayPlan
{
    public RelayPlan(SimulationRandom random, QuicPlan plan)
    {
        LatencyFactor = 0.5 + (3 * random.NextDouble());
        Loss = random.NextDouble() < 0.3 ? 0.2 * random.NextDouble() : 0;
        IsBehindNat = [.. plan.Nodes.Select(_ => random.NextDouble() < 0.7)];
        AdvertisesExtraAddresses = [.. plan.Nodes.Select(_ => random.NextDouble() < 0.4)];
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

    /// <summary>The latency of a relayed path as a multiple of the direct latency.</summary>
    public double LatencyFactor { get; }

    /// <summary>The relay's additional loss rate during the fault phase.</summary>
    public double Loss { get; }

    /// <summary>Per node: whether a NAT drops incoming datagrams unless the node has first sent on the same address pair.</summary>
    public IReadOnlyList<bool> IsBehindNat { get; }

    /// <summary>Per node: whether it also advertises its second address and an unreachable one.</summary>
    public IReadOnlyList<bool> AdvertisesExtraAddresses { get; }

    public IReadOnlyList<Outage> Outages { get; }
}
