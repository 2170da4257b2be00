using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Opens the directory that holds one group's journal (write-ahead log and snapshots), and handles directories that are corrupted or were
/// restored from an outdated copy (docs/protocol/storage.md#starting).
/// </summary>
/// <remarks>
/// An unusable journal is replaced in three crash-safe steps: mark it as Damaged in the metadata file, quarantine it (rename its files so
/// that replay ignores them), and create an empty journal. Each new journal gets a random id, the incarnation, so that peers treat the node
/// as a new member. The metadata also holds the history, which identifies the bootstrap, restore or recovery that started the group's log.
/// </remarks>
/// <param name="disk">The directory.</param>
/// <param name="group">The group's id.</param>
/// <param name="metadata">The content for the directory's metadata file.</param>
/// <param name="initialVoterCount">
/// The voter count that a group in Majority mode (standard Raft quorum) was created with, or 0 in Available mode (no fixed quorum).
/// </param>
internal sealed class GroupDirectory(IDisk disk, GroupId group, GroupFile metadata, int initialVoterCount)
{
    private GroupFile _metadata = metadata;

    /// <summary>The highest feature level (state machine version) to accept. Tools that do not apply commands set no limit.</summary>
    public int MaxFeatureLevel { get; init; } = int.MaxValue;

    /// <summary>Whether the state machine has an outbox, whose work queues determine <see cref="MaxFeatureLevel"/>.</summary>
    public bool HasOutbox { get; init; }

    /// <summary>Replays the journal, or creates a journal if the directory is empty.</summary>
    /// <param name="log">Receives the entries.</param>
    /// <param name="mayQuarantine">Whether a corrupted journal may be quarantined and replaced, because other members may have its data.</param>
    /// <param name="random">Generates the incarnation, and the random values in the headers of segments (the log's files).</param>
    /// <param name="sizes">The sizes of new segments.</param>
    /// <exception cref="IOException">The directory cannot be used; the message says why.</exception>
    public OpenedJournal Open(ILogStore log, bool mayQuarantine, RandomSource random, SegmentSizes sizes)
    {
        var storedMetadata = GroupFile.Read(disk);
        _metadata = _metadata with
        {
            ConvertedFrom = storedMetadata?.ConvertedFrom ?? _metadata.ConvertedFrom, // the group's id before it switched to Majority mode
            Name = _metadata.Name ?? storedMetadata?.Name,
            Layout = _metadata.Layout ?? storedMetadata?.Layout, // the schema of the log entries
            History = storedMetadata?.History,
        };
        if (storedMetadata?.Condition == JournalCondition.StaleCopy)
            throw new StaleCopyException();
        if (storedMetadata?.Condition == JournalCondition.Damaged)
            return QuarantineAndRecreate("detected at an earlier startup", log, random, sizes);
        try
        {
            return OpenJournal(storedMetadata, storedMetadata?.Condition ?? JournalCondition.Intact, log, random, sizes);
        }
        catch (JournalDamagedException damage) when (mayQuarantine)
        {
            // Mark the directory as damaged before renaming any file. Otherwise, after a crash, the remaining files would look like a valid
            // journal, and the member would keep its incarnation despite having lost votes and entries.
            (_metadata with { Condition = JournalCondition.Damaged }).Write(disk);
            return QuarantineAndRecreate(damage.Message, log, random, sizes);
        }
    }

    /// <summary>
    /// Recovers a Majority group that has permanently lost its quorum: this member becomes the only voter, and all its entries are committed. It then
    /// adds voters as they join, up to the configured number.
    /// </summary>
    /// <param name="journal">The journal of a stopped member. It must contain entries.</param>
    /// <param name="localId">The member's peer id.</param>
    public static void Recover(OpenedJournal journal, PeerId localId) =>
        Recover(journal.Files, journal.Log.Last.Index, journal.HardState.Term, localId, FindLastConfigEntry(journal));

    /// <summary>Appends and commits the recovery configuration entry, given the journal's last index and current term.</summary>
    public static void Recover(JournalFiles files, LogIndex last, Term currentTerm, PeerId localId, ConfigEntry? previousConfig = null)
    {
        if (last.IsZero)
            throw new InvalidOperationException("This member has no data for the group.");
        var member = new GroupMember(localId, files.Incarnation);
        var term = RaftCore.GetRecoveryTerm(currentTerm); // higher than any term that the lost voters can have reached
        var index = last.Next;
        var batch = new JournalBatch();
        batch.Append(index, term, ConfigEntry.CreateRecovery(member, previousConfig).Encode());
        files.Write(batch, term, vote: member, commitIndex: index);

        // The empty batch proves to replay that the previous batch was written completely.
        files.Write(new JournalBatch(), term, vote: member, commitIndex: index);
    }

    /// <summary>
    /// Stores a new history id (the log's identity) before a recovery, to distinguish the recovered log from the old log. Members that have
    /// the previous id will discard their log and adopt the recovered log. A restore from a backup is more cautious: until an operator
    /// confirms it, it does not replace a history that is still serving.
    /// </summary>
    public void StartHistory(OpenedJournal journal, bool isRestore, RandomSource random, DateTimeOffset time)
    {
        var history = GroupHistory.CreateSuccessor(journal.History, UniqueId.Random(random), RaftCore.GetRecoveryTerm(journal.HardState.Term), time);
        UpdateMetadata(layout: null, history with { IsUnconfirmedRestore = isRestore });
    }

    /// <summary>Renames the files of a log that has lost a split-brain conflict, and opens an empty journal in their place.</summary>
    public OpenedJournal ReplaceDiscardedJournal(HistoryDiscard discard, ILogStore log, RandomSource random, SegmentSizes sizes, out string suffix)
    {
        var names = disk.ListFiles();
        var storedMetadata = GroupFile.Read(disk);
        var isResumed = storedMetadata?.Condition == JournalCondition.Damaged; // a crash interrupted an earlier attempt

        // The old files are kept under a suffix, next to a copy of their metadata file. If the same history is discarded again, the suffix
        // grows: ".replaced-1a2b3c4d", then ".replaced-1a2b3c4d+". A new attempt takes the first unused suffix. A resumed attempt has
        // already made its copy, so it takes the last used suffix.
        bool IsUsed(string candidate) => names.Contains(GroupFile.FileName + candidate, StringComparer.Ordinal);
        suffix = $".replaced-{discard.DiscardedHistoryId.ToString(null, null)[..8]}";
        while (IsUsed(isResumed ? suffix + "+" : suffix))
            suffix += "+";
        _metadata = _metadata with { ConvertedFrom = storedMetadata?.ConvertedFrom };
        if (!isResumed)
            TextFile.WriteText(disk, GroupFile.FileName + suffix, TextFile.ReadText(disk, GroupFile.FileName) ?? "");

        // Mark the directory as damaged. After a crash, the next startup then finishes renaming the files, even with an older Mosaik version.
        (_metadata with { Condition = JournalCondition.Damaged }).Write(disk);
        JournalFiles.Quarantine(disk, suffix);

        // If the winning history has writes, Replaced makes this member wait for that data instead of bootstrapping an empty group.
        var condition = discard.AwaitsData ? JournalCondition.Replaced : JournalCondition.Intact;
        return OpenJournal(storedMetadata: null, condition, log, random, sizes) with { IsNew = false };
    }

    /// <summary>Marks the directory as an outdated copy, so that later startups reject it even if no peer is available.</summary>
    public void MarkAsStaleCopy() => (_metadata with { Condition = JournalCondition.StaleCopy }).Write(disk);

    /// <summary>Atomically updates the history and the layout (the schema of the log entries). A null layout keeps the stored one.</summary>
    public void UpdateMetadata(string? layout, GroupHistory? history)
    {
        _metadata = _metadata with { Layout = layout ?? _metadata.Layout, History = history };
        (_metadata with { Condition = GroupFile.Read(disk)?.Condition ?? JournalCondition.Intact }).Write(disk);
    }

    /// <summary>
    /// Returns the last Raft configuration entry, whose target voter count and feature level the callers need. An entry that specifies
    /// neither may yield null, because it is decoded without a default voter count.
    /// </summary>
    private static ConfigEntry? FindLastConfigEntry(OpenedJournal journal)
    {
        // Search backward, from the last position at which the replay saw a configuration entry.
        var maxIndex = new LogIndex(Math.Min(journal.Log.Last.Index.Value, journal.Restored.MaxConfigIndex.Value));
        for (var index = maxIndex; journal.Log.TryGet(index, out var entry); index = index.Previous)
        {
            if (ConfigEntry.IsConfigEntry(entry.Bytes.Span))
                return ConfigEntry.TryRead(entry.Bytes.Span, voterCount: 0, out var config) ? config : null;
        }

        // The log has none, so use the snapshot's.
        return journal.VoterSet?.Entry;
    }

    private OpenedJournal QuarantineAndRecreate(string damage, ILogStore log, RandomSource random, SegmentSizes sizes)
    {
        _metadata = _metadata with { History = null };
        JournalFiles.Quarantine(disk);
        return OpenJournal(storedMetadata: null, JournalCondition.Replaced, log, random, sizes) with { Damage = damage, IsNew = false };
    }

    private OpenedJournal OpenJournal(GroupFile? storedMetadata, JournalCondition condition, ILogStore log, RandomSource random, SegmentSizes sizes)
    {
        JournalFiles.VerifyNewestSegmentExists(disk);
        var files = JournalFiles.Open(disk, group, Incarnation.Random(random), random, log, out var restored, sizes);
        try
        {
            var isNew = files.SegmentNumber == 0;
            if (isNew && storedMetadata is not null) // the metadata file is written only after the first segment
                throw new JournalDamagedException("all log segments are missing");
            if (isNew)
            {
                // Many groups never fill their first segment, so its space is only reserved. If that fails, Write fills the file with zeros.
                _ = disk.TryReserveFile(JournalFiles.PreallocatedName, sizes.MinBytes);
                files.Write(new JournalBatch(), Term.Zero, vote: null, LogIndex.Zero);
            }

            var journal = new OpenedJournal(files, log, restored, restored.HardState)
            {
                VoterSet = ReadSnapshotVoterSet(restored),
                IsReplacement = condition == JournalCondition.Replaced,
                IsNew = isNew,
                History = _metadata.History,
            };

            // Reject a log that needs a newer state machine. The check applies only in Majority mode (initialVoterCount > 0).
            if (initialVoterCount > 0 && FindLastConfigEntry(journal) is { } last && last.Level > MaxFeatureLevel)
                throw new JournalFormatException(last.Level, MaxFeatureLevel, HasOutbox);
            var newMetadata = _metadata with { Condition = condition };
            if (newMetadata != storedMetadata)
                newMetadata.Write(disk);
            return journal;
        }
        catch
        {
            files.Dispose();
            throw;
        }
    }

    private (LogIndex, ConfigEntry)? ReadSnapshotVoterSet(RestoredLog restored)
    {
        if (restored.Snapshot is not { Header.ConfigIndex.IsZero: false } snapshot)
            return null;
        return snapshot.ChunkRanges.Count > 0 // the first chunk is the configuration entry
            && ConfigEntry.TryRead(snapshot.Chunks.First().Span, initialVoterCount, out var entry) && entry is not null
            ? (snapshot.Header.ConfigIndex, entry)
            : throw new IOException($"The snapshot at entry {snapshot.Header.Cursor.Index} has a voter set that this version of Mosaik cannot read.");
    }
}
