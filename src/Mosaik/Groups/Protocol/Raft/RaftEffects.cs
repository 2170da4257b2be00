using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// What the owner of a <see cref="RaftCore"/> has to do after its inputs. The order in which it is done is the owner's; that of each
/// list is kept.
/// </summary>
internal sealed class RaftEffects
{
    /// <summary>What to persist, if the member has a disk. <see cref="RaftCore.Flush"/> sets it, and the owner must pass each one on.</summary>
    public WriteRequest? Write { get; set; }

    /// <summary>Committed entries that were taken back.</summary>
    public List<RaftDivergence> Divergences { get; } = [];

    /// <summary>
    /// Frames to send; the order per bond is kept. Whoever takes them owns one reference of each.
    /// </summary>
    public List<OutgoingFrame> Frames { get; } = [];

    /// <summary>
    /// Bonds to close, with the code. The core counts them as gone only after <see cref="RaftCore.BondDown"/>.
    /// </summary>
    public List<(long Bond, CloseCode Code)> Closes { get; } = [];

    /// <summary>Submitted calls that ended.</summary>
    public List<CommandCompletion> Commands { get; } = [];

    /// <summary>Queries that ended.</summary>
    public List<QueryCompletion> Queries { get; } = [];

    /// <summary>What to log.</summary>
    public List<RaftEvent> Events { get; } = [];

    /// <summary>Why the group has to end; null = it goes on.</summary>
    public string? Termination { get; set; }

    /// <summary>Whether that is because the member's disk has less than it once had.</summary>
    public bool IsStaleRestore { get; set; }

    /// <summary>If the group ends because it was bootstrapped again: the leader of the new history.</summary>
    public PeerId? OtherHistoryOf { get; set; }

    /// <summary>What is true of the core after all this; set by <see cref="RaftBatches.HandOver"/>.</summary>
    public RaftStatus Status { get; set; }

    /// <summary>Forgets everything; frames that nobody took are given back.</summary>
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
