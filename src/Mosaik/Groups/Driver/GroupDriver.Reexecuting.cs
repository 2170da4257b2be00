using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

// The state that the Reexecutor checks before it re-executes a rolled-back command.
internal sealed partial class GroupDriver
{
    public GroupContext Context => _context;

    /// <summary>Whether the state machine has the leader's state in the current step.</summary>
    public bool IsOnline => _core.Online;

    /// <summary>Whether the log contains the original entry from which a re-execution id was derived.</summary>
    public bool HasOriginalOf(UniqueId id)
    {
        Invariant.Holds(_loop.IsCurrent);
        return LostCallId.IsIn(id, GroupId, ((ISyncHost)_core).Log, _core.BootstrapLineage);
    }
}
