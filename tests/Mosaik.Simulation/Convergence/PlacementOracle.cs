namespace Mosaik.Simulation.Convergence;

/// <summary>Judges a roster by comparing it with every possible roster. It shares no code with the leader's stepwise rule.</summary>
internal static class PlacementOracle
{
    /// <summary>Returns a roster that the leader should have preferred, or null.</summary>
    /// <param name="voters">The actual roster.</param>
    /// <param name="running">The running instances.</param>
    /// <param name="slow">The instance with a slow link or disk, if any. As a standby, it gets a vote for its place, but not for its name.</param>
    public static Instance[]? FindBetter(Instance[] voters, Instance[] running, Instance? slow)
    {
        var (spread, names) = (GetSpread(voters), GetNameRank(voters));
        var slowStandby = voters.Contains(slow) ? null : slow;
        return Choose(running, voters.Length).FirstOrDefault(roster => GetSpread(roster).CompareTo(spread) switch
        {
            < 0 => true,
            0 => GetNameRank(roster) < names && !roster.Contains(slowStandby),
            _ => false,
        });
    }

    private static (int PairsInZone, int PairsOnHost) GetSpread(Instance[] roster) =>
        (CountPairs(roster, static voter => (voter.Zone, 0)), CountPairs(roster, static voter => (voter.Zone, voter.Host)));

    private static int CountPairs(Instance[] roster, Func<Instance, (int, int)> getPlace) =>
        roster.CountBy(getPlace).Sum(static place => place.Value * (place.Value - 1) / 2);

    private static int GetNameRank(Instance[] roster) => roster.Sum(static voter => voter.Number);

    private static IEnumerable<Instance[]> Choose(Instance[] instances, int count) => count == 0
        ? [[]]
        : instances.SelectMany((first, index) => Choose(instances[(index + 1)..], count - 1).Select(rest => (Instance[])[first, .. rest]));
}
