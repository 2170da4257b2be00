using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>A snapshot and its sources. Each Rust member's snapshot is a separate offer, because its order of items is unique.</summary>
internal sealed class SnapshotOffer(LogCursor anchor, int count, SnapshotVoters? voters, bool isFromRust)
{
    public bool IsFromRust => isFromRust;

    /// <summary>The last entry that the snapshot includes.</summary>
    public LogCursor Anchor => anchor;

    public int Count => count;

    public SnapshotVoters? VoterSet => voters;

    /// <summary>Its causal history, if a source has sent it.</summary>
    public CausalHistory? CausalHistory { get; set; }

    /// <summary>The entries before it that this member lacks, if the leader has sent them.</summary>
    public LogSuffix? Suffix { get; set; }

    public SortedSet<PeerId> Sources { get; } = [];
}
