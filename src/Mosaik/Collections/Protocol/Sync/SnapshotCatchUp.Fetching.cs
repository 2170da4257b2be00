using System.Buffers;
using System.Runtime.CompilerServices;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

// Downloads a collection's snapshot to a member that lags behind. The member has selected an offer: a snapshot that one or more other
// members (its sources) can serve. This part requests ranges of items from the sources in parallel. It adds the responses (chunks) in item
// order to a new search tree, which replaces the collection's items at the end. Host is the Raft layer, which provides the clock and I/O.
internal sealed partial class SnapshotCatchUp
{
    private const int MaxRanges = 32;

    /// <summary>
    /// Once this many bytes are in flight, each source is limited to its minimum window (number of concurrent requests). This leaves room for
    /// Raft log entries, which share the connection and are dropped at four times this amount.
    /// </summary>
    private const long MaxBytesInFlight = 4 * 1024 * 1024;

    /// <summary>The longest time for which a source is avoided after a timeout.</summary>
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);

    // The requested ranges of item positions. Only a chunk that arrives out of order is buffered, in a pooled array.
    private readonly RangeFetcher<ArraySegment<byte>> _ranges;
    private SnapshotTreeBuilder _treeBuilder;

    // The size of the largest response so far, which is used to estimate the bytes in flight. It is kept when the fetch restarts, so that
    // the restart does not request too much data again.
    private long _largestResponseBytes;

    private void RestartFetching()
    {
        SnapshotBytes = 0;
        _ranges.Restart(0, (ulong)(_selectedOffer?.ItemCount ?? 0));
        var needsSorting = _selectedOffer is { IsFromRust: true } && _replica.Core.IsKeyed; // Rust members order keys differently
        _treeBuilder = needsSorting ? new RustSnapshotBuilder(_replica.Core) : new OrderedSnapshotBuilder(_replica.Core);
    }

    // Requests the gaps (items that are not requested yet), one batch at a time, until all sources are busy.
    private void SendFetchRequests()
    {
        while (!IsDone && _selectedOffer is { } offer && _ranges.Count < MaxRanges)
        {
            if (!_ranges.TryFindGap(out var start, out var end) || ChooseSource(offer) is not { } peer)
                return;
            end = start + Math.Min(end - start, (ulong)_ranges.GetOrAddSource(peer).BatchSize);
            _ranges.AddRequest(peer, start, end, Host.Now);
            Host.Send(peer, SnapshotMessage.CreateFetchFrame(offer.LastIncluded, (int)start, (int)end)); // bounded by the item count
        }
    }

    /// <summary>Chooses the follower with the fewest requests in flight. The leader is chosen only if all followers are busy.</summary>
    private PeerId? ChooseSource(SnapshotOffer offer)
    {
        PeerId? bestSource = null;
        var minInFlightCount = int.MaxValue;
        var isAtByteLimit = _ranges.InFlightCount * _largestResponseBytes >= MaxBytesInFlight;
        foreach (var peer in offer.Sources)
        {
            var source = _ranges.GetOrAddSource(peer);
            if (source.BackoffUntil > Host.Now)
                continue;
            var isThrottled = isAtByteLimit || (peer == Leader.Peer && offer.Sources.Count > 1);
            var inFlightCount = _ranges.CountInFlight(peer);
            if (inFlightCount >= (isThrottled ? source.MinWindow : source.Window))
                continue;
            var isBetter = bestSource is null || bestSource == Leader.Peer || (peer != Leader.Peer && inFlightCount < minInFlightCount);
            if (isBetter)
                (bestSource, minInFlightCount) = (peer, inFlightCount);
        }

        return bestSource;
    }

    /// <summary>
    /// Reassigns timed-out requests to other sources. If all sources are slow, the requests stay pending, because responses to new requests
    /// would only queue behind the late responses.
    /// </summary>
    private void ExpireFetches(TimeSpan now)
    {
        var timedOutSources = _ranges.GetTimedOutSources(now);
        foreach (var peer in timedOutSources)
            _ranges.GetOrAddSource(peer).OnTimeout(now);

        // A member that runs the Rust implementation sends no error if it has discarded its snapshot. Assume so if no chunk has arrived.
        var isSnapshotGone = _selectedOffer is { IsFromRust: true } && _treeBuilder.Count == 0 && _ranges.InFlightCount == _ranges.Count;
        var hasResponsiveSource = timedOutSources.Length > 0 && _selectedOffer is not null
            && _selectedOffer.Sources.Any(s => _ranges.GetOrAddSource(s).BackoffUntil <= now);
        foreach (var peer in timedOutSources)
        {
            if (_ranges.GetOrAddSource(peer).IsUnresponsive || isSnapshotGone)
                RemoveSource(peer);
            else if (hasResponsiveSource)
                _ranges.DropInFlight(peer);
        }
    }

    /// <summary>Returns false only for invalid data. An ignored chunk returns true.</summary>
    private bool TryHandleChunk(BondView sender, SnapshotMessage.Chunk chunk)
    {
        var range = _ranges.FindInFlight(sender.Peer, p => p.Start == chunk.Offset);
        if (range is null || _selectedOffer?.LastIncluded != chunk.LastIncluded)
            return true; // late or unsolicited
        if (chunk.Count == 0 || (ulong)chunk.Count > range.End - range.Start)
            return true;

        // The chunk that is next in item order is read in place below. Any other chunk is copied, and waits for its turn.
        var requestedCount = (int)(range.End - range.Start);
        var isNextInOrder = range.Start == _ranges.NextPosition;
        range.Complete(isNextInOrder ? default : CopyToPooledArray(chunk.Items.Span), range.Start + (ulong)chunk.Count);
        _ranges.GetOrAddSource(sender.Peer).OnResponse(requestedCount, chunk.Count, chunk.Items.Length, Host.Now - range.RequestedAt, Host.Now);
        _largestResponseBytes = Math.Max(_largestResponseBytes, chunk.Items.Length);
        SnapshotBytes += (ulong)chunk.Items.Length;
        _replica.Observer?.OnChunkReceived(chunk.Items.Length);

        // Add the chunks to the tree, up to the first one that has not arrived.
        while (_ranges.TryDequeue(out var nextRange))
        {
            var reader = new CommandReader(nextRange == range ? chunk.Items.Span : nextRange.Content, validateOnly: false);
            var areItemsInOrder = TryReadItems(ref reader, (int)(nextRange.End - nextRange.Start));
            if (nextRange.Content.Array is { } rentedArray)
                ArrayPool<byte>.Shared.Return(rentedArray);
            if (!reader.IsValid)
            {
                RestartFetching(); // restart, because part of the malformed chunk is already in the tree
                RemoveSource(nextRange.Source);
                return nextRange.Source != sender.Peer; // the sender is not at fault for a buffered chunk from another source
            }

            if (!areItemsInOrder)
            {
                RestartWithSingleSource(nextRange.Source);
                return true;
            }

            _ranges.Advance(nextRange.End);
        }

        // If the heap cannot hold both the old items and the growing snapshot, the host discards the old items. Unchanged items are shared
        // between the two (ReusedBytes), and need no additional memory.
        Host.FreeMemoryForSnapshot(chunk.LastIncluded.Index, (long)SnapshotBytes.GetValueOrDefault() - _treeBuilder.ReusedBytes);
        if (_treeBuilder.Count < _selectedOffer.ItemCount)
            return true;
        return TryStartInstall();
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TryReadItems(ref CommandReader reader, int count)
    {
        while (count > 0 && _treeBuilder.TryRead(ref reader))
            count--;
        return count == 0;
    }

    private static ArraySegment<byte> CopyToPooledArray(ReadOnlySpan<byte> items)
    {
        var copy = new ArraySegment<byte>(ArrayPool<byte>.Shared.Rent(items.Length), 0, items.Length);
        items.CopyTo(copy);
        return copy;
    }

    /// <summary>
    /// Restarts the fetch from a single source, preferably the leader, after inconsistent chunks. If there was only one source, that source
    /// is dropped.
    /// </summary>
    private void RestartWithSingleSource(PeerId source)
    {
        if (_selectedOffer is not { } offer)
            return;
        _replica.Observer?.OnChunkMismatch();
        if (offer.Sources.Count == 1)
        {
            offer.Sources.Clear();
        }
        else
        {
            var remainingSource = offer.Sources.Contains(Leader.Peer) ? Leader.Peer : offer.Sources.First(s => s != source);
            offer.Sources.IntersectWith([remainingSource]);
        }

        RestartFetching();
        SelectNextOfferIfNoSource();
    }
}
