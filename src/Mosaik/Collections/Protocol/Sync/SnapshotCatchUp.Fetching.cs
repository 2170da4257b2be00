using System.Buffers;
using System.Runtime.CompilerServices;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

// The download phase of a lagging member's catch-up. The member has selected an offer: a snapshot that one or more other members (its
// sources) can serve. This part requests ranges of items from the sources in parallel, adds the responses (chunks) to a tree in item order,
// and then starts the installation. TryHandleChunk returns false only for invalid data; an ignored chunk returns true.
internal sealed partial class SnapshotCatchUp
{
    private const int MaxRanges = 32;

    /// <summary>
    /// Once this many bytes are in flight, each source is limited to its minimum window (number of concurrent requests). A connection
    /// between members starts to drop log entries at four times this amount.
    /// </summary>
    private const long MaxBytesInFlight = 4 * 1024 * 1024;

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

        // A Rust member that has discarded its snapshot sends no error, so treat a timeout without any data as a discarded snapshot.
        var hasReceivedNothing = _selectedOffer is { IsFromRust: true } && _treeBuilder.Count == 0 && _ranges.InFlightCount == _ranges.Count;
        var hasResponsiveSource = timedOutSources.Length > 0 && _selectedOffer is not null
            && _selectedOffer.Sources.Any(s => _ranges.GetOrAddSource(s).BackoffUntil <= now);
        foreach (var peer in timedOutSources)
        {
            if (_ranges.GetOrAddSource(peer).IsUnresponsive || hasReceivedNothing)
                RemoveSource(peer);
            else if (hasResponsiveSource)
                _ranges.DropInFlight(peer);
        }
    }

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

        // If the heap cannot hold both the old items and the growing snapshot, the host discards the old items.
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
