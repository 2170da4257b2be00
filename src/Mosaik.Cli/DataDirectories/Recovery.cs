using Mosaik.FileSystem;
using Mosaik.FileSystem.Driver;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Cli.DataDirectories;

/// <summary>
/// The two CLI operations that modify a data directory. A forced recovery makes this member the only voter of a group that has lost its
/// quorum. A restore creates a group's files from a backup. The caller must hold the directory's lock.
/// </summary>
internal static class Recovery
{
    // The staging directory for a restore. It is outside the groups directory, so a starting node ignores it.
    private const string StagingName = "restoring.tmp";

    /// <summary>Throws if the peer cannot become the only voter with this data.</summary>
    public static void ValidateSoleVoter(StoredGroup group, PeerId peer)
    {
        if (group.Log.Last.Index.IsZero)
            throw new ToolException("this member has no log entries for the group; use another member");
        if (!group.Safety.AllowsVoter(peer))
            throw new ToolException($"node {peer} is not a voter of {group.Metadata.Safety}; use the identity of one of these voters");
    }

    public static void MakeSoleVoter(NodeDirectory nodeDirectory, StoredGroup group) =>
        MakeSoleVoter(new SystemDisk(nodeDirectory.GetGroupPath(group.Id)), group, group.Metadata, nodeDirectory.Peer, isRestore: false);

    /// <summary>Atomically restores a backup into a group directory that is missing or empty.</summary>
    public static void Restore(NodeDirectory nodeDirectory, BackupFile backup, StoredGroup group, CancellationToken cancellation)
    {
        var (root, target) = (new SystemDisk(nodeDirectory.Path), nodeDirectory.GetGroupPath(group.Id));
        if (Directory.Exists(target) && Directory.EnumerateFileSystemEntries(target).Any())
            throw new ToolException(
                $"'{target}' is not empty, and a restore never overwrites data; move that directory away, or restore into another data directory");
        var stagingPath = Path.Combine(root.Path, StagingName);
        DeleteDirectory(stagingPath);
        try
        {
            var directory = root.OpenDirectory(StagingName);

            // An incarnation identifies one lifetime of a member's stored state. The restored member needs a new incarnation, because the
            // original member may have voted or acknowledged entries after the backup was taken.
            var incarnation = Incarnation.Random(RandomSource.Cryptographic);
            foreach (var name in backup.Files.ListFiles().Where(FrozenDirectory.IsJournalFile))
                CopyWithIncarnation(backup.Files[name], directory, name, incarnation, cancellation);
            var metadata = group.Metadata with { Condition = JournalCondition.Intact };
            metadata.Write(directory);
            if (group.HasVoterSet)
                MakeSoleVoter(directory, group, metadata, nodeDirectory.Peer, isRestore: true);
            var groups = root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName);
            DeleteDirectory(target);
            Directory.Move(stagingPath, target);
            groups.FlushDirectory();
            root.FlushDirectory();
        }
        finally
        {
            DeleteDirectory(stagingPath);
        }
    }

    private static void MakeSoleVoter(IDisk directory, StoredGroup group, GroupFile metadata, PeerId peer, bool isRestore)
    {
        var groupDirectory = new GroupDirectory(directory, group.Id, metadata, group.Safety.VoterCount);
        var journal = groupDirectory.Open(new StoredLog(directory), mayQuarantine: false, RandomSource.Cryptographic, new SegmentSizes());
        using (journal.Files)
        {
            // Give the log a new identity (history id), so that the other members discard their logs and adopt this log.
            groupDirectory.StartHistory(journal, isRestore, RandomSource.Cryptographic, DateTimeOffset.UtcNow);
            GroupDirectory.Recover(journal, peer);
        }
    }

    private static void CopyWithIncarnation(FrozenFile source, IDisk directory, string name, Incarnation incarnation, CancellationToken cancellation)
    {
        using var file = directory.CreateFile(name);
        foreach (var (offset, chunk) in source.ReadChunks(cancellation))
            file.Write(offset, chunk.Span);
        var block = new byte[JournalBlock.Size];
        source.Read(0, block);
        if (SegmentHeader.TryRead(block, out var header))
        {
            (header with { Incarnation = incarnation }).Write(block);
            file.Write(0, block);
        }

        file.Flush();
    }

    private static void DeleteDirectory(string directory)
    {
        if (Directory.Exists(directory))
            Directory.Delete(directory, recursive: true);
    }
}
