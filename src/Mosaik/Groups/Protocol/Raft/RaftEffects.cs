using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// The output of a <see cref="RaftCore"/> step, like <c>Ready</c> in etcd's Raft. The driver carries it out, and keeps the order within each list.
/// </summary>
internal sealed class RaftEffects
{
    /// <summary>What to persist, if the member has a disk. <see cref="RaftCore.Flush"/> sets it, and the driver must pass each one on.</summary>
    public WriteRequest? Write { get; set; }

    /// <summary>Rollbacks of committed entries.</summary>
    public List<RaftDivergence> Divergences { get; } = [];

    /// <summary>The frames to send, in order per bond. The code that takes them owns one reference to each.</summary>
    public List<OutgoingFrame> Frames { get; } = [];

    /// <summary>The bonds to close, with their close codes. The core treats them as open until <see cref="RaftCore.BondDown"/>.</summary>
    public List<(long Bond, CloseCode Code)> Closes { get; } = [];

    public List<CommandCompletion> Commands { get; } = [];

    public List<QueryCompletion> Queries { get; } = [];

    /// <summary>The events to log.</summary>
    public List<RaftEvent> Events { get; } = [];

    /// <summary>Why the group must terminate; null if it continues.</summary>
    public string? Termination { get; set; }

    /// <summary>Whether the group terminates because the data directory was restored from a stale copy.</summary>
    public bool IsStaleRestore { get; set; }

    /// <summary>Majority: a leader whose term or log proves that it belongs to another history.</summary>
    public PeerId? OtherHistoryOf { get; set; }

    /// <summary>The status of the core at the end of the step. <see cref="RaftBatches.Complete"/> sets it.</summary>
    public RaftStatus Status { get; set; }

    /// <summary>Empties the batch, and releases the frames that the driver did not take.</summary>
    public void Clear()
    {
        foreach (var outgoing in Frames)
            outgoing.Frame.Release();
        Divergences.Clear();
        Frames.Clear();
        Closes.Clear();
        Commands.Clear();
        Queries.Clear();
        Events.Clear();
        Write = null;
        Termination = null;
        IsStaleRestore = false;
        OtherHistoryOf = null;
        Status = default;
    }
}
