namespace Mosaik.Groups;

/// <summary>What a member has done with its folder since it joined.</summary>
/// <param name="Bytes">What a start has to read, as of the last flush.</param>
/// <param name="Flushes">Batches that were written.</param>
/// <param name="FlushTime">The time that all of them took.</param>
internal sealed record DiskTotals(long Bytes, long Flushes, TimeSpan FlushTime);
