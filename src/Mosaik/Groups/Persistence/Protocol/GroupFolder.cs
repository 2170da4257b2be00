using Mosaik.FileSystem;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>Opens the directory of one group, and handles corruption and stale restores (docs/protocol/storage.md#starting).</summary>
/// <param name="disk">The directory.</param>
/// <param name="group">The group's id.</param>
/// <param name="metadata">The content for its <c>group</c> file.</param>
/// <param name="voters">The n of Majority(n), or 0 in Available.</param>
internal sealed class GroupFolder(IDisk disk, GroupId group, GroupFile metadata, int voters)
{
    private GroupFile _metadata = metadata;

    /// <summary>The highest feature level that may be opened. Tools that apply no commands can open every level.</summary>
    public int MaxLevel { get; init; } = int.MaxValue;

    /// <summary>Replays the journal. An empty directory gets a new journal with a new incarnation.</summary>
    /// <param name="log">Receives the entries.</param>
    /// <param name="mayQuarantine">Whether a corrupted journal may be quarantined and replaced, because other members may have its data.</param>
    /// <param name="random">The source of the incarnation and the salts.</param>
    /// <param name="sizes">The sizes of new segments.</param>
    /// <exception cref="IOException">The directory cannot be used; the message says why.</exception>
    public OpenedJournal Open(ILogStore log, bool mayQuarantine, RandomSource random, SegmentSizes sizes)
    {
        var found = GroupFile.Read(disk);
        _metadata = _metadata with
        {
            ConvertedFrom = found?.ConvertedFrom ?? _metadata.ConvertedFrom,
            Name = _metadata.Name ?? found?.Name,
            Layout = _metadata.Layout ?? found?.Layout,
            History = found?.History,
        };
        if (found?.Condition == FolderCondition.StaleCopy)
            throw new StaleRestoreException();
        if (found?.Condition == FolderCondition.Damaged)
            return QuarantineAndRecreate("detected at an earlier startup", log, random, sizes);
        try
        {
            return Read(found, found?.Condition ?? FolderCondition.Intact, log, random, sizes);
        }
        catch (JournalDamagedException damage) when (mayQuarantine)
        {
            // Record the condition first. After a crash, the remaining files would look like the same incarnation with fewer votes and entries.
            (_metadata with { Condition = FolderCondition.Damaged }).Write(disk);
            return QuarantineAndRecreate(damage.Message, log, random, sizes);
        }
    }

    /// <summary>
    /// Recovers a Majority group that has permanently lost its quorum: this member becomes the only voter, and all its entries are committed. It then
    /// adds voters as they join, up to the configured number.
    /// </summary>
    /// <param name="journal">The journal of a stopped member. It must contain entries.</param>
    /// <param name="self">The member's peer id.</param>
    public static void Recover(OpenedJournal journal, PeerId self) =>
        Recover(journal.Files, journal.Log.Last.Index, journal.HardState.Term, self, LastSizedEntryOf(journal));

    /// <summary>Appends and commits the recovery configuration entry, given the journal's last index and current term.</summary>
    public static void Recover(JournalFiles files, LogIndex last, Term current, PeerId self, ConfigEntry? previous = null)
    {
        if (last.IsZero)
            throw new InvalidOperationException("This member has no data for the group.");
        var (member, term) = (new GroupMember(self, files.Incarnation), RaftCore.RecoveryTermAfter(current));
        var (index, batch) = (last.Next, new JournalBatch());
        batch.Append(index, term, ConfigEntry.Recovery(member, previous).Encode());
        files.Write(batch, term, member, index);
        files.Write(new JournalBatch(), term, member, index);
    }

    /// <summary>Assigns a new history id to the open directory before a recovery. Members of the previous history then yield to it.</summary>
    public void StartHistory(OpenedJournal journal, bool isRestore, RandomSource random, DateTimeOffset time)
    {
        var history = GroupHistory.Succeeding(journal.History, UniqueId.Random(random), RaftCore.RecoveryTermAfter(journal.HardState.Term), time);
        Record(layout: null, history with { IsUnconfirmedRestore = isRestore });
    }

    /// <summary>Renames the files of a history that has lost a conflict, and opens an empty journal in their place.</summary>
    public OpenedJournal Replace(HistoryYield yield, ILogStore log, RandomSource random, SegmentSizes sizes, out string suffix)
    {
        // The same history can yield twice, and its earlier files must stay apart from these. An attempt that has failed keeps its suffix.
        var (names, found) = (disk.List(), GroupFile.Read(disk));
        var isResumed = found?.Condition == FolderCondition.Damaged;
        suffix = $".replaced-{yield.History.ToString(null, null)[..8]}";
        while (names.Contains(GroupFile.FileName + suffix + (isResumed ? "+" : ""), StringComparer.Ordinal))
            suffix += "+";
        _metadata = _metadata with { ConvertedFrom = found?.ConvertedFrom };
        if (!isResumed)
            TextFile.WriteText(disk, GroupFile.FileName + suffix, TextFile.ReadText(disk, GroupFile.FileName) ?? "");

        // After a crash, every release finishes the renaming of a directory with this condition.
        (_metadata with { Condition = FolderCondition.Damaged }).Write(disk);
        JournalFiles.Quarantine(disk, suffix);
        return Read(null, yield.AwaitsData ? FolderCondition.Replaced : FolderCondition.Intact, log, random, sizes) with { IsNew = false };
    }

    /// <summary>Marks the directory as a stale restore, so that later starts refuse it even if no member is there to detect that again.</summary>
    public void MarkAsStaleRestore() => (_metadata with { Condition = FolderCondition.StaleCopy }).Write(disk);

    /// <summary>Atomically replaces the history of an open directory, and its layout unless that is null.</summary>
    public void Record(string? layout, GroupHistory? history)
    {
        _metadata = _metadata with { Layout = layout ?? _metadata.Layout, History = history };
        (_metadata with { Condition = GroupFile.Read(disk)?.Condition ?? FolderCondition.Intact }).Write(disk);
    }

    /// <summary>The last configuration entry. It may be null if that entry has neither a target size nor a feature level.</summary>
    private static ConfigEntry? LastSizedEntryOf(OpenedJournal journal)
    {
        var bound = new LogIndex(Math.Min(journal.Log.Last.Index.Value, journal.Restored.LastConfigBound.Value));
        for (var index = bound; journal.Log.TryGet(index, out var entry); index = index.Previous)
        {
            if (ConfigEntry.IsConfigEntry(entry.Bytes.Span))
                return ConfigEntry.TryRead(entry.Bytes.Span, 0, out var sized) ? sized : null;
        }

        return journal.VoterSet?.Entry;
    }

    private OpenedJournal QuarantineAndRecreate(string damage, ILogStore log, RandomSource random, SegmentSizes sizes)
    {
        _metadata = _metadata with { History = null };
        JournalFiles.Quarantine(disk);
        return Read(null, FolderCondition.Replaced, log, random, sizes) with { Damage = damage, IsNew = false };
    }

    private OpenedJournal Read(GroupFile? found, FolderCondition condition, ILogStore log, RandomSource random, SegmentSizes sizes)
    {
        JournalFiles.CheckNewest(disk);
        var files = JournalFiles.Open(disk, group, Incarnation.Random(random), random, log, out var restored, sizes);
        try
        {
            var isNew = files.SegmentNumber == 0;
            if (isNew && found is not null)
                throw new JournalDamagedException("all log segments are missing");
            if (isNew)
                files.Write(new JournalBatch(), Term.Zero, null, LogIndex.Zero);
            var journal = new OpenedJournal(files, log, restored, restored.HardState)
            {
                VoterSet = VoterSetOf(restored),
                IsReplacement = condition == FolderCondition.Replaced,
                IsNew = isNew,
                History = _metadata.History,
            };
            if (voters > 0 && LastSizedEntryOf(journal) is { } last && last.Level > MaxLevel)
                throw new JournalFormatException(last.Level, MaxLevel);
            if (_metadata with { Condition = condition } is var wanted && wanted != found)
                wanted.Write(disk);
            return journal;
        }
        catch
        {
            files.Dispose();
            throw;
        }
    }

    private (LogIndex, ConfigEntry)? VoterSetOf(RestoredLog restored)
    {
        if (restored.State is not { Header.ConfigIndex.IsZero: false } state)
            return null;
        return state.Ranges.Count > 0 && ConfigEntry.TryRead(state.Pieces.First().Span, voters, out var entry) && entry is not null
            ? (state.Header.ConfigIndex, entry)
            : throw new IOException($"The snapshot at entry {state.Header.Cursor.Index} has a voter set that this version of Mosaik cannot read.");
    }
}
