using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

/// <summary>
/// Breaks bonds in an otherwise healthy group. They must reconnect after an exponential backoff, with one bond per pair even if both
/// members dial simultaneously.
/// </summary>
internal sealed class BondReconnectScenario(GroupsWorld world, SimulationRandom random)
{
    private const double FirstBackoffSeconds = 0.5;
    private const double BackoffJitter = 0.2;

    /// <summary>A bond that stays up this long resets its backoff, at any clock rate.</summary>
    private static readonly TimeSpan BackoffResetAge = TimeSpan.FromSeconds(11);

    /// <summary>At this latency, the dials of both members overlap.</summary>
    private static readonly TimeSpan HighLatency = TimeSpan.FromMilliseconds(150);

    public async Task RunAsync(SimulatedGroup group)
    {
        Membership[] members = [.. group.Members];
        if (members.Length < 2)
            return;
        var one = members[random.NextBelow(members.Length)];
        var other = members.First(m => m != one);
        await world.DelayAsync(BackoffResetAge);
        var latency = random.NextBelow(2) == 0 ? world.Plan.MaxLatency : HighLatency;
        world.Transports.Links.Default = NodeWorld.Links(latency, 0);
        for (var loss = 1; loss <= 2; loss++)
            await BreakAsync(one, other, loss * FirstBackoffSeconds, latency.TotalSeconds);
        world.Transports.Links.Default = NodeWorld.Links(world.Plan.MaxLatency, 0);
        await world.UntilAsync(
            () => world.Groups.All(static g => g.HasAllBonds()), 3, "one-bond",
            $"n{one.Node.Index} and n{other.Node.Index} have the bonds of their other groups again");
        if (!world.HasOneConnectionPerBond())
            world.Fail("one-bond", $"{one} and {other} have more than one connection");
        await world.UntilAsync(
            () => world.Groups.All(static g => g.HasConverged()), 30, "convergence", "all groups are as before their bonds broke");
    }

    private async Task BreakAsync(Membership one, Membership other, double backoff, double latency)
    {
        var slowest = Math.Min(one.Node.ClockRate, other.Node.ClockRate);
        var fastest = Math.Max(one.Node.ClockRate, other.Node.ClockRate);
        var start = world.Now;
        one.Node.BreakBonds(other.Node);
        other.Node.BreakBonds(one.Node);
        await world.UntilAsync(() => !HaveBond(one, other), 0.1 + latency, "one-bond", $"{one} and {other} know that their bond broke");

        // The latency allowance covers the close, the new connection, and the handshake request and response.
        await world.UntilAsync(
            () => HaveBond(one, other), (backoff * (1 + BackoffJitter) / slowest) + (6 * latency) + 0.1, "one-bond",
            $"{one} and {other} have a bond again");
        if ((world.Now - start).TotalSeconds < backoff * (1 - BackoffJitter) / fastest)
            world.Fail("one-bond", $"{one} and {other} have a bond again after {world.Now - start}: too soon");
    }

    private static bool HaveBond(Membership one, Membership other) =>
        one.Handle.Bonds.TryGet(other.Node.Id, out var near)
        && other.Handle.Bonds.TryGet(one.Node.Id, out var far) && near.Id == far.Id;
}
