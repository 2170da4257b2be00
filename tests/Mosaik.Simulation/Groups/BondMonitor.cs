using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Groups;

/// <summary>
/// Monitors the bonds of one member. A bond must close when its peer is gone, must not close without cause, and must report the matching
/// close code.
/// </summary>
internal sealed class BondMonitor(GroupsWorld world, Membership member)
{
    private const string CutOff = "is cut off";

    /// <summary>Tolerance for processing delays and retransmissions.</summary>
    private static readonly TimeSpan Slack = TimeSpan.FromSeconds(1.5);

    private readonly HashSet<UniqueId> _known = [];
    private readonly List<Task> _open = [];
    private readonly Dictionary<(UniqueId Bond, string Fault), TimeSpan> _since = [];
    private readonly Dictionary<PeerId, (CloseCode Code, TimeSpan At)> _closes = [];

    private GroupBonds Bonds => member.Handle.Bonds;

    /// <summary>Returns the close code and time of the last closed bond with a peer, or null if none has closed.</summary>
    public (CloseCode Code, TimeSpan At)? LastCloseWith(PeerId peer) => _closes.TryGetValue(peer, out var end) ? end : null;

    /// <summary>Starts monitoring each new bond until the group terminates.</summary>
    public async Task RunAsync()
    {
        try
        {
            while (true)
            {
                var changed = Bonds.Changed();
                foreach (var bond in Bonds)
                {
                    if (_known.Add(bond.Id))
                        _open.Add(world.Spawn($"a bond of {member}", () => MonitorAsync(bond, OtherEndOf(bond))));
                }

                await changed;
            }
        }
        catch (GroupTerminatedException) when (!member.IsRunning)
        {
            // A terminated group has no bonds to monitor.
        }
    }

    /// <summary>Checks that all bonds report their termination after the group has terminated.</summary>
    public Task EndAsync() =>
        world.ExpectAsync(Task.WhenAll(_open), 0.01, "RE-4", $"whoever waits for the end of a bond of {member} knows");

    /// <summary>Called a few times per second while the member runs.</summary>
    public void Check()
    {
        var node = member.Node;
        _open.RemoveAll(static task => task.IsCompleted);
        foreach (var bond in Bonds)
        {
            if (!_known.Contains(bond.Id))
                world.Fail("progress", $"{member} has a bond with {world.NameOf(bond.PeerId)}, and waits for a change of its bonds");

            var isCut = IsCutOff(bond);
            CheckDuration(bond, isCut, CutOff, member.Group.Plan.LongestSilence);
            CheckDuration(bond, !isCut && !HasOtherEnd(bond), "does not have it", member.Group.Plan.LongestSilence);
            CheckDuration(
                bond, node.Network?.Discovery.Catalog.GetSigned(bond.PeerId) is { } entry
                && entry.Version.IsNewerThan(bond.Peer.Version), "has a newer entry", TimeSpan.Zero);
            if (member.Group.Plan.HasTickets)
                CheckDuration(bond, !node.Accepts(bond.Peer), "has no ticket that holds", TimeSpan.Zero);
        }
    }

    /// <summary>Restarts the silence timers when a partition heals, however briefly, because the delayed messages now arrive.</summary>
    public void OnHealed()
    {
        foreach (var bond in Bonds)
        {
            if (!IsCutOff(bond))
                _since.Remove((bond.Id, CutOff));
        }
    }

    /// <summary>Restarts all timers, because a paused member cannot react.</summary>
    public void ResetTimers() => _since.Clear();

    private void CheckDuration(Bond bond, bool isWrong, string fault, TimeSpan limit)
    {
        if (!isWrong)
            _since.Remove((bond.Id, fault));
        else if (!_since.TryGetValue((bond.Id, fault), out var since))
            _since.Add((bond.Id, fault), world.Now);
        else if (world.Now - since > limit + Slack)
            world.Fail("one-bond", $"{member} keeps its bond with {world.NameOf(bond.PeerId)}, which {fault} since {since}");
    }

    private bool IsCutOff(Bond bond) => OtherEndOf(bond) is { } remote
        && world.Transports.Links.IsBlocked(remote.Node.Host, member.Node.Host);

    private bool HasOtherEnd(Bond bond) => OtherEndOf(bond) is { Node.IsPaused: false } remote
        && remote.Handle.Bonds.TryGet(member.Node.Id, out var other) && other.Id == bond.Id;

    private Membership? OtherEndOf(Bond bond) => member.Group.Members.FirstOrDefault(m => m.Node.Id == bond.PeerId);

    private async Task MonitorAsync(Bond bond, Membership? remote)
    {
        var code = await bond.Terminated;
        _closes[bond.PeerId] = (code, world.Now);
        if (!member.IsRunning || remote is null)
            return;
        if (remote.IsRunning && member.Node.IsStable && remote.Node.IsStable)
            world.Fail("one-bond", $"the bond of {member} and {remote} ends without a reason, with {code}");
        if (!IsExpected(bond, code, remote))
            world.Fail("one-bond", $"the bond of {member} and {remote} ends with {code}");
    }

    /// <summary>A connection reset is reported like a close by the member, so an isolated member may see either that or a timeout.</summary>
    private bool IsExpected(Bond bond, CloseCode code, Membership remote)
    {
        var wasBroken = member.Node.HasBrokenBonds || remote.Node.HasBrokenBonds;
        if (code == CloseCode.Timeout)
            return remote.IsRunning || remote.HasCrashed || !member.Node.IsStable;

        // When both ends dial, one abandons its dial. The other end may already have accepted that dial as a bond.
        if (code == CloseCode.AlreadyBonded)
            return !remote.BondMonitor._known.Contains(bond.Id);
        return code == CloseCode.Cancelled
            || (code == CloseCode.GroupNotAllowed && member.Group.Plan.HasTickets)
            || (wasBroken && code == CloseCode.UnexpectedClose);
    }
}
