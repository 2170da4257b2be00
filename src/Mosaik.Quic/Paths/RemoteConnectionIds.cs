using System.Net;
using System.Runtime.InteropServices;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Paths;

/// <summary>The connection ids that the peer has issued, and their pending retirements (RFC 9000 §5.1.1–5.1.2).</summary>
/// <remarks>
/// <para>Outgoing packets carry the <em>current</em> id. The other ids are <em>spares</em>, which are used in sequence number order. Each
/// remote address needs a different id, so that observers cannot link the paths (RFC 9000 §9.5). <see cref="TryReserve"/> therefore
/// <em>reserves</em> a spare for an address, and <see cref="TryMigrate"/> makes that spare the current id.</para>
/// <para>Retiring an id queues a RETIRE_CONNECTION_ID frame, which is tracked until the peer acknowledges it. Exceeding
/// <see cref="MaxActiveIds"/> stored ids or <see cref="MaxRetirements"/> unacknowledged retirements causes CONNECTION_ID_LIMIT_ERROR
/// (CVE-2024-22189).</para>
/// <para>Call <see cref="SetInitial"/> and <see cref="SetInitialResetToken"/> only during the handshake.</para>
/// </remarks>
internal sealed class RemoteConnectionIds
{
    /// <summary>Our active_connection_id_limit.</summary>
    public const int MaxActiveIds = 5;

    /// <summary>The limit on queued or unacknowledged retirements.</summary>
    public const int MaxRetirements = 2 * MaxActiveIds;

    /// <summary>
    /// The limit on pending retirements that this side initiates. The remaining capacity lets the peer request the retirement of all ids at
    /// once.
    /// </summary>
    private const int MaxLocalRetirements = MaxRetirements - MaxActiveIds;

    // All ids except the current one, by ascending sequence number.
    private readonly List<Entry> _spares = new(MaxActiveIds);
    private readonly List<Retirement> _retirements = [];
    private readonly uint _pathId; // with the multipath extension, each path has its own ids; 0 is the handshake's path
    private Entry _current;
    private ulong _highestUsedSequence;
    private int _unsentRetirementCount;
    private ulong _retirePriorTo;

    /// <summary>Starts with the first packet's id: a random id on a client, or the client's source id on a server.</summary>
    public RemoteConnectionIds(in ConnectionId initialId) => SetInitial(initialId);

    /// <summary>Starts empty, for an additional path. The first id to arrive becomes current.</summary>
    public RemoteConnectionIds(uint pathId) => _pathId = pathId;

    /// <summary>The destination id of outgoing packets.</summary>
    public ConnectionId Current => _current.Id;

    public ulong CurrentSequence => _current.Sequence;

    /// <summary>The reset token that belongs to <see cref="Current"/>, or null if the peer gave none.</summary>
    public StatelessResetToken? CurrentResetToken => _current.Token;

    /// <summary>The number of stored ids, including the current one.</summary>
    public int Count => _spares.Count + 1;

    /// <summary>RETIRE_CONNECTION_ID frames that are queued or not acknowledged.</summary>
    public int RetirementCount => _retirements.Count;

    public bool HasPendingFrames => _unsentRetirementCount > 0;

    /// <summary>Replaces the handshake's id with the source id of a Retry or of the peer's first packet.</summary>
    public void SetInitial(in ConnectionId id)
    {
        if (_spares.Count > 0 || _current.Sequence != 0)
            throw new InvalidOperationException("The handshake has already completed.");
        _current = _current with { Id = id };
    }

    /// <summary>Stores the server's stateless_reset_token transport parameter, which applies to the id with sequence number 0.</summary>
    public void SetInitialResetToken(ReadOnlySpan<byte> token)
    {
        if (_current.Sequence == 0)
            _current = _current with { Token = new StatelessResetToken(token) };
    }

    /// <summary>Handles NEW_CONNECTION_ID: stores the id, applies retire_prior_to (which may replace the current id), and checks the limits.</summary>
    /// <returns>The error with which to close the connection, or null.</returns>
    public QuicError? OnNewConnectionId(ulong sequence, ulong retirePriorTo, in ConnectionId id, ReadOnlySpan<byte> resetToken)
    {
        if (Current.IsEmpty && _pathId == 0) // a peer that uses a zero-length id must not issue ids
            return QuicError.ProtocolViolation;
        if (retirePriorTo > sequence || id.IsEmpty || resetToken.Length != StatelessResetToken.Length)
            return QuicError.FrameEncodingError;
        var newEntry = new Entry(sequence, id, new StatelessResetToken(resetToken), ReservedAddress: null);
        if (Current.IsEmpty) // the first id of an additional path
        {
            _current = newEntry;
            _highestUsedSequence = sequence;
        }
        var isKnown = sequence == CurrentSequence;
        if (AreConflicting(_current, newEntry))
            return QuicError.ProtocolViolation;
        foreach (var existingEntry in _spares)
        {
            isKnown |= existingEntry.Sequence == sequence;
            if (AreConflicting(existingEntry, newEntry))
                return QuicError.ProtocolViolation;
        }

        // A late id is retired on arrival if the peer has already requested that, or if this id or a later one has already been used.
        var isObsolete = !isKnown && (sequence < _retirePriorTo || sequence <= _highestUsedSequence);
        if (!isKnown && !isObsolete)
            Insert(newEntry);
        if (retirePriorTo > _retirePriorTo)
            _retirePriorTo = retirePriorTo;
        ApplyRetirePriorTo();
        if (isObsolete)
            Retire(sequence);
        if (Count > MaxActiveIds || _retirements.Count > MaxRetirements)
            return QuicError.ConnectionIdLimitError;
        return null;
    }

    /// <summary>Retires the current id and uses the next one, if there is one.</summary>
    public bool TrySwitch()
    {
        var next = FindSpareIndex(address: null);
        if (next < 0 || _retirements.Count >= MaxLocalRetirements)
            return false;
        Retire(_current.Sequence);
        _current = TakeSpare(next);
        return true;
    }

    /// <summary>
    /// Gets or reserves a separate id for a non-current address. If all spare ids are reserved, returns false and retires one id, so that
    /// the peer issues a replacement.
    /// </summary>
    public bool TryReserve(IPEndPoint address, out ConnectionId id)
    {
        var index = FindSpareIndex(address);
        if (index < 0)
        {
            // Retire one id at a time, because an unreachable peer would never replace them.
            if (_spares.Count > 0 && _retirements.Count == 0)
                Retire(TakeSpare(0).Sequence);
            id = default;
            return false;
        }
        var entry = _spares[index];
        _spares[index] = entry with { ReservedAddress = address };
        _highestUsedSequence = Math.Max(_highestUsedSequence, entry.Sequence);
        id = entry.Id;
        return true;
    }

    /// <summary>Returns the id reserved for an address, or the current id.</summary>
    public ConnectionId GetIdForAddress(IPEndPoint address)
    {
        var index = FindSpareIndex(address);
        return index >= 0 && _spares[index].ReservedAddress is not null ? _spares[index].Id : Current;
    }

    /// <summary>
    /// Switches to the id for <paramref name="to"/> and keeps the old id reserved for <paramref name="from"/>. Returns false, without
    /// changes, if no id is available.
    /// </summary>
    public bool TryMigrate(IPEndPoint from, IPEndPoint to)
    {
        var index = FindSpareIndex(to);
        if (index < 0)
            return false;
        var previous = _current with { ReservedAddress = from };
        _current = TakeSpare(index);
        Insert(previous);
        ApplyRetirePriorTo();
        return true;
    }

    /// <summary>Retires the ids reserved for all addresses except <paramref name="excludedAddress"/>.</summary>
    public void RetireReservedExcept(IPEndPoint? excludedAddress)
    {
        for (var i = _spares.Count - 1; i >= 0 && _retirements.Count < MaxLocalRetirements; i--)
        {
            if (_spares[i].ReservedAddress is { } address && !address.Equals(excludedAddress))
                Retire(TakeSpare(i).Sequence);
        }
    }

    /// <summary>
    /// Checks in constant time whether a datagram ends in the current id's reset token. RFC 9000 §10.3.1 forbids matching other tokens.
    /// </summary>
    public bool IsStatelessReset(ReadOnlySpan<byte> datagram) =>
        CurrentResetToken is { } token
        && datagram.Length >= StatelessResetToken.Length
        && token.FixedTimeEquals(datagram[^StatelessResetToken.Length..]);

    public void WriteFrames(ref FrameWriter writer, ref SentFrameList sentFrames)
    {
        for (var i = 0; i < _retirements.Count && _unsentRetirementCount > 0; i++)
        {
            var retirement = _retirements[i];
            if (!retirement.MustSend)
                continue;
            if (!writer.TryWriteRetireConnectionId(retirement.Sequence, _pathId))
                return;
            sentFrames.Add(new SentFrame(SentFrameKind.RetireConnectionId, retirement.Sequence, _pathId));
            _retirements[i] = retirement with { MustSend = false };
            _unsentRetirementCount--;
        }
    }

    /// <summary>Handles the acknowledgment of a RETIRE_CONNECTION_ID frame.</summary>
    public void OnAcknowledged(ulong sequence)
    {
        var index = IndexOfRetirement(sequence);
        if (index < 0)
            return;
        if (_retirements[index].MustSend)
            _unsentRetirementCount--;
        _retirements.RemoveAt(index);
    }

    /// <summary>Schedules a lost RETIRE_CONNECTION_ID frame for retransmission.</summary>
    public void OnLost(ulong sequence)
    {
        var index = IndexOfRetirement(sequence);
        if (index < 0 || _retirements[index].MustSend)
            return;
        _retirements[index] = _retirements[index] with { MustSend = true };
        _unsentRetirementCount++;
    }

    /// <summary>
    /// Whether two entries violate the rule that a sequence number maps to exactly one id and token (RFC 9000 §19.15). The token is
    /// optional for sequence number 0.
    /// </summary>
    private static bool AreConflicting(in Entry existingEntry, in Entry newEntry)
    {
        var sameNumber = existingEntry.Sequence == newEntry.Sequence;
        return sameNumber != (existingEntry.Id == newEntry.Id)
            || (sameNumber && existingEntry.Token is { } token && !token.Equals(newEntry.Token.GetValueOrDefault()));
    }

    private void Insert(in Entry entry)
    {
        var index = _spares.Count;
        while (index > 0 && _spares[index - 1].Sequence > entry.Sequence)
            index--;
        _spares.Insert(index, entry);
    }

    /// <summary>Removes a spare id in order to use or retire it.</summary>
    private Entry TakeSpare(int index)
    {
        var entry = _spares[index];
        _spares.RemoveAt(index);
        _highestUsedSequence = Math.Max(_highestUsedSequence, entry.Sequence);
        return entry with { ReservedAddress = null };
    }

    /// <summary>Finds the spare id reserved for an address, or else the first unreserved one; -1 if there is neither.</summary>
    private int FindSpareIndex(IPEndPoint? address)
    {
        var unreservedIndex = -1;
        for (var i = _spares.Count - 1; i >= 0; i--)
        {
            if (_spares[i].ReservedAddress is null)
                unreservedIndex = i;
            else if (_spares[i].ReservedAddress!.Equals(address))
                return i;
        }
        return unreservedIndex;
    }

    /// <summary>
    /// Retires the ids below retire_prior_to. The current id is kept until a replacement is available. A replacement can be missing if we
    /// have already retired the newer ids and the peer has not learned of that yet.
    /// </summary>
    private void ApplyRetirePriorTo()
    {
        var shouldReplaceCurrent = _current.Sequence < _retirePriorTo && _spares.Count > 0 && _spares[^1].Sequence >= _retirePriorTo;
        if (shouldReplaceCurrent)
            Retire(_current.Sequence);
        while (_spares.Count > 0 && _spares[0].Sequence < _retirePriorTo)
            Retire(TakeSpare(0).Sequence);
        if (shouldReplaceCurrent)
            _current = TakeSpare(Math.Max(0, FindSpareIndex(address: null))); // the first unreserved spare, or else the first spare
    }

    private void Retire(ulong sequence)
    {
        // Stop growing only well above MaxRetirements, so that OnNewConnectionId sees the exceeded limit and reports the error.
        if (IndexOfRetirement(sequence) >= 0 || _retirements.Count > MaxRetirements + MaxActiveIds)
            return;
        _retirements.Add(new Retirement(sequence, MustSend: true));
        _unsentRetirementCount++;
    }

    private int IndexOfRetirement(ulong sequence)
    {
        for (var i = 0; i < _retirements.Count; i++)
        {
            if (_retirements[i].Sequence == sequence)
                return i;
        }
        return -1;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Entry(ulong Sequence, ConnectionId Id, StatelessResetToken? Token, IPEndPoint? ReservedAddress);

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Retirement(ulong Sequence, bool MustSend);
}
