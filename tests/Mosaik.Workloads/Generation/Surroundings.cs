namespace Mosaik.Workloads.Generation;

internal enum Formats
{
    Default,
    SafeDefaults,
    Json,
    Postcard,
    JsonExceptOnFirstNode,
}

/// <summary>The nodes of a workload and their network. With no zones, <paramref name="Zones"/> is 0.</summary>
internal sealed record Surroundings(int Nodes, int Voters, int Zones, double RoundTripMs, Formats Formats)
{
    public double RoundTripInZoneMs => Math.Max(0.2, RoundTripMs / 4);

    /// <summary>The fault of a run that measures a recovery, or null in a run under the workload's own load.</summary>
    public Fault? Fault { get; private init; }

    /// <summary>Adds a fault. With short round trips, every traffic can serve a light load, and with one format every node can produce messages.</summary>
    public Surroundings With(Fault fault) =>
        this with { Fault = fault, RoundTripMs = Math.Min(RoundTripMs, 4), Formats = Formats == Formats.JsonExceptOnFirstNode ? Formats.Json : Formats };

    public static Surroundings Draw(Choices choices, bool hasGroups)
    {
        var nodes = choices.Pick(1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 6, 7);
        var voters = nodes < 3 ? 1 : nodes >= 5 && choices.Chance(0.3) ? 5 : 3;
        var zones = Math.Min(nodes, choices.Pick(0, 0, 0, 2, 3, 3));
        var roundTripMs = choices.Pick(0.2, 0.5, 1, 2, 4, 4, 10, 30);
        var formats = choices.Any<Formats>();

        // The members of a group must agree on its format.
        return new(nodes, voters, zones, roundTripMs, hasGroups && formats == Formats.JsonExceptOnFirstNode ? Formats.SafeDefaults : formats);
    }

    public override string ToString() =>
        $"nodes {Nodes}, voters {Voters}, round trip {RoundTripMs} ms, {(Zones == 0 ? "no zones" : $"zones {Zones} ({RoundTripInZoneMs} ms within each)")}, formats {Formats}";
}
