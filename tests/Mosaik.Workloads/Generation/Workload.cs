using Mosaik.Workloads.Kinds;

namespace Mosaik.Workloads.Generation;

internal enum TrafficKind
{
    Transactions,
    Calls,
    Streams,
    Commands,
    Collections,
    Locks,
    Jobs,
}

/// <summary>One to three kinds of traffic that run together, and their surroundings. An instance can run once.</summary>
internal sealed class Workload
{
    /// <summary>Draws the workload of a seed.</summary>
    /// <param name="seed">The seed.</param>
    /// <param name="injectsFault">Whether the traffic gets the surroundings and the light load of the run with the workload's fault.</param>
    public Workload(int seed, bool injectsFault = false)
    {
        // Faults and the consumers of streams have a source of their own, so that the seeds of known regressions keep their other choices.
        var (choices, additions) = (new Choices(seed), new Choices(~seed));
        var kinds = new TrafficKind[choices.Pick(1, 2, 2, 3)];
        for (var i = 0; i < kinds.Length; i++)
        {
            // Transactions and calls have the most scheduling rules, and transactions disturb each other most.
            kinds[i] = i > 0 && kinds[i - 1] == TrafficKind.Transactions && choices.Chance(0.6) ? TrafficKind.Transactions
                : choices.Chance(0.5) ? choices.Pick(TrafficKind.Transactions, TrafficKind.Calls)
                : choices.Any<TrafficKind>();
        }

        Seed = seed;
        Kinds = kinds;
        Surroundings = Surroundings.Draw(choices.Fork(), hasGroups: kinds.Any(static kind => kind is not (TrafficKind.Calls or TrafficKind.Streams)));
        Fault = Fault.Draw(additions.Fork(), kinds, Surroundings.Nodes);
        if (injectsFault && Fault is not null)
            Surroundings = Surroundings.With(Fault);
        Traffic = [.. kinds.Select((kind, position) => Draw(kind, position, choices.Fork(), additions.Fork()))];
    }

    public int Seed { get; }

    public Surroundings Surroundings { get; }

    public Fault? Fault { get; }

    public IReadOnlyList<TrafficKind> Kinds { get; }

    public IReadOnlyList<ITraffic> Traffic { get; }

    public string NameOf(int position) => $"{Kinds[position].ToString().ToLowerInvariant()}-{position + 1}";

    public override string ToString() =>
        $"Workload {Seed}: {Surroundings}{string.Concat(Traffic.Select((traffic, i) => $"\n  {NameOf(i)}: {traffic.Description}\n    {traffic.Load}"))}"
        + (Fault is null ? "" : $"\n  In a second run, of {NameOf(Fault.Position)} alone: {Fault}");

    private ITraffic Draw(TrafficKind kind, int position, Choices choices, Choices additions) => kind switch
    {
        TrafficKind.Transactions when position > 0 && choices.Chance(0.2) => new RowTraffic(position, choices, Surroundings),
        TrafficKind.Transactions => new TransactionTraffic(position, choices, Surroundings),
        TrafficKind.Calls => new FunctionTraffic(NameOf(position), choices, Surroundings),
        TrafficKind.Streams => new StreamTraffic(NameOf(position), choices, additions, Surroundings),
        TrafficKind.Commands => new CommandTraffic(NameOf(position), choices, Surroundings),
        TrafficKind.Collections => new CollectionTraffic(NameOf(position), choices, Surroundings),
        TrafficKind.Locks => new LockTraffic(NameOf(position), choices, Surroundings),
        _ => new JobTraffic(NameOf(position), choices, Surroundings),
    };
}
