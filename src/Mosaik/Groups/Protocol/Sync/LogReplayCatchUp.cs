using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Makes one member's log that of its leader: finds the last entry both have, removes what differs, fetches what is
/// missing, and appends what arrived meanwhile.
/// </summary>
/// <remarks>
/// <para><b>Anchor</b>: one entry at a time is compared with the leader's, from the committed index back by halves.
/// <b>Walk</b>: from there, entries are fetched in chunks and compared with the own ones as far as there are any; at
/// the first difference the own tail goes (the machine is rewound if some of it was committed) and the chunks are
/// appended. Where the foundings of the two logs are not known to be the same, the walk starts at index 1 and compares
/// bytes.</para>
/// <para>Own entries are compared with the leader's only. Behind them, chunks may come from any member that has
/// committed them. Every request starts one entry early, which ties it to the entry before; and when the walk has
/// reached the target, the term there must be the leader's. If anything does not fit, it starts again from the leader
/// alone.</para>
/// <para>Bounded: one request in flight per member, two to the leader, <see cref="MaxRanges"/> chunks
/// altogether.</para>
/// </remarks>
internal sealed partial class LogReplayCatchUp : ISyncCatchUp
{
    private const int MaxRanges = 16;
    private const int LeaderRequests = 2;
    private static readonly TimeSpan AskInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LongestRest = TimeSpan.FromSeconds(60);

    private readonly ISyncHost _host;
    private readonly BondView _leader;
    private readonly CatchUpBuffer _buffer;

    // The positions are indices.
    private readonly PartFetch<EntryBlock> _parts;

    // What members besides the leader have: entries after the start, up to the end.
    private readonly SortedDictionary<PeerId, LogRange> _offers = [];

    // Whose entries do not follow the leader's: not asked again.
    private readonly HashSet<PeerId> _distrusted = [];
    private UniqueId? _lineage;

    // The entry that is compared with the leader's, to find one that both have; 0 when one is found.
    private ulong _probe;
    private ulong _compareEnd;
    private ulong _comparedAt;
    private bool _byBytes;
    private bool _leaderOnly;
    private bool _isDone;
    private TimeSpan _nextAsk;
    private TimeSpan _leaderRestUntil;

    public LogReplayCatchUp(ISyncHost host, BondView leader, in AppendEntries first)
    {
        _host = host;
        _leader = leader;
        _buffer = new CatchUpBuffer(host.Settings.MaxBufferedBytes);
        _parts = new PartFetch<EntryBlock>(new PartLimits(host.Settings.ReplayFetchTimeout, LongestRest, 1, host.Settings.ReplayBatchSize));
        _nextAsk = host.Now;
        _leaderOnly = host.IsMixed;
        host.PlainPace.Begin();
        Buffer(first);
        Restart();
    }

    /// <inheritdoc/>
    public TimeSpan NextDeadline => _parts.NextDeadline(_host.Now) is var due && due < _nextAsk ? due : _nextAsk;

    /// <summary>Bytes of the leader's entries that wait for those before them.</summary>
    public long BufferedBytes => _buffer.Messages.Sum(static m => (long)m.Entries.Size);

    private ulong Target => _buffer.Target.Index.Value;

    /// <inheritdoc/>
    public void Buffer(in AppendEntries message)
    {
        _lineage = message.Tail.Lineage;
        _buffer.Add(message);
        _parts.End = Target + 1;
    }

    /// <inheritdoc/>
    public void BondUp(BondView bond) => _host.Send(bond.Peer, ReplayMessage.AvailabilityRequestFrame());

    /// <inheritdoc/>
    public void BondDown(BondView bond)
    {
        _parts.Forget(bond.Peer);
        _offers.Remove(bond.Peer);
        _distrusted.Remove(bond.Peer);
        Request();
    }

    /// <inheritdoc/>
    public void Advance(TimeSpan now)
    {
        if (_isDone)
            return;
        ExpireRequests(now);
        if (now >= _nextAsk)
        {
            _nextAsk = now + AskInterval;
            if (_parts.OpenCount == 0)
                _host.Broadcast(ReplayMessage.AvailabilityRequestFrame());
        }

        Request();
    }

    /// <inheritdoc/>
    public SyncReception Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        switch (ReplayMessage.Read(message, sender.IsExtended))
        {
            case ReplayMessage.AvailabilityResponse available:
                if (sender.Peer != _leader.Peer)
                    _offers[sender.Peer] = available.Range;
                break;
            case ReplayMessage.FetchResponse fetched:
                if (!OnFetched(sender, fetched))
                    return SyncReception.Malformed;
                break;
            default:
                return SyncReception.Malformed;
        }

        if (!_isDone)
            Request();
        return SyncReception.Handled;
    }

    /// <summary>From the anchor again, with what the log is now.</summary>
    private void Restart()
    {
        var last = _host.Log.Last.Index;
        _byBytes = IsInDoubt;
        _compareEnd = last.Value;
        var lowest = Math.Min(Math.Min(_host.Committed.Index.Value, Target), last.Value);
        _comparedAt = 0;
        _probe = _byBytes || lowest <= 1 ? 0 : lowest;
        _parts.Begin(1, Target + 1);
    }

    // Equal positions prove nothing in term 1, and nothing at all where there are plain members.
    private bool IsInDoubt => !_host.Settings.IsMajority && !_host.Log.Last.Index.IsZero
        && (_host.IsMixed || _host.Log.TermAt(LogIndex.One) == Term.One) && !_host.AgreesOnBootstrap(_leader, _lineage);

    private bool IsOwn(ulong index, LogEntry entry)
    {
        if (!_host.Log.TryGet(new LogIndex(index), out var own) || own.Term != entry.Term)
            return false;
        var compares = _host.Settings.VerifyEntryBytes || (_byBytes && entry.Term == Term.One);
        return !compares || own.Bytes.Span.SequenceEqual(entry.Bytes.Span);
    }

    /// <summary>Works off the chunks that follow what is done; false when the leader sent what may not stand there.</summary>
    private bool Consume()
    {
        while (!_isDone && _parts.TryTake(out var part))
        {
            if (!Take(part, out var isGood))
                return isGood;
        }

        return _isDone || TryFinish();
    }

    /// <summary>Compares or appends the entries of one chunk; false = stop, good or not.</summary>
    private bool Take(RequestedPart<EntryBlock> part, out bool isGood)
    {
        isGood = true;
        var index = part.End - (ulong)part.Content.Count;
        foreach (var entry in part.Content)
        {
            if (index < part.Start)
            {
                if (!IsOwn(index++, entry))
                    return Refuse(part.Source);
                continue;
            }

            if (index > _compareEnd || !IsOwn(index, entry))
            {
                if (index <= _host.Log.Last.Index.Value && !Cut(index))
                    return false;

                // What is left was compared byte by byte: with what follows now it is the leader's founding, and no other.
                if (_byBytes && index > 1)
                    _host.AdoptBootstrap(_leader, _lineage);
                if (!_host.TryAppend(entry))
                {
                    isGood = part.Source != _leader.Peer;
                    return Refuse(part.Source);
                }
            }

            _parts.Advance(++index);
        }

        return true;
    }

    private bool Cut(ulong from)
    {
        _compareEnd = from - 1;
        if (_host.TryTruncate(new LogIndex(from), _leader.Peer))
            return true;
        _isDone = true;
        return false;
    }

    // The chunk does not follow the entry before it. From the leader: then that entry is wrong. From others: then they are.
    private bool Refuse(PeerId source)
    {
        if (source == _leader.Peer)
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

    // Own entries behind the target are the leader's as far as it has sent them meanwhile.
    private ulong LastOfLeader()
    {
        var last = Target;
        foreach (var message in _buffer.Messages)
        {
            foreach (var entry in message.Entries)
            {
                if (!IsOwn(last + 1, entry))
                    return last;
                last++;
            }
        }

        return last;
    }

    private bool TryFinish()
    {
        if (_probe > 0 || _parts.Next <= Target)
            return true;
        if (_host.Log.TermAt(_buffer.Target.Index) != _buffer.Target.Term)
        {
            _leaderOnly = true;
            _leaderRestUntil = _host.Now + AskInterval;
            Restart();
            return true;
        }

        var common = _byBytes ? LastOfLeader() : 0;
        if (_byBytes && _host.Log.Last.Index.Value > common && !Cut(common + 1))
            return true;
        if (IsInDoubt)
            _host.AdoptBootstrap(_leader, _lineage);
        _isDone = true;
        return _host.TryComplete(_leader, _buffer.Target.Index, _buffer.Messages, _buffer.LeaderCommit);
    }
}
