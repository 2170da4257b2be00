using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>What a state sync sees of its group, and may do to it.</summary>
internal interface ISyncHost
{
    /// <summary>The settings.</summary>
    RaftSettings Settings { get; }

    /// <summary>The log; changed only through the members below.</summary>
    ILogStore Log { get; }

    /// <summary>What is committed.</summary>
    LogCursor Committed { get; }

    /// <summary>The bonds.</summary>
    BondTable Bonds { get; }

    /// <summary>The leader, if one is known.</summary>
    PeerId? Leader { get; }

    /// <summary>The current term.</summary>
    Term Term { get; }

    /// <summary>
    /// Majority: the roster entry that the committed state stands on, and where it is; null before the founding.
    /// </summary>
    (LogIndex Index, ConfigEntry Entry)? CommittedConfigEntry { get; }

    /// <summary>How much plain members are asked for; it outlives a catch-up.</summary>
    PlainPace PlainPace { get; }

    /// <summary>For back-off and the like.</summary>
    RandomSource Random { get; }

    /// <summary>Whether the group has, or had, plain members: entries of one index and term may differ then.</summary>
    bool IsMixed { get; }

    /// <summary>Whether this node leads.</summary>
    bool IsLeader { get; }

    /// <summary>Whether this node's log is verified, or leads.</summary>
    bool Online { get; }

    /// <summary>The time of the input being worked on.</summary>
    TimeSpan Now { get; }

    /// <summary>The lineage that goes with entries of this log; null when there is nothing to say.</summary>
    UniqueId? LineageToSend { get; }

    /// <summary>Sends a frame; its reference passes on.</summary>
    void Send(PeerId to, SharedFrame frame);

    /// <summary>Sends a frame to all bonds; its reference passes on.</summary>
    void Broadcast(SharedFrame frame);

    /// <summary>Whether the own entry at a cursor's index is the sender's.</summary>
    bool IsSameEntry(LogCursor cursor, BondView sender, UniqueId? lineage);

    /// <summary>Whether own entries of term 1 are known to be the sender's.</summary>
    bool AgreesOnBootstrap(BondView sender, UniqueId? lineage);

    /// <summary>Up to where a member has told this node that it has everything; 0 unless this node leads.</summary>
    LogIndex AcknowledgedBy(BondView bond);

    /// <summary>Whether entries have a form that this profile allows.</summary>
    bool IsWellFormed(EntryBlock entries);

    /// <summary>
    /// Removes entries, rewinding the machine if some were committed. False: the group cannot go on, and the catch-up
    /// is over.
    /// </summary>
    bool TryTruncate(LogIndex from, PeerId leader);

    /// <summary>Appends an entry of the leader; false when it may not stand there.</summary>
    bool TryAppend(LogEntry entry);

    /// <summary>The own entries of term 1 are the leader's from now on.</summary>
    void AdoptBootstrap(BondView leader, UniqueId? lineage);

    /// <summary>
    /// Submits a command of the machine's own making, on the leader only and without an answer; false elsewhere.
    /// </summary>
    bool TryFeed(ReadOnlyMemory<byte> command);

    /// <summary>Puts commands before the call that is being submitted, without an answer. They are lost if that is, or too large.</summary>
    void Precede(ReadOnlySpan<ReadOnlyMemory<byte>> commands);

    /// <summary>
    /// On the leader: sends one member the entries behind a cursor once more. If many are committed, it sends the first
    /// page of them, and the member asks again.
    /// </summary>
    void Repeat(BondView to, LogCursor cursor);

    /// <summary>
    /// The last committed entry that <see cref="Install"/> with these values would keep; null when none is lost, as far as is known.
    /// </summary>
    LogCursor? KeptBefore(LogCursor anchor, UniqueId? lineage, LogCursor? shared);

    /// <summary>
    /// The machine's state was replaced by that at a cursor of the leader's log: the log begins there, and the cursor is committed.
    /// In Majority own entries behind it stay if the one at it is the same. Raises a divergence when committed entries are
    /// known to be lost.
    /// </summary>
    /// <param name="leader">Whose log it is.</param>
    /// <param name="anchor">Where the state was taken.</param>
    /// <param name="lineage">Available: the leader's lineage.</param>
    /// <param name="roster">Majority: the roster the state stands on, and the index of its entry.</param>
    /// <param name="shared">
    /// Available: the last entry of the leader's that can be here too; null = it has not said that something committed here is
    /// missing there.
    /// </param>
    void Install(
        BondView leader, LogCursor anchor, UniqueId? lineage, (LogIndex Index, ConfigEntry Entry)? roster,
        LogCursor? shared = null);

    /// <summary>
    /// The log is the leader's up to an index; what was buffered follows. Ends the catch-up; if the leader has
    /// committed more, the member stays offline and starts another. False when a buffered entry may not stand where it is.
    /// </summary>
    bool TryComplete(BondView leader, LogIndex verified, IEnumerable<AppendEntries> buffered, LogIndex leaderCommit);
}
