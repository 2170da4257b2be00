using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Catches up by log replay: finds the common prefix, truncates the conflicting suffix, and fetches the missing entries.</summary>
/// <remarks>
/// <para>To find the common prefix, the follower fetches single entries from the leader. It starts at its commit index, and halves the
/// index until an entry matches. It then fetches the following ranges, and truncates its log at the first entry that differs. If the two
/// logs may come from different bootstraps, it starts at index 1 and also compares the payloads.</para> <para>Existing entries are compared
/// only with the leader's log, but missing entries may come from any member that has committed them. Two checks guard against a wrong
/// source: each request overlaps the previous range by one entry, and the last fetched entry (the target) must have the term that the
/// leader announced. After a mismatch with the leader, the catch-up restarts with the leader as its only source.</para> <para>At most one
/// request per follower and two requests to the leader are in flight, and at most <see cref="MaxRanges"/> ranges are pending.</para>
/// </remarks>
internal sealed partial class LogReplayCatchUp : CatchUp
{
    private const int MaxRanges = 16;
    private const int LeaderRequests = 2;
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(60);

    private readonly RangeFetcher<EntryBlock> _ranges;

    // The entries that followers can serve. The start of each range is exclusive.
    private readonly SortedDictionary<PeerId, LogRange> _offers = [];

    // Members that have sent entries that conflict with the leader's log. No more entries are requested from them.
    private readonly HashSet<PeerId> _distrusted = [];

    // The index that is being probed, or 0 once the common prefix is known.
    private ulong _probe;
    private ulong _compareEnd;
    private ulong _comparedAt;
    private bool _comparesBytes;
    private bool _leaderOnly;
    private TimeSpan _nextAvailabilityRequest;
    private TimeSpan _leaderBackoffUntil;

    public LogReplayCatchUp(ICatchUpHost host, BondView leader, in AppendEntries first)
        : base(host, leader, first, host.Settings.MaxBufferedBytes)
    {
        _ranges = new RangeFetcher<EntryBlock>(new FetchLimits(host.Settings.ReplayFetchTimeout, MaxBackoff, 1, host.Settings.ReplayBatchSize));
        _nextAvailabilityRequest = host.Now;
        _leaderOnly = host.IsMixed;
        host.LegacyBatchLimit.Begin();
        Restart();
    }

    public override TimeSpan NextDeadline => _ranges.NextDeadline(Host.Now) is var due && due < _nextAvailabilityRequest ? due : _nextAvailabilityRequest;

    private ulong Target => Buffered.Target.Index.Value;

    public override void Buffer(in AppendEntries message)
    {
        base.Buffer(message);
        _ranges.End = Target + 1;
    }

    public override void BondUp(BondView bond) => Host.Send(bond.Peer, ReplayMessage.AvailabilityRequestFrame());

    public override void BondDown(BondView bond)
    {
        _ranges.RemoveSource(bond.Peer);
        _offers.Remove(bond.Peer);
        _distrusted.Remove(bond.Peer);
        Request();
    }

    public override void Advance(TimeSpan now)
    {
        if (IsDone)
            return;
        ExpireRequests(now);
        if (now >= _nextAvailabilityRequest)
        {
            _nextAvailabilityRequest = now + RetryInterval;
            if (_ranges.InFlightCount == 0)
                Host.Broadcast(ReplayMessage.AvailabilityRequestFrame());
        }

        Request();
    }

    public override bool Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        switch (ReplayMessage.Read(message, sender.IsExtended))
        {
            case ReplayMessage.AvailabilityResponse available:
                if (sender.Peer != Leader.Peer)
                    _offers[sender.Peer] = available.Range;
                break;
            case ReplayMessage.FetchResponse fetched:
                if (!OnFetched(sender, fetched))
                    return false;
                break;
            default:
                return false;
        }

        Request();
        return true;
    }

    /// <summary>Searches for the common prefix again, with the current log.</summary>
    private void Restart()
    {
        var last = Host.Log.Last.Index;
        _comparesBytes = NeedsByteComparison;
        _compareEnd = last.Value;
        var lowest = Math.Min(Math.Min(Host.Committed.Index.Value, Target), last.Value);
        _comparedAt = 0;
        _probe = _comparesBytes || lowest <= 1 ? 0 : lowest;
        _ranges.Begin(1, Target + 1);
    }

    // Equal index and term do not imply equal entries in term 1, which every bootstrap uses, or in a group with Rust members.
    private bool NeedsByteComparison => !Host.Settings.IsMajority && !Host.Log.Last.Index.IsZero
        && (Host.IsMixed || Host.Log.TermAt(LogIndex.One) == Term.One) && !Host.AgreesOnBootstrap(Leader, LeaderLineage);

    private bool MatchesLocal(ulong index, LogEntry entry)
    {
        if (!Host.Log.TryGet(new LogIndex(index), out var own) || own.Term != entry.Term)
            return false;
        var compares = Host.Settings.VerifyEntryBytes || (_comparesBytes && entry.Term == Term.One);
        return !compares || own.Bytes.Span.SequenceEqual(entry.Bytes.Span);
    }

    /// <summary>Processes the ranges that are next in order. Returns false if the leader has sent an invalid entry.</summary>
    private bool Consume()
    {
        while (!IsDone && _ranges.TryTake(out var range))
        {
            if (!ApplyRange(range, out var isValid))
                return isValid;
        }

        return IsDone || TryFinish();
    }

    /// <summary>Compares or appends the entries of one range. Returns false if processing must stop.</summary>
    private bool ApplyRange(RequestedRange<EntryBlock> range, out bool isValid)
    {
        isValid = true;
        var index = range.End - (ulong)range.Content.Count;
        foreach (var entry in range.Content)
        {
            if (index < range.Start)
            {
                if (!MatchesLocal(index++, entry))
                    return HandleMismatch(range.Source);
                continue;
            }

            if (index > _compareEnd || !MatchesLocal(index, entry))
            {
                if (index <= Host.Log.Last.Index.Value && !TruncateFrom(index))
                    return false;

                // The remaining prefix was compared byte by byte, so it belongs to the leader's bootstrap.
                if (_comparesBytes && index > 1)
                    Host.AdoptBootstrap(Leader, LeaderLineage);
                if (!Host.TryAppend(entry))
                {
                    isValid = range.Source != Leader.Peer;
                    return HandleMismatch(range.Source);
                }
            }

            _ranges.Advance(++index);
        }

        return true;
    }

    private bool TruncateFrom(ulong from)
    {
        _compareEnd = from - 1;
        return TryTruncate(from);
    }

    // Handles a mismatch. If the leader sent the entry, the local log is wrong and the catch-up restarts. Otherwise the sender's log is
    // wrong.
    private bool HandleMismatch(PeerId source)
    {
        if (source == Leader.Peer)
        {
            _leaderOnly = true;
            Restart();
        }
        else
        {
            _distrusted.Add(source);
        }

        return false;
    }

    // Returns the index up to which the local entries after the target match the leader's buffered entries.
    private ulong LastMatchingIndex()
    {
        var last = Target;
        foreach (var message in Buffered.Messages)
        {
            foreach (var entry in message.Entries)
            {
                if (!MatchesLocal(last + 1, entry))
                    return last;
                last++;
            }
        }

        return last;
    }

    private bool TryFinish()
    {
        if (_probe > 0 || _ranges.Next <= Target)
            return true;
        if (Host.Log.TermAt(Buffered.Target.Index) != Buffered.Target.Term)
        {
            _leaderOnly = true;
            _leaderBackoffUntil = Host.Now + RetryInterval;
            Restart();
            return true;
        }

        var common = _comparesBytes ? LastMatchingIndex() : 0;
        if (_comparesBytes && Host.Log.Last.Index.Value > common && !TruncateFrom(common + 1))
            return true;
        if (NeedsByteComparison)
            Host.AdoptBootstrap(Leader, LeaderLineage);
        return TryComplete(Buffered.Target.Index, Buffered.Messages);
    }
}
