using Mosaik.Groups.Protocol.Raft.Meshing;

namespace Mosaik.Groups.Protocol.Raft;

// A member without a vote omits its bonds (connections) with other such members (docs/protocol/groups.md#members-without-a-vote).
internal sealed partial class RaftCore
{
    /// <summary>Decides which members the driver dials. <see cref="Flush"/> updates the decision.</summary>
    public MeshCore Mesh { get; }

    /// <inheritdoc cref="BondTable.IsIncomplete"/>
    public bool LacksBonds => _bonds.IsIncomplete;

    private void UpdateMesh() => Mesh.Update(_term, isLeader: _leadership is not null, LeaderBond, IsInSync, isCatchingUp: IsCatchingUp || _log.NeedsSnapshot);
}
