using System.Collections.Immutable;
using Mosaik.Groups.Protocol.Raft.Meshing;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

// Applies the decisions of the MeshCore: the peers that it omits are not dialed. Their own dials are still accepted.
internal sealed partial class BondManager
{
    private ImmutableSortedSet<PeerId> _omittedPeers = [];

    /// <summary>The number of other members, including those with which this node omits its bond.</summary>
    public int OtherMemberCount => All.Length + PublicView.IndirectMembers.Length;

    /// <inheritdoc cref="MeshCore.MayBeMember"/>
    public bool MayBeMember(PeerId peer) => _membershipEvidence.GetValueOrDefault(peer) is { IsMember: true, HasDeniedMembership: false };

    public void ApplyMesh(MeshCore mesh)
    {
        if (PublicView.IndirectMembers != mesh.IndirectMembers)
            PublicView.IndirectMembers = mesh.IndirectMembers;
        if (ReferenceEquals(_omittedPeers, mesh.Omitted))
            return;
        var changedPeers = _omittedPeers.SymmetricExcept(mesh.Omitted);
        _omittedPeers = mesh.Omitted;
        foreach (var peer in changedPeers)
        {
            if (!_membershipEvidence.TryGetValue(peer, out var evidence))
                continue;
            evidence.HasDeniedMembership = false; // a peer also denies it while it starts
            UpdateDialTarget(peer, evidence, entryChanged: false);
        }

        ExecuteDialTableEffects();
    }
}
