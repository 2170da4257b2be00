using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// The actions that <see cref="RaftCore"/> requests after a batch of inputs, like <c>Ready</c> in etcd's Raft. The driver executes the
/// items of each list in order.
/// </summary>
internal sealed class RaftEffects
{
    /// <summary>
    /// The changes to persist, if the member has a disk. <see cref="RaftCore.Flush"/> sets this property, and the driver must pass every
    /// request to the storage.
    /// </summary>
    public WriteRequest? Write { get; set; }

    /// <summary>Rollbacks of committed entries.</summary>
    public List<RaftDivergence> Divergences { get; } = [];

    /// <summary>
    /// The frames to send, in order on each connection. Frames are reference-counted, and the driver takes over one reference to each.
    /// </summary>
    public List<OutgoingFrame> Frames { get; } = [];

    /// <summary>
    /// The connections to close, with their close codes. The core treats them as open until <see cref="RaftCore.OnBondDown"/> is called.
    /// </summary>
    public List<(long Bond, CloseCode Code)> BondsToClose { get; } = [];

    public List<CommandCompletion> CommandCompletions { get; } = [];

    public List<QueryCompletion> QueryCompletions { get; } = [];

    public List<RaftEvent> Events { get; } = [];

    /// <summary>Why the group must terminate; null if it continues.</summary>
    public string? TerminationReason { get; set; }

    /// <summary>Whether the group terminates because the data directory was restored from a stale copy.</summary>
    public bool IsStaleRestore { get; set; }

    /// <summary>
    /// A leader whose term or log proves a split brain: it belongs to a separate bootstrap, restore or recovery of the group. Set only in
    /// groups that require a quorum.
    /// </summary>
    public PeerId? ConflictingLeader { get; set; }

    /// <summary>The status of the core after these effects were produced. <see cref="RaftEffectsPool.Complete"/> sets it.</summary>
    public RaftStatus Status { get; set; }

    /// <summary>Empties the batch, and releases the frames that the driver did not take.</summary>
    public void Clear()
    {
        foreach (var outgoing in Frames)
            outgoing.Frame.Release();
        Divergences.Clear();
        Frames.Clear();
        BondsToClose.Clear();
        CommandCompletions.Clear();
        QueryCompletions.Clear();
        Events.Clear();
        Write = null;
        TerminationReason = null;
        IsStaleRestore = false;
        ConflictingLeader = null;
        Status = default;
    }
}
