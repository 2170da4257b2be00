using System.Runtime.InteropServices;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Paths;

/// <summary>The connection ids that this side has issued to the peer (RFC 9000 §5.1.1).</summary>
/// <remarks>
/// <para>The id used in the handshake has sequence number 0. After the handshake, ids are issued up to the smaller of the peer's
/// active_connection_id_limit and <see cref="MaxActiveIds"/>, and each retired id is replaced. We never ask the peer to retire ids. The
/// endpoint generates the ids and their reset tokens.</para> <para>Call <see cref="SetPeerLimit"/> when the handshake completes. While
/// <see cref="MissingCount"/> is positive, register a new id with the endpoint and pass it to <see cref="Add"/>. <see cref="WriteFrames"/>
/// and <see cref="OnLost"/> deliver the ids to the peer. When <see cref="OnRetired"/> returns an id, remove that id from the endpoint's
/// routing table.</para>
/// </remarks>
internal sealed class LocalConnectionIds
{
    public const int MaxActiveIds = 5;

    private readonly Entry[] _entries = new Entry[MaxActiveIds];
    private readonly uint _pathId;
    private int _targetCount = 1;
    private int _pendingCount;
    private ulong _nextSequence;

    /// <summary>Starts with the handshake's id.</summary>
    public LocalConnectionIds(in ConnectionId initialId)
    {
        _entries[0] = new Entry { Id = initialId };
        Count = 1;
        _nextSequence = 1;
    }

    /// <summary>Starts empty, for an additional path.</summary>
    public LocalConnectionIds(uint pathId) => (_pathId, _targetCount) = (pathId, 0);

    /// <summary>The number of active ids, including ids that have not been sent yet.</summary>
    public int Count { get; private set; }

    /// <summary>The number of ids that need to be issued.</summary>
    public int MissingCount => Math.Max(0, _targetCount - Count);

    public bool HasPendingFrames => _pendingCount > 0;

    public ConnectionId this[int index] => index < Count ? _entries[index].Id : throw new ArgumentOutOfRangeException(nameof(index));

    public void SetPeerLimit(ulong activeConnectionIdLimit) => _targetCount = (int)Math.Min(activeConnectionIdLimit, MaxActiveIds);

    /// <summary>Adds an id and returns its sequence number. The endpoint must already route the id to this connection.</summary>
    public ulong Add(in ConnectionId id, in StatelessResetToken token)
    {
        if (Count == MaxActiveIds)
            throw new InvalidOperationException("The peer already holds the maximum number of connection ids.");
        _entries[Count++] = new Entry { Sequence = _nextSequence, Id = id, Token = token, MustSend = true };
        _pendingCount++;
        return _nextSequence++;
    }

    public bool Contains(in ConnectionId id)
    {
        for (var i = 0; i < Count; i++)
        {
            if (_entries[i].Id == id)
                return true;
        }
        return false;
    }

    /// <summary>Writes as many NEW_CONNECTION_ID frames as fit.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList sentFrames)
    {
        if (_pendingCount == 0)
            return;
        for (var i = 0; i < Count; i++)
        {
            ref var entry = ref _entries[i];
            if (!entry.MustSend)
                continue;
            if (!writer.TryWriteNewConnectionId(entry.Sequence, retirePriorTo: 0, entry.Id, entry.Token.Bytes, _pathId))
                return;
            sentFrames.Add(new SentFrame(SentFrameKind.NewConnectionId, entry.Sequence, _pathId));
            entry.MustSend = false;
            _pendingCount--;
        }
    }

    /// <summary>Handles a RETIRE_CONNECTION_ID frame.</summary>
    /// <param name="sequence">The frame's sequence number.</param>
    /// <param name="packetDestination">The enclosing packet's destination id, which the frame must not retire (RFC 9000 §19.16).</param>
    /// <param name="retiredId">The id to stop routing, or null if it was already retired.</param>
    /// <returns>PROTOCOL_VIOLATION, or null.</returns>
    public QuicError? OnRetired(ulong sequence, in ConnectionId packetDestination, out ConnectionId? retiredId)
    {
        retiredId = null;
        if (sequence >= _nextSequence)
            return QuicError.ProtocolViolation;
        var index = IndexOf(sequence);
        if (index < 0)
            return null;
        var entry = _entries[index];
        if (entry.Id == packetDestination)
            return QuicError.ProtocolViolation;
        if (entry.MustSend)
            _pendingCount--;
        retiredId = entry.Id;
        _entries.AsSpan((index + 1)..Count).CopyTo(_entries.AsSpan(index));
        Count--;
        return null;
    }

    /// <summary>
    /// Schedules a lost NEW_CONNECTION_ID frame for retransmission if its id is still active. The handshake's id (sequence 0 of path 0) is
    /// never sent in such a frame.
    /// </summary>
    public void OnLost(ulong sequence)
    {
        var index = IndexOf(sequence);
        if (index < 0 || (sequence == 0 && _pathId == 0) || _entries[index].MustSend)
            return;
        _entries[index].MustSend = true;
        _pendingCount++;
    }

    private int IndexOf(ulong sequence)
    {
        for (var i = 0; i < Count; i++)
        {
            if (_entries[i].Sequence == sequence)
                return i;
        }
        return -1;
    }

    [StructLayout(LayoutKind.Auto)]
    private struct Entry
    {
        public ulong Sequence;
        public ConnectionId Id;
        public StatelessResetToken Token;
        public bool MustSend;
    }
}
