using Mosaik.Groups.Persistence.Protocol;

namespace Mosaik.Cli.Folders;

/// <summary>How far the batches of a segment can be read.</summary>
/// <param name="Header">Its first block.</param>
/// <param name="End">Where the last good batch ends.</param>
/// <param name="NextBatch">The number of the batch behind that one.</param>
/// <param name="HasGap">Whether there are good ones further on.</param>
/// <param name="IsTruncated">Whether the file is shorter than it was created.</param>
internal sealed record SegmentScan(SegmentHeader Header, long End, ulong NextBatch, bool HasGap, bool IsTruncated)
{
    /// <summary>Checks every sum; null when the first block is damaged.</summary>
    /// <exception cref="JournalFormatException">A later version has written it.</exception>
    public static SegmentScan? Of(ReadOnlySpan<byte> bytes)
    {
        if (!SegmentHeader.TryRead(bytes, out var header))
            return null;
        var reader = new SegmentReader(bytes, header);
        while (reader.TryRead(out _, out _))
        {
            // To the end.
        }

        return new SegmentScan(header, reader.Position, reader.Expected, reader.HasLaterBatch(), reader.IsTruncated());
    }
}
