using System.Net;
using System.Runtime.InteropServices;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Paths;

/// <summary>
/// The connection ids the peer gave to us, and those of them we have to retire (RFC 9000 §5.1.1–5.1.2).
/// </summary>
/// <remarks>
/// <para>
/// Algorithm: ids come into use in the order of their sequence numbers; a number below the newest one used is retired when
/// it turns up. A NEW_CONNECTION_ID first stores its own id, then retires what its retire_prior_to covers; only then the
/// limits are checked: more than <see cref="MaxActive"/> ids in store, or more than <see cref="MaxRetirements"/>
/// retirements that the peer has not acknowledged, end the connection with CONNECTION_ID_LIMIT_ERROR (CVE-2024-22189).
/// </para>
/// <para>
/// Each address has an id of its own, so that observers cannot link the paths (RFC 9000 §9.5): what is sent to another
/// address than the one in use takes the id of <see cref="TryUse"/>, and <see cref="TryMove"/> makes it the current one.
/// </para>
/// <para>
/// Method order: <see cref="SetInitial"/> and <see cref="SetInitialResetToken"/> during the handshake;
/// <see cref="OnNewConnectionId"/> per frame, after which <see cref="Current"/> may be another id;
/// <see cref="TrySwitch"/> for another id on the same path; <see cref="LeaveAllBut"/> when paths are given up;
/// <see cref="WriteFrames"/>, <see cref="OnAcknowledged"/>, <see cref="OnLost"/> for RETIRE_CONNECTION_ID frames.
/// </para>
/// </remarks>
internal sealed class RemoteConnectionIds
{
    /// <summary>Our active_connection_id_limit.</summary>
    public const int MaxActive = 5;

    /// <summary>Retirements queued or unacknowledged.</summary>
    public const int MaxRetirements = 2 * MaxActive;

    /// <summary>Those of our own choice stop here, so that the peer can still ask for all ids at once.</summary>
    private const int MaxOwnRetirements = MaxRetirements - MaxActive;

    // All but the current one, ascending by sequence number. One place more for the id whose arrival exceeds the limit.
    private readonly Entry[] _spares = new Entry[MaxActive];
    private readonly Retirement[] _retirements = new Retirement[MaxRetirements + MaxActive + 1];
    private readonly uint _path;
    private Entry _current;
    private int _spareCount;
    private ulong _newestUsed;
    private int _retirementCount;
    private int _pending;
    private ulong _retirePriorTo;

    /// <summary>
    /// Begins with the id of the first packet: a client's random one, or the client's source id at the server.
    /// </summary>
    public RemoteConnectionIds(in ConnectionId initial) => SetInitial(initial);

    /// <summary>Begins without any, for a path other than the first: whichever arrives first is the current one.</summary>
    public RemoteConnectionIds(uint path) => _path = path;

    /// <summary>The id to send to.</summary>
    public ConnectionId Current => _current.Id;

    /// <summary>The sequence number of <see cref="Current"/>.</summary>
    public ulong CurrentSequence => _current.Sequence;

    /// <summary>The reset token that belongs to <see cref="Current"/>, or null if the peer gave none.</summary>
    public StatelessResetToken? CurrentResetToken => _current.Token;

    /// <summary>Ids in store, the current one included.</summary>
    public int Count => _spareCount + 1;

    /// <summary>RETIRE_CONNECTION_ID frames that are queued or not acknowledged.</summary>
    public int RetirementCount => _retirementCount;

    /// <summary>Whether RETIRE_CONNECTION_ID frames wait to be written.</summary>
    public bool HasPendingFrames => _pending > 0;

    /// <summary>
    /// Replaces the id of the handshake: after Retry, and by the server's source id of its first packet.
    /// </summary>
    public void SetInitial(in ConnectionId id)
    {
        if (_spareCount > 0 || _current.Sequence != 0)
            throw new InvalidOperationException("The handshake has already completed.");
        _current = _current with { Id = id };
    }

    /// <summary>The server's stateless_reset_token parameter: belongs to sequence number 0.</summary>
    public void SetInitialResetToken(ReadOnlySpan<byte> token)
    {
        if (_current.Sequence == 0)
            _current = _current with { Token = new StatelessResetToken(token) };
    }

    /// <summary>A NEW_CONNECTION_ID frame arrived.</summary>
    /// <returns>The error that ends the connection, or null.</returns>
    public QuicError? OnNewConnectionId(ulong sequence, ulong retirePriorTo, in ConnectionId id, ReadOnlySpan<byte> resetToken)
    {
        if (Current.IsEmpty && _path == 0)
            return QuicError.ProtocolViolation;
        if (retirePriorTo > sequence || id.IsEmpty || resetToken.Length != StatelessResetToken.Length)
            return QuicError.FrameEncodingError;
        var added = new Entry(sequence, id, new StatelessResetToken(resetToken), null);
        if (Current.IsEmpty)
            (_current, _newestUsed) = (added, sequence);
        var isKnown = sequence == CurrentSequence;
        if (Contradict(_current, added))
            return QuicError.ProtocolViolation;
        foreach (ref readonly var known in _spares.AsSpan(0, _spareCount))
        {
            isKnown |= known.Sequence == sequence;
            if (Contradict(known, added))
                return QuicError.ProtocolViolation;
        }

        var isSpent = !isKnown && (sequence < _retirePriorTo || sequence <= _newestUsed);
        if (!isKnown && !isSpent)
            Insert(added);
        if (retirePriorTo > _retirePriorTo)
            _retirePriorTo = retirePriorTo;
        RetireOlder();
        if (isSpent)
            Retire(sequence);
        if (Count > MaxActive || _retirementCount > MaxRetirements)
            return QuicError.ConnectionIdLimitError;
        return null;
    }

    /// <summary>Retires the current id and uses the next one, if there is one.</summary>
    public bool TrySwitch()
    {
        var next = IndexFor(null);
        if (next < 0 || _retirementCount >= MaxOwnRetirements)
            return false;
        Retire(_current.Sequence);
        _current = Take(next);
        return true;
    }

    /// <summary>
    /// The id for what is sent to an address other than the one in use: always the same for one address, and another for each.
    /// False when the peer has given too few; it is asked for one more.
    /// </summary>
    public bool TryUse(IPEndPoint address, out ConnectionId id)
    {
        var index = IndexFor(address);
        if (index < 0)
        {
            // One retirement at a time: a peer that is out of reach would never replace them.
            if (_spareCount > 0 && _retirementCount == 0)
                Retire(Take(0).Sequence);
            id = default;
            return false;
        }
        ref var entry = ref _spares[index];
        entry = entry with { UsedFor = address };
        _newestUsed = Math.Max(_newestUsed, entry.Sequence);
        id = entry.Id;
        return true;
    }

    /// <summary>The id that is kept for an address, or else the current one.</summary>
    public ConnectionId UsedFor(IPEndPoint address)
    {
        var index = IndexFor(address);
        return index >= 0 && _spares[index].UsedFor is not null ? _spares[index].Id : Current;
    }

    /// <summary>
    /// Another address is in use from now on, with its own id; the one before keeps its id for a return. False when there is
    /// no id for the new one, and nothing has changed.
    /// </summary>
    public bool TryMove(IPEndPoint from, IPEndPoint to)
    {
        var index = IndexFor(to);
        if (index < 0)
            return false;
        var left = _current with { UsedFor = from };
        _current = Take(index);
        Insert(left);
        RetireOlder();
        return true;
    }

    /// <summary>Retires the ids of all addresses that were left or tried, with one exception.</summary>
    public void LeaveAllBut(IPEndPoint? kept)
    {
        for (var i = _spareCount - 1; i >= 0 && _retirementCount < MaxOwnRetirements; i--)
        {
            if (_spares[i].UsedFor is { } address && !address.Equals(kept))
                Retire(Take(i).Sequence);
        }
    }

    /// <summary>
    /// Whether a datagram ends in the reset token of the id in use (RFC 9000 §10.3.1 forbids matching others). Takes
    /// the same time for every content.
    /// </summary>
    public bool IsStatelessReset(ReadOnlySpan<byte> datagram) =>
        CurrentResetToken is { } token
        && datagram.Length >= StatelessResetToken.Length
        && token.FixedTimeEquals(datagram[^StatelessResetToken.Length..]);

    /// <summary>Writes as many RETIRE_CONNECTION_ID frames as fit.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList sent)
    {
        for (var i = 0; i < _retirementCount && _pending > 0; i++)
        {
            ref var retirement = ref _retirements[i];
            if (!retirement.MustSend)
                continue;
            if (!writer.TryWriteRetireConnectionId(retirement.Sequence, _path))
                return;
            sent.Add(new SentFrame(SentFrameKind.RetireConnectionId, retirement.Sequence, _path));
            retirement = retirement with { MustSend = false };
            _pending--;
        }
    }

    /// <summary>The peer has a RETIRE_CONNECTION_ID frame.</summary>
    public void OnAcknowledged(ulong sequence)
    {
        var index = IndexOfRetirement(sequence);
        if (index < 0)
            return;
        if (_retirements[index].MustSend)
            _pending--;
        _retirements.AsSpan((index + 1).._retirementCount).CopyTo(_retirements.AsSpan(index));
        _retirementCount--;
    }

    /// <summary>A RETIRE_CONNECTION_ID frame was lost and is sent again.</summary>
    public void OnLost(ulong sequence)
    {
        var index = IndexOfRetirement(sequence);
        if (index < 0 || _retirements[index].MustSend)
            return;
        _retirements[index] = _retirements[index] with { MustSend = true };
        _pending++;
    }

    /// <summary>One number, one id, one token (RFC 9000 §19.15). Number 0 may have come without a token.</summary>
    private static bool Contradict(in Entry known, in Entry added)
    {
        var sameNumber = known.Sequence == added.Sequence;
        return sameNumber != (known.Id == added.Id) || (sameNumber && known.Token is { } token && !token.Equals(added.Token.GetValueOrDefault()));
    }

    private void Insert(in Entry entry)
    {
        var at = _spareCount;
        while (at > 0 && _spares[at - 1].Sequence > entry.Sequence)
            at--;
        _spares.AsSpan(at.._spareCount).CopyTo(_spares.AsSpan(at + 1));
        _spares[at] = entry;
        _spareCount++;
    }

    /// <summary>Takes a spare out, to use or to retire it.</summary>
    private Entry Take(int index)
    {
        var taken = _spares[index];
        _spares.AsSpan((index + 1).._spareCount).CopyTo(_spares.AsSpan(index));
        _spareCount--;
        _newestUsed = Math.Max(_newestUsed, taken.Sequence);
        return taken with { UsedFor = null };
    }

    /// <summary>The spare that is used for an address, or else the first that was never used; -1 if there is neither.</summary>
    private int IndexFor(IPEndPoint? address)
    {
        var unused = -1;
        for (var i = _spareCount - 1; i >= 0; i--)
        {
            if (_spares[i].UsedFor is null)
                unused = i;
            else if (_spares[i].UsedFor!.Equals(address))
                return i;
        }
        return unused;
    }

    /// <summary>
    /// Retires what the peer wants back. The current id waits for another one if it is the last: some have been retired on
    /// our own account, and the peer may not know yet.
    /// </summary>
    private void RetireOlder()
    {
        var isCurrentOld = _current.Sequence < _retirePriorTo && _spareCount > 0 && _spares[_spareCount - 1].Sequence >= _retirePriorTo;
        if (isCurrentOld)
            Retire(_current.Sequence);
        while (_spareCount > 0 && _spares[0].Sequence < _retirePriorTo)
            Retire(Take(0).Sequence);
        if (isCurrentOld)
            _current = Take(Math.Max(0, IndexFor(null)));
    }

    private void Retire(ulong sequence)
    {
        // The array has room for one frame's worth beyond the limit, which the caller turns into an error.
        if (IndexOfRetirement(sequence) >= 0 || _retirementCount == _retirements.Length)
            return;
        _retirements[_retirementCount++] = new Retirement(sequence, MustSend: true);
        _pending++;
    }

    private int IndexOfRetirement(ulong sequence)
    {
        for (var i = 0; i < _retirementCount; i++)
        {
            if (_retirements[i].Sequence == sequence)
                return i;
        }
        return -1;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Entry(ulong Sequence, ConnectionId Id, StatelessResetToken? Token, IPEndPoint? UsedFor);

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Retirement(ulong Sequence, bool MustSend);
}
