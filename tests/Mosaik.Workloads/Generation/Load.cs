namespace Mosaik.Workloads.Generation;

/// <summary>One call of a load. <paramref name="Fraction"/> is a random number from which the traffic derives the call's details.</summary>
internal sealed record Call(int Number, double DueMs, int Node, int Key, double Fraction);

/// <summary>When and where the calls of a traffic start, and which keys they use. The calls do not depend on the network seed.</summary>
internal sealed class Load
{
    private const int MinCalls = 40;
    private const int MaxCalls = 500;
    private const int DurationInRoundTrips = 250;
    private const double ProbeIntervalMs = 500;

    private readonly string _description;

    public Load(Choices choices, Surroundings surroundings, double callsPerMs, double durationMs, int keys)
    {
        var nodes = surroundings.Nodes;
        Keys = keys;
        if (surroundings.Fault is { } fault)
        {
            var turns = GetTimesAround(fault).SelectMany(dueMs => Enumerable.Range(0, nodes).Select(node => (DueMs: dueMs + (node * ProbeIntervalMs / nodes), Node: node)));
            Calls = [.. turns.Select((turn, number) => new Call(number, turn.DueMs, turn.Node, choices.Below(keys), choices.Fraction()))];
            _description = "at most two calls per second from each node";
            return;
        }

        var (burst, callers) = choices.Pick((1, 0), (1, 0), (1, 0), (1, 0), (1, 0), (4, 0), (20, 0), (120, 0), (1, 1), (1, 4), (1, 24));
        var count = (int)Math.Clamp(callers > 0 ? 80 * Math.Sqrt(callers) : callsPerMs * durationMs, Math.Max(MinCalls, burst), MaxCalls);
        var onlyNode = nodes == 1 || callers == 1 || choices.Chance(0.25) ? choices.Below(nodes) : (int?)null;
        var isSkewed = keys > 1 && choices.Chance(0.4);
        var calls = new Call[count];
        var dueMs = 0.0;
        for (var number = 0; number < count; number++)
        {
            dueMs = burst > 1 ? (number - (number % burst)) / callsPerMs : dueMs - (Math.Log(1 - choices.Fraction()) / callsPerMs);
            var node = onlyNode ?? (callers > 0 ? number % callers % nodes : choices.Below(nodes));
            calls[number] = new(number, dueMs, node, (int)(Math.Pow(choices.Fraction(), isSkewed ? 4 : 1) * keys), choices.Fraction());
        }

        Calls = calls;
        Callers = callers;
        var pattern = callers > 0 ? $"{callers} at a time" : $"{1000 * callsPerMs:0.##} per second{(burst > 1 ? $" in bursts of {burst}" : "")}";
        _description = $"{count} calls from {(onlyNode is null ? "all nodes" : $"node {onlyNode}")}, {pattern}"
            + (keys switch { 0 => "", 1 => ", on one key", _ => $", on {keys} {(isSkewed ? "skewed" : "uniform")} keys" });
    }

    public IReadOnlyList<Call> Calls { get; }

    /// <summary>The number of callers that each start a call when their previous call has returned. With 0, calls start when they are due.</summary>
    public int Callers { get; }

    public int Keys { get; }

    /// <summary>Draws a load for operations that the network limits. More than one call per round trip overloads a key that commits one at a time.</summary>
    public static Load Draw(Choices choices, Surroundings surroundings, bool hasKeys = true) => new(
        choices,
        surroundings,
        choices.Pick(0.02, 0.1, 0.3, 0.8, 1.6, 1.6, 4) / surroundings.RoundTripMs,
        DurationInRoundTrips * surroundings.RoundTripMs,
        hasKeys ? choices.Pick(1, 5, 20, 20, 100) : 0);

    public override string ToString() => _description;

    // Calls become rarer as the fault or the recovery lasts, which keeps their number near that of other loads.
    private static IEnumerable<double> GetTimesAround(Fault fault)
    {
        for (var dueMs = 0.0; dueMs + ProbeIntervalMs <= fault.EndMs; dueMs += Math.Max(ProbeIntervalMs, (dueMs - Fault.StartMs) / 5))
            yield return dueMs;
        for (var elapsedMs = 0.0; elapsedMs < Fault.MaxRecoveryMs; elapsedMs += Math.Max(ProbeIntervalMs, elapsedMs / 10))
            yield return fault.EndMs + elapsedMs;
    }
}
