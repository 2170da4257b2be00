using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Storage;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The folder of one group, and what is done with one that is not as it was left (docs/protocol/storage.md#starting).</summary>
/// <param name="disk">The folder.</param>
/// <param name="group">The group.</param>
/// <param name="about">What it is.</param>
/// <param name="voters">The n of Majority(n); 0 = Available.</param>
internal sealed class GroupFolder(IDisk disk, GroupId group, GroupFile about, int voters)
{
    private GroupFile _about = about;

    /// <summary>Reads the folder; an empty one becomes the memory of a new member.</summary>
    /// <param name="log">Is filled.</param>
    /// <param name="mayRenew">Whether others may have what is damaged here, so that it can be put aside.</param>
    /// <param name="random">For incarnation and salts.</param>
    /// <param name="sizes">Of segments.</param>
    /// <exception cref="IOException">It cannot be used; the message says why.</exception>
    public OpenedJournal Open(ILogStore log, bool mayRenew, RandomSource random, SegmentSizes sizes)
    {
        var found = GroupFile.Read(disk);
        _about = _about with
        {
            ConvertedFrom = found?.ConvertedFrom ?? _about.ConvertedFrom,
            Name = _about.Name ?? found?.Name,
            Layout = _about.Layout ?? found?.Layout,
        };
        if (found?.Condition == FolderCondition.OldCopy)
            throw new StaleRestoreException();
        if (found?.Condition == FolderCondition.Damaged)
            return Renew("detected at an earlier startup", log, random, sizes);
        try
        {
            return Read(found, found?.Condition ?? FolderCondition.Whole, log, random, sizes);
        }
        catch (JournalDamagedException damage) when (mayRenew)
        {
            // First: some of the files, under the old incarnation, would pass for a member that has promised less.
            (_about with { Condition = FolderCondition.Damaged }).Write(disk);
            return Renew(damage.Message, log, random, sizes);
        }
    }

    /// <summary>
    /// Majority, when a majority is gone for good: this member becomes the whole roster, and all entries that it has are committed. It adds
    /// whoever comes, up to the usual number. All other members must begin empty.
    /// </summary>
    /// <param name="journal">Of a member that does not run, and has entries.</param>
    /// <param name="self">Its peer.</param>
    public static void Recover(OpenedJournal journal, PeerId self) =>
        Recover(journal.Files, journal.Log.Last.Index, journal.HardState.Term, self, TargetSizeOf(journal));

    /// <summary>The same for files whose log ends at an index, in a term.</summary>
    public static void Recover(JournalFiles files, LogIndex last, Term current, PeerId self, int? targetSize = null)
    {
        // Far above what those can have reached who went on without it: its entry must not be taken for one of theirs.
        const ulong Lead = 1 << 20;
        if (last.IsZero)
            throw new InvalidOperationException("This member has no data for the group.");
        var (member, term) = (new GroupMember(self, files.Incarnation), new Term(current.Value + Lead));
        var (index, batch) = (last.Next, new JournalBatch());
        batch.Append(index, term, ConfigEntry.Recovery(member, targetSize).Encode());
        files.Write(batch, term, member, index);
        files.Write(new JournalBatch(), term, member, index);
    }

    /// <summary>It must never be used again, whoever is there to say so at the next start.</summary>
    public void MarkAsStaleRestore() => (_about with { Condition = FolderCondition.OldCopy }).Write(disk);

    /// <summary>Replaces the layout of an open directory. After a crash the file has the previous layout or this one.</summary>
    public void RecordLayout(string layout)
    {
        _about = _about with { Layout = layout };
        (_about with { Condition = GroupFile.Read(disk)?.Condition ?? FolderCondition.Whole }).Write(disk);
    }

    private static int? TargetSizeOf(OpenedJournal journal)
    {
        for (var index = journal.Log.Last.Index; journal.Log.TryGet(index, out var entry); index = index.Previous)
        {
            if (ConfigEntry.IsConfigEntry(entry.Bytes.Span))
                return ConfigEntry.TargetSizeOf(entry.Bytes.Span);
        }

        return journal.VoterSet?.Entry.VoterSet.TargetSize;
    }

    private OpenedJournal Renew(string damage, ILogStore log, RandomSource random, SegmentSizes sizes)
    {
        JournalFiles.Quarantine(disk);
        return Read(null, FolderCondition.Renewed, log, random, sizes) with { Damage = damage, IsNew = false };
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
            if (_about with { Condition = condition } is var wanted && wanted != found)
                wanted.Write(disk);
            return new OpenedJournal(files, log, restored, restored.HardState)
            {
                VoterSet = RosterOf(restored),
                IsRenewed = condition == FolderCondition.Renewed,
                IsNew = isNew,
            };
        }
        catch
        {
            files.Dispose();
            throw;
        }
    }

    private (LogIndex, ConfigEntry)? RosterOf(RestoredLog restored)
    {
        if (restored.State is not { Header.ConfigIndex.IsZero: false } state)
            return null;
        return state.Pieces.Count > 0 && ConfigEntry.TryRead(state.Pieces[0].Span, voters, out var entry) && entry is not null
            ? (state.Header.ConfigIndex, entry)
            : throw new IOException($"The snapshot at entry {state.Header.Cursor.Index} has a voter set that this version of Mosaik cannot read.");
    }
}
