using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Simulation.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

/// <summary>
/// Lets a member's ticket expire in an otherwise healthy group. Every member must detect the expiration by its own clock, and readmit the
/// member as soon as it has a new ticket.
/// </summary>
internal sealed class TicketExpiryScenario(GroupsWorld world, SimulationRandom random)
{
    private const double NoticeSeconds = 0.1;

    /// <summary>Allows for discovery, the dial delay of the member with the greater id, and a handshake.</summary>
    private const double ReturnSeconds = 1.5;

    private static readonly TimeSpan Validity = TimeSpan.FromSeconds(1);

    /// <summary>How long to watch for redials. A rejected member retries only after 30 s.</summary>
    private static readonly TimeSpan Wait = TimeSpan.FromSeconds(4);

    public async Task RunAsync(SimulatedGroup group)
    {
        Membership[] members = [.. group.Members];
        var member = members[random.NextBelow(members.Length)];
        Membership[] others = [.. members.Where(m => m != member)];
        var node = member.Node;
        var discovery = node.Network!.Discovery; // a member's node is running
        node.BeginFault();
        var expiry = members.Max(static m => m.Node.Processor.Clock.GetUtcNow()) + Validity;
        discovery.ReplaceTicket(SimulatedCredentials.IssueUntil(expiry));
        await world.UntilAsync(
            () => others.All(other => other.Handle.Bonds.TryGet(node.Id, out var bond) && HasTicketUntil(bond.Peer, expiry)),
            0.05 + world.Plan.MaxLatency.TotalSeconds, "one-bond", $"all members know the new entry of {member}");
        await Task.WhenAll(others.Select(other => CheckBondClosesAsync(other, member, expiry)).Append(CheckLocalExpiryAsync(member, expiry)));

        (var dials, var start) = (node.Dials, world.Now);
        await world.DelayAsync(Wait);
        if (node.Dials - dials > others.Length)
            world.Fail("one-bond", $"{member} was refused, and has dialled {node.Dials - dials} times in {Wait}");
        if (others.FirstOrDefault(other => other.BondMonitor.LastCloseWith(node.Id)?.At > start) is { } lax)
            world.Fail("one-bond", $"{lax} had a bond with {member}, which has no ticket");
        discovery.ReplaceTicket(world.TicketIssuer.Issue(null));
        await world.SyncWithAllAsync(node);
        await world.UntilAsync(
            group.HasAllBonds, ReturnSeconds + (20 * world.Plan.MaxLatency.TotalSeconds), "one-bond",
            $"{member} has a new ticket and its bonds");
        await world.UntilAsync(group.HasConverged, 30, "convergence", $"{member} has a new ticket and takes part");
        node.EndFault();
    }

    private static bool HasTicketUntil(PeerEntry entry, DateTimeOffset expiry) =>
        entry.Tickets.Values.Any(ticket => ticket.Data.Span.SequenceEqual(SimulatedCredentials.IssueUntil(expiry).Data.Span));

    private async Task CheckBondClosesAsync(Membership other, Membership member, DateTimeOffset expiry)
    {
        var id = member.Node.Id;
        var due = other.Node.TimeOf(expiry);
        await world.DelayAsync(due - world.Now - TimeSpan.FromMilliseconds(10));
        if (!other.Handle.Bonds.Contains(id))
            world.Fail("one-bond", $"{other} has no bond with {member}, whose ticket still holds");
        await world.UntilAsync(
            () => !other.Handle.Bonds.Contains(id), NoticeSeconds, "one-bond", $"{other} notices that the ticket of {member} expired");
        if (other.BondMonitor.LastCloseWith(id) is { } last && last.Code != CloseCode.GroupNotAllowed)
            world.Fail("one-bond", $"{member} has no ticket any more, and its bond with {other} ends with {last.Code}");
    }

    private async Task CheckLocalExpiryAsync(Membership member, DateTimeOffset expiry)
    {
        await world.DelayAsync(member.Node.TimeOf(expiry) - world.Now);
        Group<Note, Question, Answer> handle = member.Handle;
        await world.UntilAsync(
            () => !handle.When.Authorized().IsMet && !handle.IsOnline && !handle.IsLeader, NoticeSeconds, "one-bond",
            $"{member} notices that its ticket expired");
        try
        {
            await handle.FeedAsync(new Note(-1, 0, 0));
            world.Fail("call-outcome", $"{member} has no ticket, and takes a command");
        }
        catch (GroupOfflineException<Note> e) when (e.Reason == OfflineReason.Unauthorized)
        {
            // Expected.
        }
    }
}
