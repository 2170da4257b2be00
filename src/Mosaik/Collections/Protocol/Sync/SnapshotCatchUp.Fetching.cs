using System.Buffers;
using System.Runtime.CompilerServices;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

// Whom to ask for what, and putting the answers together.
internal sealed partial class SnapshotCatchUp
{
    private const int MaxRanges = 32;

    /// <summary>What may be under way, besides the first requests to each source. Four times as much, and a bond leaves out entries.</summary>
    private const long BytesAhead = 4 * 1024 * 1024;

    private static readonly TimeSpan LongestRest = TimeSpan.FromSeconds(30);

    // The positions are those of items. Their arrays are borrowed: one after the other many have to wait, but few at a time.
    private readonly PartFetch<(ulong Rank, StoredItem Item)[]> _parts;
    private FetchedItems _items = new OrderedItems(isKeyed: false);

    // Of all snapshots: who begins anew with large items must not ask for too many of them again.
    private long _largestAnswer;

    private void BeginFetching()
    {
        SnapshotBytes = 0;
        _parts.Begin(0, (ulong)(_chosen?.Count ?? 0));
        _items = _chosen is { IsOfRust: true } && _replica.Core.IsKeyed ? new RustItems() : new OrderedItems(_replica.Core.IsKeyed);
    }

    private void Fetch()
    {
        while (!_isDone && _chosen is { } chosen && _parts.Count < MaxRanges && _parts.TryFindGap(out var start, out var end)
            && NextSource(chosen) is { } peer)
        {
            end = start + Math.Min(end - start, (ulong)_parts.SourceOf(peer).Batch);
            _parts.Ask(peer, start, end, _host.Now);
            _host.Send(peer, SnapshotMessage.FetchFrame(chosen.Anchor, (int)start, (int)end)); // within the count
        }
    }

    /// <summary>Who has the least to do; the leader, which has most to do, only if all others are busy.</summary>
    private PeerId? NextSource(SnapshotOffer chosen)
    {
        PeerId? best = null;
        var least = int.MaxValue;
        var isMuch = _parts.OpenCount * _largestAnswer >= BytesAhead;
        foreach (var peer in chosen.Sources)
        {
            var source = _parts.SourceOf(peer);
            if (source.RestsUntil > _host.Now)
                continue;
            var isSpared = isMuch || (peer == _leader.Peer && chosen.Sources.Count > 1);
            var outstanding = _parts.OpenOf(peer);
            if (outstanding >= (isSpared ? source.FewestAhead : source.Ahead))
                continue;
            var isBetter = best is null || best == _leader.Peer || (peer != _leader.Peer && outstanding < least);
            if (isBetter)
                (best, least) = (peer, outstanding);
        }

        return best;
    }

    /// <summary>
    /// What a source did not answer in time goes to others. Where nobody is quicker, the way is slow: answers under way are waited
    /// for, as new ones would come behind them.
    /// </summary>
    private void ExpireFetches(TimeSpan now)
    {
        var late = _parts.LateSources(now);
        foreach (var peer in late)
            _parts.SourceOf(peer).Fail(now);

        // A Rust member that has dropped its snapshot does not say so.
        var hasNothing = _chosen is { IsOfRust: true } && _items.Count == 0 && _parts.OpenCount == _parts.Count;
        var othersAnswer = late.Length > 0 && _chosen?.Sources.Any(s => _parts.SourceOf(s).RestsUntil <= now) == true;
        foreach (var peer in late)
        {
            if (_parts.SourceOf(peer).IsGone || hasNothing)
                Forget(peer);
            else if (othersAnswer)
                _parts.DropOpen(peer);
        }
    }

    private bool OnChunk(BondView sender, SnapshotMessage.Chunk chunk)
    {
        var part = _parts.FindOpen(sender.Peer, p => p.Start == chunk.Offset);
        if (_chosen?.Anchor != chunk.Anchor || part is null || chunk.Count == 0 || (ulong)chunk.Count > part.End - part.Start)
            return true; // late, or not asked for
        var asked = (int)(part.End - part.Start);
        var items = ArrayPool<(ulong Rank, StoredItem Item)>.Shared.Rent(chunk.Count);
        if (!TryDecode(chunk, items))
        {
            Return(items);
            return false;
        }

        part.Arrive(items, part.Start + (ulong)chunk.Count);
        _parts.SourceOf(sender.Peer).Succeed(asked, chunk.Count, chunk.Items.Length, _host.Now - part.AskedAt, _host.Now);
        _largestAnswer = Math.Max(_largestAnswer, chunk.Items.Length);
        SnapshotBytes += (ulong)chunk.Items.Length;
        _replica.Watch?.Received(chunk.Items.Length);
        while (_parts.TryTake(out var next))
        {
            var isGood = _items.TryAdd(next.Content.AsSpan(0, (int)(next.End - next.Start)));
            Return(next.Content!); // it has arrived
            if (!isGood)
            {
                Distrust(next.Source);
                return true;
            }

            _parts.Advance(next.End);
        }

        return _items.Count < _chosen.Count || TryInstall();
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TryDecode(SnapshotMessage.Chunk chunk, (ulong Rank, StoredItem Item)[] items)
    {
        var reader = new CommandReader(chunk.Items.Span, isCheck: false);
        for (var i = 0; i < chunk.Count; i++)
        {
            if (_replica.Core.ReadItem(ref reader, out var rank) is not { } item)
                return false;
            items[i] = (rank, item);
        }

        return true;
    }

    private static void Return((ulong Rank, StoredItem Item)[] items) =>
        ArrayPool<(ulong Rank, StoredItem Item)>.Shared.Return(items, clearArray: true); // else it keeps them alive

    /// <summary>
    /// Sources contradict each other: everything again, from one of them, the leader if it has the snapshot. One that
    /// contradicts itself is not asked again.
    /// </summary>
    private void Distrust(PeerId source)
    {
        if (_chosen is not { } chosen)
            return;
        _replica.Watch?.Contradicted();
        if (chosen.Sources.Count == 1)
        {
            chosen.Sources.Clear();
        }
        else
        {
            var trusted = chosen.Sources.Contains(_leader.Peer) ? _leader.Peer : chosen.Sources.First(s => s != source);
            chosen.Sources.IntersectWith([trusted]);
        }

        BeginFetching();
        ReplaceIfDead();
    }
}
