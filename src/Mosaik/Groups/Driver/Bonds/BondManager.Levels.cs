using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

// A member that does not support the active feature level has no bonds (docs/protocol/groups.md#feature-levels).
internal sealed partial class BondManager
{
    private GroupSuspension? _levelRefusal;

    /// <summary>
    /// Adds a suspension reason to the status if members with a higher level have rejected this node since it was last online. The node
    /// keeps connecting, because a restored backup may replace those members.
    /// </summary>
    public RaftStatus WithLevelRefusal(in RaftStatus status)
    {
        if (status.IsOnline)
            _levelRefusal = null;
        return status with { Suspension = status.Suspension ?? _levelRefusal };
    }

    /// <summary>Whether each of the two members supports the level that is active on the other. Reports a refusal.</summary>
    private bool AdmitsLevel(PeerId peer, BondExtension? extension)
    {
        var (own, other) = (_observer.Profile, extension?.Profile ?? default);
        if ((other.ActiveLevel <= own.MaxLevel && own.ActiveLevel <= other.MaxLevel) || HasOtherHistory(peer, extension))
            return true;
        if (other.ActiveLevel > own.MaxLevel)
        {
            var refusal = new GroupSuspension(
                SuspensionKind.DefinitionConflict,
                $"its members have activated feature level {other.ActiveLevel}, and this release supports only level {own.MaxLevel}",
                "run the newer release on this node");
            if (refusal != _levelRefusal)
                GroupsLog.LevelUnsupported(_context.Logger, _context.GroupId, refusal.Reason);
            _levelRefusal = refusal;
            return false;
        }

        if (_context.LogLimiter.TryPass("member below the feature level", out _))
            GroupsLog.MemberBelowLevel(_context.Logger, _context.GroupId, peer, own.ActiveLevel, other.MaxLevel);
        return false;
    }

    // A bond between different histories carries no log entries. Rejecting it would hide a split brain, and prevent nodes with old data
    // from yielding to a restored backup.
    private bool HasOtherHistory(PeerId peer, BondExtension? extension) =>
        extension is { History: { } theirs, Incarnation: { } incarnation } && _observer.History is { } own
        && HistoryRule.Compare(own, new(_context.LocalId, _context.Incarnation), theirs, new(peer, incarnation))
            is not (HistoryRelation.Compatible or HistoryRelation.Same);

    /// <summary>Closes bonds with older releases that were created before this node activated the level.</summary>
    private void CheckLevels()
    {
        foreach (var bond in _observer.Profile.ActiveLevel > 1 ? All : [])
        {
            if (!AdmitsLevel(bond.PeerId, bond.Extension))
                bond.Close(CloseCode.GroupNotAllowed);
        }
    }
}
