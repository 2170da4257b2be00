using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// A snapshot that can be fetched, and who has it. That of a Rust member is one by itself: its items are in an order of its own.
/// </summary>
internal sealed class SnapshotOffer(LogCursor anchor, int count, RosterAt? roster, bool isOfRust)
{
    /// <summary>Whether a Rust member has it.</summary>
    public bool IsOfRust => isOfRust;

    /// <summary>The place in the log it was taken at.</summary>
    public LogCursor Anchor => anchor;

    /// <summary>How many items it has.</summary>
    public int Count => count;

    /// <summary>The roster it stands on.</summary>
    public RosterAt? VoterSet => roster;

    /// <summary>What it has come from, if a member has said so.</summary>
    public Ancestry? Ancestry { get; set; }

    /// <summary>The entries before it that this member lacks, if the leader has sent them.</summary>
    public Past? Past { get; set; }

    /// <summary>The members that offer it, ascending.</summary>
    public SortedSet<PeerId> Sources { get; } = [];
}
