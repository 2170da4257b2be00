using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// A node whose clock was set wrong keeps its bonds, but makes no new ones. Where it leads, newcomers would stay offline for good; so it gives
/// the lead away. Thread-safe.
/// </summary>
internal sealed class LeaderClockWatch(GroupsContext context, NetworkGroups groups)
{
    // Where all clocks differ, the lead does not go round faster than this.
    private readonly LogLimiter _pace = new(context.TimeProvider, TimeSpan.FromSeconds(30));

    /// <summary>The clock of a peer differs. The own one is the wrong one if those of most members do, and of two nodes at least.</summary>
    public async Task OnDifferenceAsync(PeerId witness, CancellationToken cancellationToken)
    {
        var led = Array.FindAll(groups.Drivers, static group => group.Status.Current.IsLeader && group.Bonds.Count > 0);
        if (led.Length == 0 || !_pace.TryPass(nameof(LeaderClockWatch), out _))
            return;
        HashSet<PeerId> differing = [witness];
        foreach (var member in led.SelectMany(static group => group.Bonds).Select(static bond => bond.PeerId).Except(differing).ToArray())
        {
            if (await context.Discovery.Driver.Clocks.MeasureAsync(member, cancellationToken).ConfigureAwait(false) is not null)
                differing.Add(member);
        }

        if (differing.Count < 2)
            return;
        await Task.WhenAll(led.Where(group => 2 * group.Bonds.Count(bond => differing.Contains(bond.PeerId)) > group.Bonds.Count).Select(group =>
        {
            GroupsLog.LeaderClockIsWrong(context.Logger, group.GroupId);
            return group.StepDownAsync();
        })).ConfigureAwait(false);
    }
}
