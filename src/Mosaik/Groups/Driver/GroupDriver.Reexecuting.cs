using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// What is asked before a command that was taken back is executed again.
internal sealed partial class GroupDriver
{
    /// <summary>What the parts of the group share.</summary>
    public GroupContext Context => _context;

    /// <summary>Whether the machine has the leader's state, in this turn.</summary>
    public bool IsOnline => _core.Online;

    /// <summary>Whether the log has the very entry for which an id was made.</summary>
    public bool HasOriginalOf(UniqueId id)
    {
        Invariant.Holds(_loop.IsCurrent);
        return LostCallId.IsIn(id, GroupId, ((ISyncHost)_core).Log, _core.BootstrapLineage);
    }
}
