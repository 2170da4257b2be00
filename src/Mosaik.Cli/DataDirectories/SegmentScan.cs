using Mosaik.Storage.Protocol;

namespace Mosaik.Cli.DataDirectories;

/// <summary>The result of scanning the batches of a log segment.</summary>
/// <param name="Header">The segment header.</param>
/// <param name="EndOffset">The offset after the last consecutive valid batch.</param>
/// <param name="NextBatch">The sequence number of the batch that is expected at <paramref name="EndOffset"/>.</param>
/// <param name="HasGap">
/// Whether valid batches exist beyond <paramref name="EndOffset"/>, which means that a batch in between is missing or corrupted.
/// </param>
/// <param name="IsTruncated">Whether the file is shorter than when it was created.</param>
internal sealed record SegmentScan(SegmentHeader Header, long EndOffset, ulong NextBatch, bool HasGap, bool IsTruncated)
{
    /// <summary>Verifies all checksums. Returns null if the header is corrupted.</summary>
    /// <exception cref="JournalFormatException">A later version wrote the segment.</exception>
    public static SegmentScan? Scan(ReadOnlySpan<byte> bytes)
    {
        if (!SegmentHeader.TryRead(bytes, out var header))
            return null;
        var reader = new SegmentReader(bytes, header);
        while (reader.TryRead(out _, out _))
        {
            // Skip to the end of the valid batches.
        }

        return new SegmentScan(header, reader.Position, reader.NextBatchNumber, reader.HasLaterBatch(), reader.IsTruncated());
    }
}
