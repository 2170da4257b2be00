namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>How large the files of a journal are: each twice the one before it.</summary>
/// <param name="Smallest">The first one, in bytes.</param>
/// <param name="Largest">No later one is larger, unless a batch is.</param>
internal sealed record SegmentSizes(long Smallest = 1 << 20, long Largest = 16 << 20)
{
    /// <summary>The length of the segment that follows one of the given length.</summary>
    public long After(long length) => Math.Min(length * 2, Largest);
}
