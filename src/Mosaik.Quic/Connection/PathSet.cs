using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// The paths of one path id, and which of them is sent what: the one in use, the one that was left, the one that a client
/// tries, and any that a challenge came from (RFC 9000 §8, §9). Nothing else changes the address of a path id.
/// </summary>
/// <remarks>
/// <see cref="PathMigration"/> is the rule by which one path takes over from another; loss detection and connection ids are
/// told here when it has. A server follows its client; a client moves by itself (<see cref="TryMove"/>), or when its
/// server is heard from elsewhere only (<see cref="Admit"/>).
/// </remarks>
internal sealed class PathSet(
    PathMigration migration, bool isClient, LossDetector loss, ConnectionIds ids, ConnectionEvents events, RandomSource random,
    ConnectionStatistics statistics, ConnectionTrace? trace)
{
    /// <summary>
    /// After the handshake, a path that is not validated is still used for datagrams of at least this size: a challenge
    /// must get out although only small packets came in. A packet with the longest connection id fits.
    /// </summary>
    public const int SmallestUsefulDatagram = 80;

    /// <summary>The most that <see cref="WriteFrames"/> writes: a PATH_RESPONSE, a PING and a PATH_CHALLENGE.</summary>
    public const int MaxFrameBytes = 19;

    /// <summary>Trial openings per second for packets from an address that is not ours to expect.</summary>
    private const int MaxStrayTrialsPerSecond = 100;

    private RateWindow _strayTrials = new(MaxStrayTrialsPerSecond, TimeSpan.FromSeconds(1));
    private ConnectionId _lastPeerChoice;   // the one of our ids that the peer used last
    private ulong? _responsePending;
    private (PathAddress To, ulong Data, int Room, bool HasNewId)? _offPathResponse;
    private PathTrial? _trial;
    private bool _mayMove;
    private bool _wantsFullSize;

    /// <summary>The path that data is sent on.</summary>
    public PathState Current => migration.Current;

    /// <summary>Whether a client looks for its server at an address of its choice.</summary>
    public bool IsMoving => _trial is { IsChosen: true };

    /// <summary>That address; null if it does not.</summary>
    public PathAddress? MoveTo => _trial is { IsChosen: true } trial ? trial.Address : null;

    /// <summary>Whether PATH_CHALLENGE or PATH_RESPONSE waits to be written for the path in use.</summary>
    public bool HasPendingFrames => Current.HasChallenge || _responsePending is not null;

    /// <summary>Whether nothing can be sent before more comes from the address, or it is proved.</summary>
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

    /// <summary>Decides whether a datagram from this source is looked at, and credits the path.</summary>
    public bool Accept(ref IncomingPacket packet)
    {
        var (now, path) = (packet.Now, Current);
        if (packet.Path == path.Address)
        {
            path.OnDatagramReceived(packet.DatagramLength);
            if (!path.IsValidated)
            {
                // The packet that validates an address during the handshake may have been a copy from another one.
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
        // Copies of a client's first packets may come from any of its addresses; they are read, but neither credited nor
        // answered there: iroh copies them to every address it knows.
        packet.IsFromElsewhere = isClient;
        return (!isClient || _mayMove) && _strayTrials.TryTake(now);
    }

    /// <summary>Decides whether an authentic packet is read.</summary>
    /// <remarks>
    /// A server does not move, and a client discards what comes from elsewhere (RFC 9000 §9). But hosts get other addresses: if such
    /// a packet is the newest, and for a probe timeout nothing is heard on the path in use, the client looks for its server there.
    /// Who merely forwards copies is not followed, since the originals still come.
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
            // Which of our addresses it was sent to does not matter: a client leaves that choice to the system.
            var to = new PathAddress(packet.Path.Remote, null, packet.Path.DialSocket) { SharedSocket = packet.Path.SharedSocket };
            _trial = new PathTrial(to, isChosen: false);
            _trial.Begin(packet.Now + loss.ProbeTimeout, loss.ProbeTimeout);
        }
        _trial.OnDatagramReceived(packet.DatagramLength);
        return false;
    }

    /// <summary>A client's Handshake packet proves that it receives where we sent (RFC 9000 §8.1).</summary>
    public void OnHandshakePacket(in IncomingPacket packet)
    {
        if (packet.Path != Current.Address || Current.IsValidated)
            return;
        Current.OnPeerAddressValidated();
        loss.SetAmplificationLimited(packet.Now, false);
    }

    /// <summary>The newest 1-RTT packet that is no probe decides where a client is (RFC 9000 §9.3).</summary>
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
        // A client that asks another address of ours from where it was has been credited for this datagram already.
        if (packet.Path != left)
            Current.OnDatagramReceived(packet.DatagramLength);
        OnPathChanged(packet.Now);
        // A peer that changed its id on purpose gets a fresh one in return, so that observers cannot link the paths (§9.5).
        if (hasNewId)
            ids.TryMove(left.Remote, packet.Path.Remote);
    }

    /// <summary>The answer goes where the challenge came from (RFC 9000 §8.2.2); only the newest one is kept.</summary>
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

    /// <summary>PATH_RESPONSE.</summary>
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

    /// <summary>Begins to look for the server at another address; an attempt that is under way is given up.</summary>
    /// <returns>False if the connection is there already.</returns>
    public bool TryMove(in PathAddress to)
    {
        _trial = to.IsSamePath(Current.Address) ? null : new PathTrial(to, isChosen: true);
        return IsMoving;
    }

    /// <summary>The attempt is not wanted any more.</summary>
    public void GiveUpMove() => _trial = null;

    /// <summary>Once the handshake is confirmed: no address may change before (RFC 9000 §9).</summary>
    public void BeginTrial(TimeSpan now, TransportParameters? peer)
    {
        _mayMove = peer is not { DisableActiveMigration: true };
        if (_mayMove)
            _trial?.Begin(now, loss.ProbeTimeout);
        else
            EndTrial();
    }

    /// <summary>Repeats challenges, and gives up paths that do not answer.</summary>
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

    /// <summary>Writes what fits of the frames for the path in use, into a datagram of at most so many bytes.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames, int datagramRoom)
    {
        const int PathFrameLength = 9;
        if (_responsePending is { } data && writer.TryWritePathResponse(data))
        {
            _responsePending = null;
            _wantsFullSize = true;
            frames.Add(new SentFrame(SentFrameKind.PathResponse, 0, data));
            // Not a probing packet: who asks may have been led elsewhere by somebody who forwards our packets, and comes back
            // by it (RFC 9000 §9.3.3).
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

    /// <summary>Whether the datagram that is being finished has to fill 1200 bytes: for a path frame, or as the first after a move.</summary>
    public bool TakeWantsFullSize()
    {
        var isWanted = _wantsFullSize;
        _wantsFullSize = false;
        return isWanted;
    }

    /// <summary>What is due for a path that is not in use: an answer, or a challenge to the one that was left or is tried.</summary>
    public bool TryTakeOffPath(TimeSpan now, out OffPathPacket packet)
    {
        if (_offPathResponse is { } response)
        {
            _offPathResponse = null;
            // Who asks with an id of its own for that address gets an answer with another one, too (RFC 9000 §9.5).
            var id = response.HasNewId && ids.Remote.TryUse(response.To.Remote, out var other)
                ? other : ids.Remote.UsedFor(response.To.Remote);
            // Another address of ours was asked by a peer whose datagrams count for the path in use, too: they count once.
            var room = response.To == Current.Address ? (int)Math.Min(response.Room, Current.SendAllowance) : response.Room;
            packet = new OffPathPacket(response.To, id, new SentFrame(SentFrameKind.PathResponse, 0, response.Data), room);
            return room >= SmallestUsefulDatagram;
        }
        if (migration.TryTakeFallbackChallenge(out var left, out var data))
        {
            packet = Challenge(left, ids.Remote.UsedFor(left.Remote), data);
            return true;
        }
        // With an id that no other address has seen. A server that has moved cannot be asked for one, and may get the one in use (§9.5).
        if (_trial is { } trial && trial.TryTakeChallenge(now, random, out data, out var size) && size >= SmallestUsefulDatagram
            && (ids.Remote.TryUse(trial.Address.Remote, out var unseen) || !trial.IsChosen))
        {
            packet = Challenge(trial.Address, unseen.IsEmpty ? ids.Remote.Current : unseen, data) with { Size = size };
            return true;
        }
        packet = default;
        return false;
    }

    /// <summary>A datagram of <see cref="TryTakeOffPath"/> leaves.</summary>
    public void OnOffPathSent(in PathAddress to, int bytes)
    {
        if (to == Current.Address)
            Current.OnDatagramSent(bytes);
    }

    private static OffPathPacket Challenge(in PathAddress to, in ConnectionId id, ulong data) =>
        new(to, id, new SentFrame(SentFrameKind.PathChallenge, 0, data), PathState.MinDatagramSize);

    /// <summary>True if the data answers the attempt, and the connection has moved.</summary>
    private bool TryFinishMove(TimeSpan now, ulong data)
    {
        if (_trial is not { } trial || !trial.TryAnswer(now, data, out var roundTrip))
            return false;
        var left = Current.Address.Remote;
        // The peer may have taken the id back meanwhile: the next challenge has another one.
        if (!ids.TryMove(left, trial.Address.Remote) && trial.IsChosen)
            return false;
        ids.Remote.LeaveAllBut(left);
        migration.MoveTo(now, trial.Address, roundTrip);
        OnPathChanged(now);
        // The server follows the first packet that is no probe, and may answer three times its size.
        _wantsFullSize = true;
        loss.ProbeNow(now);
        EndTrial();
        return true;
    }

    private void GiveUp(PathTrial trial)
    {
        // A peer that is out of reach does not replace what is retired.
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

/// <summary>One path frame, alone in a datagram of so many bytes, for a path that is not in use.</summary>
internal readonly record struct OffPathPacket(PathAddress To, ConnectionId Destination, SentFrame Frame, int Size);
