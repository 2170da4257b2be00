namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The sizes of a journal's segments. Each segment is twice as large as the previous one, up to a limit.</summary>
/// <param name="Smallest">The size of the first segment in bytes.</param>
/// <param name="Largest">The limit, which a segment exceeds only if a single batch does.</param>
internal sealed record SegmentSizes(long Smallest = 1 << 20, long Largest = 16 << 20)
{
    /// <summary>The length of the segment that follows one of the given length.</summary>
    public long After(long length) => Math.Min(length * 2, Largest);
}
