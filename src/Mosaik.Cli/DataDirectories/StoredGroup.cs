using System.Globalization;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Storage.Protocol;

namespace Mosaik.Cli.DataDirectories;

/// <summary>
/// The state that a member would load from a Raft group's files at startup. <c>RestoredState</c> holds the term, commit index and snapshot.
/// <c>Log</c> holds the entries after the snapshot, and is readable while the <see cref="FrozenDirectory"/> is open.
/// </summary>
internal sealed record StoredGroup(GroupId Id, GroupFile Metadata, Safety Safety, ILogStore Log, RestoredLog RestoredState)
{
    public const string MetadataFileName = "group";

    /// <summary>Whether the group has a voter set, and therefore needs a quorum.</summary>
    public bool HasVoterSet => Safety.VoterCount > 0;

    /// <summary>The index of the last entry that is known to be committed.</summary>
    public ulong CommitIndex => Math.Min(RestoredState.HardState.CommitIndex.Value, Log.Last.Index.Value);

    /// <summary>Reads and verifies a group's files in the same way as a node does at startup.</summary>
    /// <exception cref="IOException">The files are corrupted, or were written by a later version.</exception>
    public static StoredGroup Read(FrozenDirectory directory, GroupId id)
    {
        var metadata = GroupFile.Read(directory) ?? throw new JournalDamagedException($"the file '{MetadataFileName}' is missing");
        if (metadata.Condition == JournalCondition.Damaged)
            throw new JournalDamagedException("the node detected this at an earlier start");
        JournalFiles.VerifyNewestSegmentExists(directory);
        var (log, random) = (new StoredLog(directory), RandomSource.Cryptographic);
        using var files = JournalFiles.Open(directory, id, Incarnation.Random(random), random, log, out var restoredState);
        return files.SegmentNumber > 0
            ? new StoredGroup(id, metadata, ParseSafety(metadata), log, restoredState)
            : throw new JournalDamagedException("all log segments are missing");
    }

    /// <summary>Describes a read error, without a trailing period so that the text can be embedded in another message.</summary>
    public static string DescribeError(Exception error) =>
        error is JournalDamagedException ? $"corrupted: {error.Message}" : error.Message.TrimEnd('.');

    /// <summary>Returns the files that a node needs to start. Segments omit the unused space after their last batch.</summary>
    public IEnumerable<(string Name, FrozenFile File)> GetRequiredFiles(FrozenDirectory directory)
    {
        yield return (MetadataFileName, directory[MetadataFileName]);
        // Write batches are numbered from 1. A snapshot is named after the first batch that is still needed.
        var firstBatch = RestoredState.Snapshot?.Header.FirstBatch ?? 1;
        var snapshotName = string.Create(CultureInfo.InvariantCulture, $"{firstBatch:x16}{FrozenDirectory.SnapshotExtension}");
        if (RestoredState.Snapshot is not null)
            yield return (snapshotName, directory[snapshotName]);
        foreach (var name in directory.List(FrozenDirectory.SegmentExtension))
        {
            if (SegmentScan.Scan(directory[name].ReadAll()) is { } scan && scan.Header.FirstBatch >= firstBatch)
                yield return (name, new FrozenFile(directory[name], 0, scan.EndOffset));
        }
    }

    private static Safety ParseSafety(GroupFile metadata)
    {
        try
        {
            return SafetyText.Parse(metadata.Safety);
        }
        catch (FormatException)
        {
            throw TextFile.CreateInvalidLineError(MetadataFileName, "safety");
        }
    }
}
