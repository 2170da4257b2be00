using Mosaik.Groups.Persistence.Protocol;

namespace Mosaik.Cli.Folders;

/// <summary>The result of verifying the checksums of one file.</summary>
/// <param name="Name">The file name.</param>
/// <param name="Bytes">The file size.</param>
/// <param name="IsIntact">Whether all checksums are valid.</param>
/// <param name="Content">A description of the content, or of the corruption.</param>
internal sealed record FileCheck(string Name, long Bytes, bool IsIntact, string Content)
{
    /// <summary>Includes the older snapshots and segments, which a node reads only if the newest snapshot is corrupted.</summary>
    public static IEnumerable<FileCheck> CheckAll(FrozenFolder folder)
    {
        foreach (var name in folder.List(FrozenFolder.SnapshotExtension))
            yield return Check(folder, name, () => CheckSnapshot(folder, name));
        var segments = folder.List(FrozenFolder.SegmentExtension);
        for (var i = 0; i < segments.Length; i++)
        {
            var (name, next) = (segments[i], segments.ElementAtOrDefault(i + 1));
            yield return Check(folder, name, () => CheckSegment(folder[name], next is null ? null : folder[next]));
        }
    }

    private static FileCheck Check(FrozenFolder folder, string name, Func<(bool IsIntact, string Content)> read)
    {
        try
        {
            var (isIntact, content) = read();
            return new FileCheck(name, folder[name].Length, isIntact, content);
        }
        catch (IOException error)
        {
            return new FileCheck(name, folder[name].Length, false, StoredGroup.ProblemOf(error));
        }
    }

    private static (bool, string) CheckSnapshot(FrozenFolder folder, string name) => StoredSnapshot.Read(folder, name) is { } state
        ? (true, $"snapshot at entry {state.Header.Cursor.Index}")
        : (false, "corrupted: a checksum is wrong, or the file is truncated");

    private static (bool, string) CheckSegment(FrozenFile file, FrozenFile? next)
    {
        if (SegmentScan.Of(file.ReadAll()) is not { } scan)
            return (false, "corrupted: the header is invalid");
        var block = new byte[JournalBlock.Size];
        next?.Read(0, block);

        // A missing final batch can be detected only by comparing with the first batch number in the next segment's header.
        var isShort = SegmentHeader.TryRead(block, out var following) && following.Number == scan.Header.Number + 1 && following.FirstBatch != scan.NextBatch;
        return scan.IsTruncated ? (false, "corrupted: the file is truncated")
            : scan.HasGap || isShort ? (false, $"corrupted: batch {scan.NextBatch}, at byte {scan.End}")
            : scan.NextBatch == scan.Header.FirstBatch ? (true, "no batches yet")
            : (true, $"batches {scan.Header.FirstBatch} to {scan.NextBatch - 1}");
    }
}
