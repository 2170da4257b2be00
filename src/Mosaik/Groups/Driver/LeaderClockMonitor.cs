using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Makes this node step down as leader if its clock is wrong. Discovery rejects peers whose timestamps differ too much from the local time.
/// A leader with a wrong clock therefore keeps its existing bonds (connections to members) but cannot accept new members, and joining nodes
/// would stay offline indefinitely. Thread-safe.
/// </summary>
internal sealed class LeaderClockMonitor(GroupsContext context, NetworkGroups groups)
{
    // Limits how often leadership rotates if all clocks differ. The LogLimiter serves as a general rate limiter here.
    private readonly LogLimiter _rateLimiter = new(context.TimeProvider, TimeSpan.FromSeconds(30));

    /// <summary>
    /// Called when clock skew with a peer is detected. The local clock is considered wrong if it is skewed relative to at least two nodes
    /// and to a majority of a group's connected members.
    /// </summary>
    public async Task OnClockSkewAsync(PeerId peer, CancellationToken cancellationToken)
    {
        var ledGroups = Array.FindAll(groups.Drivers, static group => group.Status.Current.IsLeader && group.Bonds.Count > 0);
        if (ledGroups.Length == 0 || !_rateLimiter.ShouldLog(nameof(LeaderClockMonitor), out _))
            return;
        HashSet<PeerId> skewedPeers = [peer];
        foreach (var member in ledGroups.SelectMany(static group => group.Bonds).Select(static bond => bond.PeerId).Except(skewedPeers).ToArray())
        {
            var excessiveSkew = await context.Discovery.Driver.ClockSkew.MeasureAsync(member, cancellationToken).ConfigureAwait(false);
            if (excessiveSkew is not null)
                skewedPeers.Add(member);
        }

        if (skewedPeers.Count < 2)
            return; // with one skewed peer, either clock could be the wrong one
        var groupsWithSkewedMajority = ledGroups.Where(group => 2 * group.Bonds.Count(bond => skewedPeers.Contains(bond.PeerId)) > group.Bonds.Count);
        await Task.WhenAll(groupsWithSkewedMajority.Select(group =>
        {
            GroupsLog.LeaderClockIsWrong(context.Logger, group.GroupId);
            return group.StepDownAsync();
        })).ConfigureAwait(false);
    }
}
