namespace Mosaik.Storage.Protocol;

// Detects a journal file that has lost its end (docs/protocol/storage.md#truncated-segments). This is unrelated to Raft log truncation.
//
// The journal (write-ahead log) is a series of preallocated files, called segments, that are filled with batches of entries. A truncated last
// segment would look like a valid but shorter journal, so a segment's header records the file length. A legacy segment, written by an
// earlier release, lacks that length. This code checks that its file has one of the lengths that such a release chose:
// - the usual length, which is twice the previous segment's length, up to a maximum;
// - the minimum length;
// - the space reserved for the first batch, if that batch is large.
internal sealed partial class JournalFiles
{
    // The maximum ratio of the space reserved for a batch to its actual size. The worst case is an empty entry: 5 bytes reserved, 1 used.
    private const int MaxReservedPerByte = 5;

    /// <summary>Checks the last segment for truncation if its header does not record the file length (Length is 0).</summary>
    /// <exception cref="JournalDamagedException">
    /// The segment is truncated, because no release would have created it with this length.
    /// </exception>
    private void CheckLegacySegmentLength(List<Segment> segments)
    {
        if (segments is not [.., { Header.Length: 0 } lastSegment])
            return;

        // A node that writes to a segment creates a marker file with the segment's number. A segment restored from a backup has no marker
        // yet, and legitimately ends right after its last batch.
        if (!ListNumberedFiles(MarkerExtension).Any(marker => marker.Number == lastSegment.Header.Number))
            return;
        var bytes = ReadSegment(lastSegment);
        var reader = new SegmentReader(bytes, lastSegment.Header);
        var firstBatchEnd = reader.TryRead(out _, out _) ? reader.Position : 0;
        while (reader.TryRead(out _, out _))
        {
            // Skip to the end of the last batch.
        }

        // If unused blocks follow the last batch, no batch was lost. Only a completely full segment is compared with the previous segment.
        var isFull = reader.Position == bytes.Count;
        var mayBeSizedForFirstBatch = bytes.Count > _sizes.MinBytes && bytes.Count <= MaxReservedPerByte * firstBatchEnd;
        var mustMatchPrevious = isFull && !mayBeSizedForFirstBatch && segments.Count > 1;
        if (bytes.Count < _sizes.MinBytes || (mustMatchPrevious && !IsPlausibleLength(GetFileLength(segments[^2].Name), bytes.Count)))
            throw new JournalDamagedException($"{lastSegment.Name} is truncated to {bytes.Count} bytes");
    }

    /// <summary>Whether an earlier release could have created a segment of this length, given the previous segment's length.</summary>
    private bool IsPlausibleLength(long previous, long length)
    {
        var usualLength = _sizes.GetNextLength(previous);
        if (length == usualLength)
            return true;
        if (length != _sizes.MinBytes)
            return false;

        // When the disk is full, a segment is created with the minimum length instead. The preallocated next segment can disprove that,
        // because its length was derived from this segment's original length.
        if (!_disk.ListFiles().Contains(PreallocatedName, StringComparer.Ordinal))
            return true;
        var nextLength = GetFileLength(PreallocatedName);
        var originallyHadUsualLength = nextLength == _sizes.GetNextLength(usualLength) && nextLength != _sizes.GetNextLength(length);
        return !originallyHadUsualLength;
    }
}
