using Mosaik.Storage.Protocol;

namespace Mosaik.Cli.DataDirectories;

/// <summary>The result of verifying one file: a snapshot, or a log segment, which consists of numbered write batches.</summary>
internal sealed record FileCheck(string Name, long Bytes, bool IsIntact, string Description)
{
    /// <summary>
    /// Verifies all files, including the older snapshots and segments, which a node reads only if the newest snapshot is corrupted.
    /// </summary>
    public static IEnumerable<FileCheck> CheckAll(FrozenDirectory directory)
    {
        foreach (var name in directory.List(FrozenDirectory.SnapshotExtension))
            yield return Check(directory, name, () => CheckSnapshot(directory, name));
        var segments = directory.List(FrozenDirectory.SegmentExtension);
        for (var i = 0; i < segments.Length; i++)
        {
            var name = segments[i];
            var nextSegment = segments.ElementAtOrDefault(i + 1);
            yield return Check(directory, name, () => CheckSegment(directory[name], nextSegment is null ? null : directory[nextSegment]));
        }
    }

    private static FileCheck Check(FrozenDirectory directory, string name, Func<(bool IsIntact, string Description)> verify)
    {
        try
        {
            var (isIntact, description) = verify();
            return new FileCheck(name, directory[name].Length, isIntact, description);
        }
        catch (IOException error)
        {
            return new FileCheck(name, directory[name].Length, IsIntact: false, StoredGroup.DescribeError(error));
        }
    }

    private static (bool, string) CheckSnapshot(FrozenDirectory directory, string name) => StoredSnapshot.Read(directory, name) is { } snapshot
        ? (true, $"snapshot at entry {snapshot.Header.Cursor.Index}")
        : (false, "corrupted: a checksum is wrong, or the file is truncated");

    private static (bool IsIntact, string Description) CheckSegment(FrozenFile file, FrozenFile? nextSegment)
    {
        if (SegmentScan.Scan(file.ReadAll()) is not { } scan)
            return (false, "corrupted: the header is invalid");
        var block = new byte[JournalBlock.Size];
        nextSegment?.Read(0, block); // without a next segment, the block stays zeroed, which is not a valid header

        // A missing final batch can be detected only by comparing with the first batch number in the next segment's header.
        var hasSuccessor = SegmentHeader.TryRead(block, out var nextHeader) && nextHeader.Number == scan.Header.Number + 1;
        var lacksFinalBatch = hasSuccessor && nextHeader.FirstBatch != scan.NextBatch;
        if (scan.IsTruncated)
            return (false, "corrupted: the file is truncated");
        if (scan.HasGap || lacksFinalBatch)
            return (false, $"corrupted: batch {scan.NextBatch}, at byte {scan.EndOffset}");
        var isEmpty = scan.NextBatch == scan.Header.FirstBatch;
        return (true, isEmpty ? "no batches yet" : $"batches {scan.Header.FirstBatch} to {scan.NextBatch - 1}");
    }
}
