namespace Mosaik.Groups.Persistence.Protocol;

// A truncated last segment looks like a journal that ends earlier. Its header records its length, except in segments of earlier
// releases: their length is compared with the lengths that those releases chose (docs/protocol/storage.md#truncated-segments).
internal sealed partial class JournalFiles
{
    // The space reserved for a batch is at most this multiple of its size: an empty entry takes one byte, and five are reserved.
    private const int MaxReservedPerByte = 5;

    /// <summary>Checks a last segment that does not record its length.</summary>
    /// <exception cref="JournalDamagedException">No release can have created the segment with its present length.</exception>
    private void CheckUnrecordedLength(List<Segment> segments)
    {
        // A restored segment ends with its last batch, but no node has written to it, so no marker names it.
        if (segments is not [.., { Header.Length: 0 } last] || !NamesOf(MarkerExtension).Any(mark => mark.Number == last.Header.Number))
            return;
        var bytes = ReadAll(last);
        var reader = new SegmentReader(bytes, last.Header);
        var firstBatch = reader.TryRead(out _, out _) ? reader.Position : 0;
        while (reader.TryRead(out _, out _))
        {
            // Skip to the end of the last batch.
        }

        // Where unused blocks follow the last batch, no batch is missing.
        var isFull = reader.Position == bytes.Count;
        var mayBeSizedForBatch = bytes.Count > _sizes.Smallest && bytes.Count <= MaxReservedPerByte * firstBatch;
        if (bytes.Count < _sizes.Smallest
            || (isFull && !mayBeSizedForBatch && segments is [.., var previous, _] && !MayFollow(LengthOf(previous.Name), bytes.Count)))
            throw new JournalDamagedException($"{last.Name} is truncated to {bytes.Count} bytes");
    }

    /// <summary>Whether a full segment can have been created with its length, given the length of the segment before it.</summary>
    private bool MayFollow(long previous, long length)
    {
        var usual = _sizes.After(previous);
        if (length == usual)
            return true;

        // A full disk gets the smallest size, but then no successor of twice the usual size has been prepared.
        return length == _sizes.Smallest
            && (!_disk.List().Contains(Prepared, StringComparer.Ordinal) || LengthOf(Prepared) != _sizes.After(usual)
                || _sizes.After(usual) == _sizes.After(length));
    }
}
