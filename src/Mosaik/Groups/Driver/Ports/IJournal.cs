using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Ports;

/// <summary>The write-ahead log and the snapshots of one member. Only the group's event loop uses it.</summary>
/// <remarks>
/// After <see cref="OpenAsync"/>, each step calls <see cref="Advance"/> to collect finished writes, and <see cref="Persist"/> to start new
/// ones. Shutdown calls <see cref="TryDrain"/> and <see cref="CloseAsync"/>.
/// </remarks>
internal interface IJournal
{
    DiskTotals Totals { get; }

    /// <summary>The combined size of the newest snapshot and the log that follows it.</summary>
    long StoredBytes { get; }

    /// <summary>Extends the election timeout if this disk is slow to persist votes.</summary>
    SlowVoteBackoff VoteBackoff { get; }

    bool IsSavingSnapshot { get; }

    /// <summary>Whether the group has a quorum, and a state that is large enough for early snapshots.</summary>
    bool IsLargeAndDurable { get; }

    /// <summary>Whether a graceful stop should wait for a snapshot, which shortens the next start.</summary>
    bool ShouldDelayStop { get; }

    /// <summary>Whether an early snapshot must wait for a <see cref="BackupCheck"/>.</summary>
    bool HasBackup { get; set; }

    /// <summary>The result of the first attempt after <see cref="RequestSnapshot"/>.</summary>
    SnapshotOutcome RequestedSnapshot { get; }

    /// <summary>Identifies the bootstrap, restore or disaster recovery that started the log to which new entries belong.</summary>
    GroupHistory? History { get; set; }

    /// <summary>The current disk outage, or null while the disk works. During an outage the member must disconnect from its peers.</summary>
    GroupSuspension? Outage { get; }

    /// <summary>Whether the member must accept no further input until the disk has caught up.</summary>
    bool IsBacklogged { get; }

    /// <summary>Whether the effects of a step must wait until the term and the vote are durable.</summary>
    bool MustSync { get; }

    TimeSpan NextDeadline { get; }

    /// <summary>Opens the directory and replays the journal.</summary>
    /// <param name="settings">The settings of the Raft core, which has not started. This method updates them.</param>
    /// <param name="snapshotStore">Takes snapshots, or null if the state machine cannot and all entries are kept.</param>
    /// <param name="conversionSource">The earlier group, if the application has switched from Safety.Available (no quorum) to Majority.</param>
    /// <param name="shouldConvert">Whether to copy that group's stored data into this directory as the initial state.</param>
    /// <returns>The journal, or null if the stored layout is incompatible with this release's types. No file was changed in that case.</returns>
    /// <exception cref="StorageException">The directory cannot be used.</exception>
    Task<IOpenedJournal?> OpenAsync(RaftSettings settings, ISnapshotStore? snapshotStore, GroupId? conversionSource, bool shouldConvert);

    /// <summary>Handles completed jobs, or tries to recover from a full disk. Called at the start of each step.</summary>
    /// <returns>The highest log index that is durable, or null if no batch has completed.</returns>
    /// <exception cref="StorageException">The disk has failed.</exception>
    LogIndex? Advance();

    /// <summary>Passes Raft's write request to the journal, and starts the due jobs. Called after each step has processed its inputs.</summary>
    /// <exception cref="StorageException">The disk has failed.</exception>
    void Persist(WriteRequest? request, bool allowsEarlySnapshots);

    /// <summary>Stores the voters' names and zones if they have changed. An absent voter also postpones early snapshots.</summary>
    void RecordVoters(IReadOnlyList<VoterRecord> voters);

    /// <summary>Writes pending changes during shutdown. Returns true once there is nothing more to wait for.</summary>
    bool TryDrain();

    /// <summary>Asks for a snapshot, so that older files can be deleted.</summary>
    void RequestCompaction();

    /// <summary>Asks for snapshots until no file has an earlier state than the current one.</summary>
    void RequestSnapshot();

    /// <summary>Asks for the snapshot for which <see cref="ShouldDelayStop"/> waits. <see cref="TryDrain"/> abandons it.</summary>
    void RequestFinalSnapshot();

    /// <summary>Returns the check that the caller must start after <see cref="Persist"/>, if there is one.</summary>
    BackupCheck? TakeBackupCheck();

    StorageException ToStorageException(IOException error);

    /// <summary>
    /// Creates the exception for a directory that is a stale copy (error code <c>OldCopy</c>), such as a restored volume snapshot. Given this
    /// exception, <see cref="CloseAsync"/> marks the directory, so that later startups reject it too.
    /// </summary>
    StorageException CreateStaleCopyError(string evidence);

    /// <summary>Waits for running jobs and releases the directory. If the disk hangs, the cleanup continues in the background.</summary>
    /// <param name="cause">The error that stopped the member, or null if the application left the group.</param>
    Task CloseAsync(Exception? cause);
}
