using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Groups;

/// <summary>
/// Follows every bond of one member: none stays when its other end is gone, none ends without a reason, and its code is
/// that of the reason.
/// </summary>
internal sealed class BondWatch(GroupsWorld world, Membership member)
{
    private const string CutOff = "is cut off";

    /// <summary>What a loop may take to see what has come, and a lost message to be sent again.</summary>
    private static readonly TimeSpan Slack = TimeSpan.FromSeconds(1.5);

    private readonly HashSet<UniqueId> _known = [];
    private readonly List<Task> _open = [];
    private readonly Dictionary<(UniqueId Bond, string Fault), TimeSpan> _since = [];
    private readonly Dictionary<PeerId, (CloseCode Code, TimeSpan At)> _ends = [];

    private GroupBonds Bonds => member.Handle.Bonds;

    /// <summary>How the last bond with a peer ended, and when; null if none has.</summary>
    public (CloseCode Code, TimeSpan At)? EndOf(PeerId peer) => _ends.TryGetValue(peer, out var end) ? end : null;

    /// <summary>Meets every new bond, until the group ends.</summary>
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
                        _open.Add(world.Spawn($"a bond of {member}", () => FollowAsync(bond, OtherEndOf(bond))));
                }

                await changed;
            }
        }
        catch (GroupTerminatedException) when (!member.IsRunning)
        {
            // It has no bonds any more.
        }
    }

    /// <summary>The group has ended: every bond says so.</summary>
    public Task EndAsync() =>
        world.ExpectAsync(Task.WhenAll(_open), 0.01, "RE-4", $"whoever waits for the end of a bond of {member} knows");

    /// <summary>Called a few times per second while the member runs.</summary>
    public void Look()
    {
        var node = member.Node;
        _open.RemoveAll(static task => task.IsCompleted);
        foreach (var bond in Bonds)
        {
            if (!_known.Contains(bond.Id))
                world.Fail("progress", $"{member} has a bond with {world.NameOf(bond.PeerId)}, and waits for a change of its bonds");

            var isCut = IsCutOff(bond);
            Judge(bond, isCut, CutOff, member.Group.Plan.LongestSilence);
            Judge(bond, !isCut && !HasOtherEnd(bond), "does not have it", member.Group.Plan.LongestSilence);
            Judge(
                bond, node.Network?.Discovery.Catalog.GetSigned(bond.PeerId) is { } entry
                && entry.Version.IsNewerThan(bond.Peer.Version), "has a newer entry", TimeSpan.Zero);
            if (member.Group.Plan.HasTickets)
                Judge(bond, !node.Accepts(bond.Peer), "has no ticket that holds", TimeSpan.Zero);
        }
    }

    /// <summary>A cut is over, maybe for a moment only. What it held back comes now, so that silence begins anew.</summary>
    public void OnHealed()
    {
        foreach (var bond in Bonds)
        {
            if (!IsCutOff(bond))
                _since.Remove((bond.Id, CutOff));
        }
    }

    /// <summary>The member stood still: it is given its time again.</summary>
    public void Forget() => _since.Clear();

    private void Judge(Bond bond, bool isWrong, string fault, TimeSpan limit)
    {
        if (!isWrong)
            _since.Remove((bond.Id, fault));
        else if (!_since.TryGetValue((bond.Id, fault), out var since))
            _since.Add((bond.Id, fault), world.Now);
        else if (world.Now - since > limit + Slack)
            world.Fail("one-bond", $"{member} keeps its bond with {world.NameOf(bond.PeerId)}, which {fault} since {since}");
    }

    private bool IsCutOff(Bond bond) => OtherEndOf(bond) is { } far
        && world.Transports.Links.IsBlocked(far.Node.Host, member.Node.Host);

    private bool HasOtherEnd(Bond bond) => OtherEndOf(bond) is { Node.IsPaused: false } far
        && far.Handle.Bonds.TryGet(member.Node.Id, out var other) && other.Id == bond.Id;

    private Membership? OtherEndOf(Bond bond) => member.Group.Members.FirstOrDefault(m => m.Node.Id == bond.PeerId);

    private async Task FollowAsync(Bond bond, Membership? far)
    {
        var code = await bond.Terminated;
        _ends[bond.PeerId] = (code, world.Now);
        if (!member.IsRunning || far is null)
            return;
        if (far.IsRunning && member.Node.IsCalm && far.Node.IsCalm)
            world.Fail("one-bond", $"the bond of {member} and {far} ends without a reason, with {code}");
        if (!IsExpected(bond, code, far))
            world.Fail("one-bond", $"the bond of {member} and {far} ends with {code}");
    }

    /// <summary>The reset of a connection is told as the end by a member: who was cut off may see either.</summary>
    private bool IsExpected(Bond bond, CloseCode code, Membership far)
    {
        var wasBroken = member.Node.HasBrokenBonds || far.Node.HasBrokenBonds;
        if (code == CloseCode.Timeout)
            return far.IsRunning || far.HasCrashed || !member.Node.IsCalm;

        // When both ends dial, one abandons its dial. The other end may already have accepted that dial as a bond.
        if (code == CloseCode.AlreadyBonded)
            return !far.BondWatch._known.Contains(bond.Id);
        return code == CloseCode.Cancelled
            || (code == CloseCode.GroupNotAllowed && member.Group.Plan.HasTickets)
            || (wasBroken && code == CloseCode.UnexpectedClose);
    }
}
