using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol.Redo;

/// <summary>
/// Makes a data directory safe to use without its <see cref="RedoLog"/>, which is missing or corrupted
/// (docs/protocol/storage.md#losing-the-redo-log). Repeating an interrupted repair is harmless, because the fence is removed last.
/// </summary>
/// <remarks>
/// Any journal may lack its last votes and acknowledged entries, and still look intact. A member of a group with a quorum must therefore
/// not return under its incarnation. Its journal is marked as damaged, so that it joins as a new member and copies the state.
/// </remarks>
internal static class RedoRepair
{
    /// <summary>Returns the names of the groups that no peer can supply. If there are any, their files, the fence and the redo log stay unchanged.</summary>
    public static List<string> Run(IDisk dataDirectory, IDisk groupsDirectory, PeerId localId)
    {
        // A directory gets its metadata before the member votes or stores an entry.
        var groups = (
            from id in groupsDirectory.ListDirectories().Order(StringComparer.Ordinal)
            let disk = groupsDirectory.OpenDirectory(id)
            let metadata = ReadOr(GroupFile.Read, disk, new GroupFile(Label: "", Safety: "", KeyFingerprint: ""))
            where metadata is not null
            select (Id: id, Disk: disk, Metadata: metadata)).ToList();

        // A journal that was converted to Majority is never written again, and neither is one that is refused or marked already.
        var convertedIds = groups.Select(static group => group.Metadata.ConvertedFrom).ToHashSet(StringComparer.Ordinal);
        List<string> soleCopies = [];
        foreach (var (id, disk, metadata) in groups)
        {
            if (!convertedIds.Contains(id) && metadata.Condition is JournalCondition.Intact or JournalCondition.Replaced && !TryRepair(disk, metadata, localId))
                soleCopies.Add(metadata.Name ?? id);
        }

        if (soleCopies.Count == 0)
            RedoReplay.Discard(dataDirectory);
        return soleCopies;
    }

    // A bad disk damages several files at once, and the other files must then decide. The group reports the error when it opens its directory.
    private static T ReadOr<T>(Func<IDisk, T> read, IDisk disk, T fallback)
    {
        try
        {
            return read(disk);
        }
        catch (IOException error) when (error is not JournalFormatException)
        {
            return fallback;
        }
    }

    private static bool TryRepair(IDisk disk, GroupFile metadata, PeerId localId)
    {
        // Without a quorum, a member promises nothing about its disk, and gets a new incarnation at every start. It keeps its journal.
        var safety = Safety.TryParse(metadata.Safety);
        if (safety == Safety.Available)
            return !ReadOr(DirectoryProbe.IsSoleCopy, disk, fallback: false);

        // The group may have been resized, so its initial size counts only until its voters are recorded.
        var voters = ReadOr(VotersFile.Read, disk, fallback: []);
        var hasOtherVoters = voters.Count > 0 ? voters.Any(voter => voter.Member.PeerId != localId) : safety?.VoterCount > 1;
        if (!hasOtherVoters)
            return false;

        // The history reaches the disk before the first entry. A member without either has lost at most a vote, and must remain able to
        // take part in the bootstrap. Until the metadata is deleted, the missing segments count as corruption.
        if (voters.Count == 0 && metadata.History is null && !DirectoryProbe.Run(disk, metadata).HasEntries)
        {
            JournalFiles.Quarantine(disk);
            disk.Delete(GroupFile.FileName);
            disk.FlushDirectory();
            return true;
        }

        (metadata with { Condition = JournalCondition.Damaged }).Write(disk);
        return true;
    }
}
