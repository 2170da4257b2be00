namespace Mosaik.Groups;

/// <summary>The disk statistics of a member since it joined its group.</summary>
/// <param name="Bytes">The number of bytes that the member would read from disk on restart, as of the last fsync.</param>
/// <param name="FlushCount">The number of batches that were written and fsynced.</param>
/// <param name="FlushTime">The total duration of those writes.</param>
internal sealed record DiskTotals(long Bytes, long FlushCount, TimeSpan FlushTime);
