using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// Handles validation and migration for one path id (RFC 9000 §8, §9). It tracks the current address, the previous address, an address that
/// a client is trying, and the source of the last challenge. Only this class changes a path id's address.
/// </summary>
/// <remarks>
/// <see cref="PathMigration"/> switches addresses, and this class then updates loss detection and connection ids. A server follows its
/// client's address. A client migrates on request (<see cref="TryMove"/>), or when the server's packets arrive only from a new address
/// (<see cref="Admit"/>).
/// </remarks>
internal sealed class PathSet(
    PathMigration migration, bool isClient, LossDetector loss, ConnectionIds ids, ConnectionEvents events, RandomSource random,
    ConnectionStatistics statistics, ConnectionTrace? trace)
{
    /// <summary>
    /// After the handshake, an unvalidated path may send if its amplification allowance has this many bytes, so that a challenge can be
    /// sent even if only small packets arrived. A packet with the longest connection id fits.
    /// </summary>
    public const int SmallestUsefulDatagram = 80;

    /// <summary>The most that <see cref="WriteFrames"/> writes: a PATH_RESPONSE, a PING and a PATH_CHALLENGE.</summary>
    public const int MaxFrameBytes = 19;

    /// <summary>Limits the decryption attempts for packets from unexpected addresses.</summary>
    private const int MaxStrayTrialsPerSecond = 100;

    private RateWindow _strayTrials = new(MaxStrayTrialsPerSecond, TimeSpan.FromSeconds(1));
    private ConnectionId _lastPeerChoice;   // the local id that the peer used last
    private ulong? _responsePending;
    private (PathAddress To, ulong Data, int Room, bool HasNewId)? _offPathResponse;
    private PathTrial? _trial;
    private bool _mayMove;
    private bool _wantsFullSize;

    /// <summary>The path that data is sent on.</summary>
    public PathState Current => migration.Current;

    /// <summary>Whether a client's requested migration is in progress.</summary>
    public bool IsMoving => _trial is { IsChosen: true };

    /// <summary>The target of the requested migration, or null.</summary>
    public PathAddress? MoveTo => _trial is { IsChosen: true } trial ? trial.Address : null;

    /// <summary>Whether PATH_CHALLENGE or PATH_RESPONSE waits to be written for the path in use.</summary>
    public bool HasPendingFrames => Current.HasChallenge || _responsePending is not null;

    /// <summary>Whether sending is blocked until the address sends more data or is validated.</summary>
    public bool IsAmplificationLimited =>
        Current.SendAllowance < (loss.IsHandshakeConfirmed ? SmallestUsefulDatagram : Current.MaxDatagramSize);

    /// <summary>When <see cref="HandleTimeout"/> must be called, or a challenge is due.</summary>
    public TimeSpan? NextTimeout
    {
        get
        {
            var (validation, trial) = (Current.NextTimeout, _trial?.NextTimeout);
            return validation is null || trial < validation ? trial : validation;
        }
    }

    /// <summary>Returns whether to decrypt a datagram from this source, and credits it to the amplification allowance.</summary>
    public bool Accept(ref IncomingPacket packet)
    {
        var (now, path) = (packet.Now, Current);
        if (packet.Path == path.Address)
        {
            path.OnDatagramReceived(packet.DatagramLength);
            if (!path.IsValidated)
            {
                // The Handshake packet that would have validated this address may have arrived from another address.
                if (loss.IsHandshakeConfirmed && !path.IsValidating)
                    path.BeginValidation(now, loss.ProbeTimeout);
                loss.SetAmplificationLimited(now, IsAmplificationLimited);
            }
            return true;
        }
        if (_trial is { HasAsked: true } trial && packet.Path == trial.Address)
        {
            trial.OnDatagramReceived(packet.DatagramLength);
            return true;
        }
        if (migration.HasLeft(packet.Path) && (!isClient || migration.HasJustMoved(now)))
            return true;
        // iroh sends a client's first packets to every address it knows, so copies may arrive from any client address. They are processed,
        // but their source is neither credited nor answered.
        packet.IsFromElsewhere = isClient;
        return (!isClient || _mayMove) && _strayTrials.TryTake(now);
    }

    /// <summary>Returns whether to process an authenticated packet.</summary>
    /// <remarks>
    /// RFC 9000 §9 assumes that servers do not migrate, so a client discards packets from other addresses. A server's address can change,
    /// though. If such a packet is the newest and the current path then stays silent for a probe timeout, the client probes the new
    /// address. An attacker who forwards copies cannot trigger this, because the originals still arrive.
    /// </remarks>
    public bool Admit(in IncomingPacket packet, bool isNewest)
    {
        if (!packet.IsFromElsewhere)
        {
            if (_trial is { IsChosen: false } needless && packet.Path == Current.Address)
                GiveUp(needless);
            return true;
        }
        if (!isNewest || IsMoving)
            return false;
        if (_trial is null || _trial.Address != packet.Path)
        {
            // Omit the local address: a client lets the OS choose it.
            var to = new PathAddress(packet.Path.Remote, null, packet.Path.DialSocket) { SharedSocket = packet.Path.SharedSocket };
            _trial = new PathTrial(to, isChosen: false);
            _trial.Begin(packet.Now + loss.ProbeTimeout, loss.ProbeTimeout);
        }
        _trial.OnDatagramReceived(packet.DatagramLength);
        return false;
    }

    /// <summary>A client's Handshake packet validates its address (RFC 9000 §8.1).</summary>
    public void OnHandshakePacket(in IncomingPacket packet)
    {
        if (packet.Path != Current.Address || Current.IsValidated)
            return;
        Current.OnPeerAddressValidated();
        loss.SetAmplificationLimited(packet.Now, false);
    }

    /// <summary>Migrates to the source address of the client's newest non-probing 1-RTT packet (RFC 9000 §9.3).</summary>
    public void Follow(in IncomingPacket packet)
    {
        var hasNewId = packet.Header.DestinationConnectionId != _lastPeerChoice;
        if (hasNewId)
            _lastPeerChoice = packet.Header.DestinationConnectionId;
        var left = Current.Address;
        if (isClient || packet.Path.IsSamePath(left) || !loss.IsHandshakeConfirmed
            || !migration.TryMigrate(packet.Now, packet.Path, loss.ProbeTimeout))
        {
            return;
        }
        // If only our local address changed, Accept has already credited this datagram.
        if (packet.Path != left)
            Current.OnDatagramReceived(packet.DatagramLength);
        OnPathChanged(packet.Now);
        // If the peer switched connection ids, switch too, so that observers cannot link the paths (§9.5).
        if (hasNewId)
            ids.TryMove(left.Remote, packet.Path.Remote);
    }

    /// <summary>Queues a PATH_RESPONSE to the challenge's source (RFC 9000 §8.2.2). Only the newest response is kept.</summary>
    public void OnChallenge(in IncomingPacket packet, ulong data)
    {
        if (packet.Path.IsSamePath(Current.Address))
        {
            _responsePending = data;
            return;
        }
        var room = Math.Min(PathState.MinDatagramSize, PathState.AmplificationFactor * packet.DatagramLength);
        _offPathResponse = (packet.Path, data, room, packet.Header.DestinationConnectionId != _lastPeerChoice);
    }

    /// <summary>Handles PATH_RESPONSE.</summary>
    public void OnResponse(TimeSpan now, ulong data)
    {
        if (TryFinishMove(now, data) || !migration.OnPathResponse(data))
            return;
        if (!Current.IsValidating)
            ids.Remote.LeaveAllBut(null);
        loss.SetAmplificationLimited(now, false);
        loss.OnPathValidated(now);
        trace?.PathChanged(now, Current.Address, validated: true);
    }

    /// <summary>Starts migrating to another server address and cancels any attempt in progress.</summary>
    /// <returns>False if the connection already uses that address.</returns>
    public bool TryMove(in PathAddress to)
    {
        _trial = to.IsSamePath(Current.Address) ? null : new PathTrial(to, isChosen: true);
        return IsMoving;
    }

    public void GiveUpMove() => _trial = null;

    /// <summary>Starts a pending migration. Call once the handshake is confirmed; RFC 9000 §9 forbids migrating earlier.</summary>
    public void BeginTrial(TimeSpan now, TransportParameters? peer)
    {
        _mayMove = peer is not { DisableActiveMigration: true };
        if (_mayMove)
            _trial?.Begin(now, loss.ProbeTimeout);
        else
            EndTrial();
    }

    /// <summary>Retransmits challenges and abandons unresponsive addresses.</summary>
    public void HandleTimeout(TimeSpan now)
    {
        var tried = Current.Address;
        if (now >= Current.NextTimeout && migration.OnTimeout(now))
        {
            ids.TryMove(tried.Remote, Current.Address.Remote);
            OnPathChanged(now);
        }
        if (_trial is { } trial && trial.HasFailed(now))
            GiveUp(trial);
    }

    /// <summary>Writes the current path's pending frames that fit. <paramref name="datagramRoom"/> is the datagram's size limit.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames, int datagramRoom)
    {
        const int PathFrameLength = 9;
        if (_responsePending is { } data && writer.TryWritePathResponse(data))
        {
            _responsePending = null;
            _wantsFullSize = true;
            frames.Add(new SentFrame(SentFrameKind.PathResponse, 0, data));
            // The PING makes this a non-probing packet, which brings the peer back if an attacker diverted it by forwarding our packets
            // (RFC 9000 §9.3.3).
            if (writer.TryWritePing())
                frames.Add(new SentFrame(SentFrameKind.Ping));
        }
        if (writer.Remaining >= PathFrameLength && Current.TryTakeChallenge(datagramRoom >= PathState.MinDatagramSize, out var challenge))
        {
            writer.TryWritePathChallenge(challenge);
            _wantsFullSize = true;
            frames.Add(new SentFrame(SentFrameKind.PathChallenge, 0, challenge));
        }
    }

    /// <summary>Returns and clears whether to pad this datagram to 1200 bytes: it has a path frame or is the first after a migration.</summary>
    public bool TakeWantsFullSize()
    {
        var isWanted = _wantsFullSize;
        _wantsFullSize = false;
        return isWanted;
    }

    /// <summary>Takes a packet that is due outside the current path: a response, or a challenge to the previous or candidate address.</summary>
    public bool TryTakeOffPath(TimeSpan now, out OffPathPacket packet)
    {
        if (_offPathResponse is { } response)
        {
            _offPathResponse = null;
            // If the challenge used a new connection id, the response does too (RFC 9000 §9.5).
            var id = response.HasNewId && ids.Remote.TryUse(response.To.Remote, out var other)
                ? other : ids.Remote.UsedFor(response.To.Remote);
            // If only our local address differs, the challenge was also credited to the current path. Do not spend that credit twice.
            var room = response.To == Current.Address ? (int)Math.Min(response.Room, Current.SendAllowance) : response.Room;
            packet = new OffPathPacket(response.To, id, new SentFrame(SentFrameKind.PathResponse, 0, response.Data), room);
            return room >= SmallestUsefulDatagram;
        }
        if (migration.TryTakeFallbackChallenge(out var left, out var data))
        {
            packet = Challenge(left, ids.Remote.UsedFor(left.Remote), data);
            return true;
        }
        // Use an id that no other address has seen. A server whose address changed cannot supply one, so it may get the current id (§9.5).
        if (_trial is { } trial && trial.TryTakeChallenge(now, random, out data, out var size) && size >= SmallestUsefulDatagram
            && (ids.Remote.TryUse(trial.Address.Remote, out var unseen) || !trial.IsChosen))
        {
            packet = Challenge(trial.Address, unseen.IsEmpty ? ids.Remote.Current : unseen, data) with { Size = size };
            return true;
        }
        packet = default;
        return false;
    }

    /// <summary>Accounts for a sent datagram from <see cref="TryTakeOffPath"/>.</summary>
    public void OnOffPathSent(in PathAddress to, int bytes)
    {
        if (to == Current.Address)
            Current.OnDatagramSent(bytes);
    }

    private static OffPathPacket Challenge(in PathAddress to, in ConnectionId id, ulong data) =>
        new(to, id, new SentFrame(SentFrameKind.PathChallenge, 0, data), PathState.MinDatagramSize);

    /// <summary>Completes the migration and returns true if <paramref name="data"/> answers its challenge.</summary>
    private bool TryFinishMove(TimeSpan now, ulong data)
    {
        if (_trial is not { } trial || !trial.TryAnswer(now, data, out var roundTrip))
            return false;
        var left = Current.Address.Remote;
        // The peer may have retired the id in the meantime. The next challenge then uses another.
        if (!ids.TryMove(left, trial.Address.Remote) && trial.IsChosen)
            return false;
        ids.Remote.LeaveAllBut(left);
        migration.MoveTo(now, trial.Address, roundTrip);
        OnPathChanged(now);
        // The server migrates on the first non-probing packet and may send three times that packet's size.
        _wantsFullSize = true;
        loss.ProbeNow(now);
        EndTrial();
        return true;
    }

    private void GiveUp(PathTrial trial)
    {
        // Retire the ids only if the peer is reachable and can replace them.
        if (trial.HasAsked && loss.ProbeTimeoutCount == 0)
            ids.Remote.LeaveAllBut(null);
        EndTrial();
    }

    private void EndTrial()
    {
        if (IsMoving)
            events.Raise(ConnectionEventKind.MoveEnded);
        _trial = null;
    }

    private void OnPathChanged(TimeSpan now)
    {
        statistics.Migrations++;
        loss.OnPathChanged(now, Current.Rtt, Current.Congestion);
        loss.SetAmplificationLimited(now, IsAmplificationLimited);
        trace?.PathChanged(now, Current.Address, Current.IsValidated);
    }
}

/// <summary>A path frame to send outside the current path, in its own datagram of the given size.</summary>
internal readonly record struct OffPathPacket(PathAddress To, ConnectionId Destination, SentFrame Frame, int Size);
