using Mosaik.Groups.Persistence.Protocol;

namespace Mosaik.Cli.Folders;

/// <summary>What the sums of one file say.</summary>
/// <param name="Name">The file.</param>
/// <param name="Bytes">Its size.</param>
/// <param name="IsWhole">Whether all are right.</param>
/// <param name="Content">What it has, or what is wrong with it.</param>
internal sealed record FileCheck(string Name, long Bytes, bool IsWhole, string Content)
{
    /// <summary>All states and segments, also those that a start would read only if the newest state were damaged.</summary>
    public static IEnumerable<FileCheck> Of(FrozenFolder folder)
    {
        foreach (var name in folder.List(FrozenFolder.SnapshotExtension))
            yield return Check(folder, name, () => OfState(folder, name));
        var segments = folder.List(FrozenFolder.SegmentExtension);
        for (var i = 0; i < segments.Length; i++)
        {
            var (name, next) = (segments[i], segments.ElementAtOrDefault(i + 1));
            yield return Check(folder, name, () => OfSegment(folder[name], next is null ? null : folder[next]));
        }
    }

    private static FileCheck Check(FrozenFolder folder, string name, Func<(bool IsWhole, string Content)> read)
    {
        try
        {
            var (isWhole, content) = read();
            return new FileCheck(name, folder[name].Length, isWhole, content);
        }
        catch (IOException error)
        {
            return new FileCheck(name, folder[name].Length, false, StoredGroup.ProblemOf(error));
        }
    }

    private static (bool, string) OfState(FrozenFolder folder, string name) => StoredSnapshot.Read(folder, name) is { } state
        ? (true, $"snapshot at entry {state.Header.Cursor.Index}")
        : (false, "corrupted: a checksum is wrong, or the file is truncated");

    private static (bool, string) OfSegment(FrozenFile file, FrozenFile? next)
    {
        if (SegmentScan.Of(file.ReadAll()) is not { } scan)
            return (false, "corrupted: the header is invalid");
        var block = new byte[JournalBlock.Size];
        next?.Read(0, block);

        // Only the next segment tells whether the last batch of this one is missing.
        var isShort = SegmentHeader.TryRead(block, out var following) && following.Number == scan.Header.Number + 1 && following.FirstBatch != scan.NextBatch;
        return scan.IsTruncated ? (false, "corrupted: the file is truncated")
            : scan.HasGap || isShort ? (false, $"corrupted: batch {scan.NextBatch}, at byte {scan.End}")
            : scan.NextBatch == scan.Header.FirstBatch ? (true, "no batches yet")
            : (true, $"batches {scan.Header.FirstBatch} to {scan.NextBatch - 1}");
    }
}
