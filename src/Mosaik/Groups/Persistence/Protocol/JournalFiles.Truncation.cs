namespace Mosaik.Groups.Persistence.Protocol;

// Detects a truncated last segment, which would otherwise look like a valid but shorter journal. Segment headers now record the file
// length, but headers from earlier releases do not. For such a segment, this code checks whether an earlier release could have created a
// file of the observed length (docs/protocol/storage.md#truncated-segments).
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
        // Skip segments that have no "newest segment" marker file. A segment restored from a backup has no marker until a node writes to
        // it, and it legitimately ends right after its last batch.
        if (segments is not [.., { Header.Length: 0 } lastSegment] || !ListNumberedFiles(MarkerExtension).Any(marker => marker.Number == lastSegment.Header.Number))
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
        var mayBeSizedForBatch = bytes.Count > _sizes.MinBytes && bytes.Count <= MaxReservedPerByte * firstBatchEnd;
        if (bytes.Count < _sizes.MinBytes
            || (isFull && !mayBeSizedForBatch && segments is [.., var previous, _] && !IsPlausibleLength(GetFileLength(previous.Name), bytes.Count)))
            throw new JournalDamagedException($"{lastSegment.Name} is truncated to {bytes.Count} bytes");
    }

    /// <summary>Whether an earlier release could have created a segment of this length, given the previous segment's length.</summary>
    private bool IsPlausibleLength(long previous, long length)
    {
        var usualLength = _sizes.GetNextLength(previous);
        if (length == usualLength)
            return true;

        // When the disk is full, a segment is created with the minimum size instead. Accept that size, unless the length of the
        // preallocated next segment shows that this segment originally had the usual size.
        return length == _sizes.MinBytes
            && (!_disk.ListFiles().Contains(PreallocatedName, StringComparer.Ordinal) || GetFileLength(PreallocatedName) != _sizes.GetNextLength(usualLength)
                || _sizes.GetNextLength(usualLength) == _sizes.GetNextLength(length));
    }
}
