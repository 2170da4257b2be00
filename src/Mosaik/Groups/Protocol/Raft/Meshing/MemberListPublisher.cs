using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Meshing;

/// <summary>
/// Tells the followers with which members the leader of one term has a bond (connection). Each bond gets the complete list once, and then
/// its changes. The list of a small group is empty, and is not sent.
/// </summary>
internal sealed class MemberListPublisher(RaftSettings settings, StepContext step, BondTable bonds, Term term)
{
    private List<ListedMember> _members = [];
    private (int Count, long NewestBondNumber) _publishedBonds;

    public void PublishChanges()
    {
        if (_publishedBonds == bonds.Version)
            return;
        var (previous, newestInformedBond) = (_members, _publishedBonds.NewestBondNumber);
        _publishedBonds = bonds.Version;
        if (bonds.Count < settings.MaxMeshSize && previous.Count == 0)
            return;

        _members = bonds.Count < settings.MaxMeshSize ? [] : ListMembers();
        var complete = new MemberListMessage(term, IsComplete: true, _members, []).Encode();
        var removed = previous.Select(static member => member.Peer).Except(_members.Select(static member => member.Peer));
        var change = new MemberListMessage(term, IsComplete: false, [.. _members.Except(previous)], [.. removed]);
        var changeBytes = change is { Added: [], Removed: [] } ? null : change.Encode();
        foreach (var bond in bonds)
        {
            var body = previous.Count == 0 || bond.Number > newestInformedBond ? complete : changeBytes;
            if (body is not null && bond.Profile.Release is not null)
                step.Send(bond, RaftFrames.Encode(RaftMessageKind.MemberList, body));
        }
    }

    // A member of a group without a quorum announces no hash. It is not listed, so all members keep their bonds with it.
    private List<ListedMember> ListMembers()
    {
        List<ListedMember> members = [];
        foreach (var bond in bonds)
        {
            if (bond.Profile.Release is { } release && members.Count < MemberListMessage.MaxMembers)
                members.Add(new(bond.Peer, bond.IsVoterOrStandby, release));
        }

        return members;
    }
}
