using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

// Refuses bonds (connections) with members that do not support the group's active feature level, which is the state machine version that
// the members have agreed on (docs/protocol/groups.md#feature-levels).
internal sealed partial class BondManager
{
    private GroupSuspension? _featureLevelSuspension;

    /// <summary>
    /// Adds to the status why this node is kept offline (suspended), if it has met members whose feature level it does not support. The node
    /// still tries to connect, because the group may later be restored from a backup with a lower level.
    /// </summary>
    public RaftStatus WithFeatureLevelSuspension(in RaftStatus status)
    {
        if (status.IsOnline)
            _featureLevelSuspension = null;
        return status with { Suspension = status.Suspension ?? _featureLevelSuspension };
    }

    /// <summary>Returns whether this node and the peer each support the other's active feature level. Logs the reason if they do not.</summary>
    private bool HasCompatibleFeatureLevel(PeerId peer, BondExtension? extension)
    {
        // A member's profile holds the level that it uses and the highest level that it supports. The peer's comes from its handshake extension.
        var local = _observer.Profile;
        var remote = extension?.Profile ?? default;
        if ((remote.ActiveLevel <= local.MaxLevel && local.ActiveLevel <= remote.MaxLevel) || HasDifferentHistory(peer, extension))
            return true;
        if (remote.ActiveLevel > local.MaxLevel)
        {
            var suspension = new GroupSuspension(
                SuspensionKind.DefinitionConflict,
                $"its members have activated feature level {remote.ActiveLevel}, and this release supports only level {local.MaxLevel}",
                _context.Outbox is null ? "run the newer release on this node" : "run a release that has all queues of the other members in WorkQueues");
            if (suspension != _featureLevelSuspension)
                GroupsLog.LevelUnsupported(_context.Logger, _context.GroupId, suspension.Reason);
            _featureLevelSuspension = suspension;
            return false;
        }

        if (_context.LogLimiter.ShouldLog("member below the feature level", out _))
            GroupsLog.MemberBelowLevel(_context.Logger, _context.GroupId, peer, local.ActiveLevel, remote.MaxLevel);
        return false;
    }

    // Each bootstrap or restore starts an independent Raft log, called a history. Members with different histories exchange no log entries,
    // so their feature levels need not match. They must still connect, to detect a split brain or to learn that a restore replaced their data.
    private bool HasDifferentHistory(PeerId peer, BondExtension? extension)
    {
        if (extension is not { History: { } remoteHistory, Incarnation: { } incarnation } || _observer.History is not { } localHistory)
            return false;

        // A peer id and an incarnation together identify a member. Compatible means that nothing shows the histories to differ.
        var relation = HistoryRule.Compare(localHistory, new(_context.LocalId, _context.Incarnation), remoteHistory, new(peer, incarnation));
        return relation is not (HistoryRelation.Compatible or HistoryRelation.Same);
    }

    /// <summary>Closes the bonds that became incompatible when a level was activated. Every member supports the initial level, 1.</summary>
    private void CloseBondsBelowActiveFeatureLevel()
    {
        foreach (var bond in _observer.Profile.ActiveLevel > 1 ? All : [])
        {
            if (!HasCompatibleFeatureLevel(bond.PeerId, bond.Extension))
                bond.Close(CloseCode.GroupNotAllowed);
        }
    }
}
