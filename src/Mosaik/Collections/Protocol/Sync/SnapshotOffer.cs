using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// A snapshot that this node can fetch, and the members that offer it. Snapshots from Rust members are tracked as separate offers, because
/// each Rust member may order the items differently.
/// </summary>
internal sealed class SnapshotOffer(LogCursor lastIncluded, int itemCount, SnapshotVoters? voters, bool isFromRust)
{
    public bool IsFromRust => isFromRust;

    /// <summary>The last log entry that the snapshot includes.</summary>
    public LogCursor LastIncluded => lastIncluded;

    public int ItemCount => itemCount;

    public SnapshotVoters? VoterSet => voters;

    /// <summary>Summarizes the log entries that the snapshot reflects, for merging after a partition. Null if no member has sent it.</summary>
    public CausalHistory? CausalHistory { get; set; }

    /// <summary>
    /// The log entries up to the snapshot that this member lacks, or null if the leader has not sent them. Merging needs them, because the
    /// snapshot does not show which changes were reverted or already merged.
    /// </summary>
    public LogSuffix? Suffix { get; set; }

    public SortedSet<PeerId> Sources { get; } = [];
}
