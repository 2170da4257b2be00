using System.Buffers;
using System.Runtime.CompilerServices;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

// Fetches a snapshot in chunks from its sources (the members that have offered it), and assembles the chunks in order.
internal sealed partial class SnapshotCatchUp
{
    private const int MaxRanges = 32;

    /// <summary>
    /// Once this many bytes are in flight, each source is limited to its minimum request window. A connection between members starts to
    /// drop log entries at four times this amount.
    /// </summary>
    private const long MaxBytesInFlight = 4 * 1024 * 1024;

    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);

    // A chunk that arrives out of order is buffered in a pooled array.
    private readonly RangeFetcher<ArraySegment<byte>> _ranges;
    private FetchedItems _items;

    // The size of the largest response so far, which is used to estimate the bytes in flight. It is kept when the fetch restarts, so that
    // the restart does not request too much data again.
    private long _largestResponse;

    private void BeginFetching()
    {
        SnapshotBytes = 0;
        _ranges.Begin(0, (ulong)(_chosen?.Count ?? 0));
        _items = _chosen is { IsFromRust: true } && _replica.Core.IsKeyed ? new RustItems(_replica.Core) : new OrderedItems(_replica.Core);
    }

    private void Fetch()
    {
        while (!IsDone && _chosen is { } chosen && _ranges.Count < MaxRanges && _ranges.TryFindGap(out var start, out var end)
            && NextSource(chosen) is { } peer)
        {
            end = start + Math.Min(end - start, (ulong)_ranges.SourceOf(peer).Batch);
            _ranges.AddRequest(peer, start, end, Host.Now);
            Host.Send(peer, SnapshotMessage.FetchFrame(chosen.LastIncluded, (int)start, (int)end)); // bounded by the item count
        }
    }

    /// <summary>Chooses the follower with the fewest requests in flight. The leader is chosen only if all followers are busy.</summary>
    private PeerId? NextSource(SnapshotOffer chosen)
    {
        PeerId? best = null;
        var fewest = int.MaxValue;
        var isAtByteLimit = _ranges.InFlightCount * _largestResponse >= MaxBytesInFlight;
        foreach (var peer in chosen.Sources)
        {
            var source = _ranges.SourceOf(peer);
            if (source.BackoffUntil > Host.Now)
                continue;
            var isThrottled = isAtByteLimit || (peer == Leader.Peer && chosen.Sources.Count > 1);
            var outstanding = _ranges.InFlightTo(peer);
            if (outstanding >= (isThrottled ? source.MinWindow : source.Window))
                continue;
            var isBetter = best is null || best == Leader.Peer || (peer != Leader.Peer && outstanding < fewest);
            if (isBetter)
                (best, fewest) = (peer, outstanding);
        }

        return best;
    }

    /// <summary>
    /// Reassigns timed-out requests to other sources. If all sources are slow, the requests stay pending, because responses to new requests
    /// would only queue behind the late responses.
    /// </summary>
    private void ExpireFetches(TimeSpan now)
    {
        var late = _ranges.TimedOutSources(now);
        foreach (var peer in late)
            _ranges.SourceOf(peer).Fail(now);

        // A Rust member that has discarded its snapshot sends no error, so treat a timeout without any data as a discarded snapshot.
        var hasReceivedNothing = _chosen is { IsFromRust: true } && _items.Count == 0 && _ranges.InFlightCount == _ranges.Count;
        var hasResponsiveSource = late.Length > 0 && _chosen?.Sources.Any(s => _ranges.SourceOf(s).BackoffUntil <= now) == true;
        foreach (var peer in late)
        {
            if (_ranges.SourceOf(peer).IsUnresponsive || hasReceivedNothing)
                RemoveSource(peer);
            else if (hasResponsiveSource)
                _ranges.DropInFlight(peer);
        }
    }

    private bool OnChunk(BondView sender, SnapshotMessage.Chunk chunk)
    {
        var range = _ranges.FindInFlight(sender.Peer, p => p.Start == chunk.Offset);
        if (_chosen?.LastIncluded != chunk.LastIncluded || range is null || chunk.Count == 0 || (ulong)chunk.Count > range.End - range.Start)
            return true; // late or unsolicited
        var requested = (int)(range.End - range.Start);
        range.Arrive(range.Start == _ranges.Next ? default : Copy(chunk.Items.Span), range.Start + (ulong)chunk.Count);
        _ranges.SourceOf(sender.Peer).Succeed(requested, chunk.Count, chunk.Items.Length, Host.Now - range.RequestedAt, Host.Now);
        _largestResponse = Math.Max(_largestResponse, chunk.Items.Length);
        SnapshotBytes += (ulong)chunk.Items.Length;
        _replica.Observer?.OnReceived(chunk.Items.Length);
        while (_ranges.TryTake(out var next))
        {
            var reader = new CommandReader(next == range ? chunk.Items.Span : next.Content, validateOnly: false);
            var isValid = TryRead(ref reader, (int)(next.End - next.Start));
            if (next.Content.Array is { } rented)
                ArrayPool<byte>.Shared.Return(rented);
            if (!reader.IsValid)
            {
                BeginFetching(); // restart, because part of the malformed chunk is already in the tree
                RemoveSource(next.Source);
                return next.Source != sender.Peer;
            }

            if (!isValid)
            {
                RestartWithSingleSource(next.Source);
                return true;
            }

            _ranges.Advance(next.End);
        }

        Host.MakeRoomFor(chunk.LastIncluded.Index, (long)SnapshotBytes.GetValueOrDefault() - _items.ReusedBytes);
        return _items.Count < _chosen.Count || TryInstall();
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TryRead(ref CommandReader reader, int count)
    {
        while (count > 0 && _items.TryRead(ref reader))
            count--;
        return count == 0;
    }

    private static ArraySegment<byte> Copy(ReadOnlySpan<byte> items)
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
        if (_chosen is not { } chosen)
            return;
        _replica.Observer?.OnMismatch();
        if (chosen.Sources.Count == 1)
        {
            chosen.Sources.Clear();
        }
        else
        {
            var trusted = chosen.Sources.Contains(Leader.Peer) ? Leader.Peer : chosen.Sources.First(s => s != source);
            chosen.Sources.IntersectWith([trusted]);
        }

        BeginFetching();
        ChooseAgainIfNoSource();
    }
}
