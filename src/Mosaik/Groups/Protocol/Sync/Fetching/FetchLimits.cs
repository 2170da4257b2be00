namespace Mosaik.Groups.Protocol.Sync.Fetching;

/// <summary>
/// The per-peer limits of a <see cref="RangeFetcher{TContent}"/>. MaxWindow limits the concurrent requests, and MaxBatch limits the items
/// in one request.
/// </summary>
internal sealed record FetchLimits(TimeSpan Timeout, TimeSpan MaxBackoff, int MaxWindow, int MaxBatch);
