namespace Mosaik.Groups.Protocol.Sync.Fetching;

/// <summary>The limits of a <see cref="RangeFetcher{TContent}"/> for each source. A batch is the number of positions in one request.</summary>
internal sealed record FetchLimits(TimeSpan Timeout, TimeSpan MaxBackoff, int MaxWindow, int MaxBatch);
