using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// Handles address validation and migration for one path (RFC 9000 §8, §9). Tracks the peer's current and previous addresses, the address
/// that a client is validating, and the source of the last PATH_CHALLENGE. A multipath connection has one instance per path.
/// </summary>
/// <remarks>
/// <para>A server switches at once when the client's address changes, and falls back to the previous address if validation fails. A client
/// first validates the new address, the <em>candidate</em>, and then switches. A candidate is either <em>requested</em> by the application
/// (<see cref="TryBeginMigration"/>) or learned from the source of the server's packets (<see cref="ShouldProcess"/>).</para>
/// <para><see cref="PathMigration"/> stores the addresses. This class drives it, and then updates loss detection and connection ids. A spare
/// connection id is reserved for each probed address. An <em>off-path</em> packet goes to an address other than the current address.</para>
/// <para>On a <see cref="PathAddress"/>, == compares only the remote address. IsSamePath also compares the local address and socket.</para>
/// </remarks>
internal sealed class PathAddressManager(
    PathMigration migration, bool isClient, LossDetector loss, ConnectionIds ids, ConnectionEventQueue events, RandomSource random,
    ConnectionStatistics statistics, ConnectionTrace? trace)
{
    /// <summary>
    /// The smallest anti-amplification allowance, in bytes, with which an unvalidated path may send after the handshake. The value is low,
    /// so that a challenge can be sent even if only small packets were received. It is large enough for a packet with the longest
    /// connection id.
    /// </summary>
    public const int MinUsefulDatagramSize = 80;

    /// <summary>The maximum number of bytes that <see cref="WriteFrames"/> writes: a PATH_RESPONSE, a PING and a PATH_CHALLENGE.</summary>
    public const int MaxFrameBytes = 19;

    /// <summary>Limits the decryption attempts for packets from unknown addresses.</summary>
    private const int MaxUnknownAddressPacketsPerSecond = 100;

    private RateWindow _unknownAddressLimiter = new(MaxUnknownAddressPacketsPerSecond, TimeSpan.FromSeconds(1));
    private ConnectionId _lastDestinationId;   // the local id that the peer used last
    private ulong? _pendingResponseData; // the PATH_CHALLENGE data to echo on the current path
    private (PathAddress To, ulong Data, int MaxSize, bool HasNewId)? _offPathResponse; // HasNewId: the challenge used a new connection id
    private CandidatePath? _candidate;
    private bool _isMigrationAllowed;
    private bool _needsPadding;

    public PathState Current => migration.Current;

    /// <summary>Whether a client's requested migration is in progress.</summary>
    public bool IsMigrating => _candidate is { IsRequested: true };

    /// <summary>The target of the requested migration, or null.</summary>
    public PathAddress? MigrationTarget => _candidate is { IsRequested: true } candidate ? candidate.Address : null;

    /// <summary>Whether a PATH_CHALLENGE or PATH_RESPONSE frame is waiting to be sent on the current path.</summary>
    public bool HasPendingFrames => Current.HasPendingChallenge || _pendingResponseData is not null;

    /// <summary>Whether the anti-amplification limit blocks sending until more data is received or the address is validated.</summary>
    public bool IsAmplificationLimited =>
        Current.SendAllowance < (loss.IsHandshakeConfirmed ? MinUsefulDatagramSize : Current.MaxDatagramSize);

    /// <summary>When <see cref="HandleTimeout"/> must be called, or a challenge is due.</summary>
    public TimeSpan? NextTimeout
    {
        get
        {
            if (Current.NextTimeout is not { } currentTimeout)
                return _candidate?.NextTimeout;
            return _candidate?.NextTimeout is { } candidateTimeout && candidateTimeout < currentTimeout ? candidateTimeout : currentTimeout;
        }
    }

    /// <summary>
    /// Returns whether a datagram from this source should be decrypted, and counts its bytes toward the anti-amplification allowance.
    /// </summary>
    public bool TryAcceptDatagram(ref IncomingPacket packet)
    {
        var now = packet.Now;
        var path = Current;
        if (packet.Address == path.Address)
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
        if (_candidate is { ExpectsResponse: true } candidate && packet.Address == candidate.Address)
        {
            candidate.OnDatagramReceived(packet.DatagramLength);
            return true;
        }
        // Packets from the previous address may still be in flight. A client accepts them only shortly after its migration.
        if (migration.IsPreviousAddress(packet.Address) && (!isClient || migration.HasJustMigrated(now)))
            return true;
        // The address is unknown. A client decrypts the packet to detect a NAT traversal probe or a changed server address (ShouldProcess).
        // A server processes the packet, because the client may have migrated. An iroh (Rust) client also sends copies of its first packets
        // from several addresses. The server does not count these copies toward the allowance or reply to their source.
        packet.IsFromUnknownAddress = isClient;
        return (!isClient || _isMigrationAllowed) && _unknownAddressLimiter.TryAcquire(now);
    }

    /// <summary>Returns whether to process an authenticated packet.</summary>
    /// <remarks>
    /// RFC 9000 §9 assumes that servers do not migrate, so a client discards packets from unknown addresses. In practice, a server's
    /// address can change. The client therefore probes an unknown address if the highest-numbered packet came from that address and nothing
    /// arrives on the current path for one probe timeout. An attacker cannot trigger the probe by forwarding copies of packets, because the
    /// originals still arrive on the current path.
    /// </remarks>
    public bool ShouldProcess(in IncomingPacket packet, bool isNewest)
    {
        if (!packet.IsFromUnknownAddress)
        {
            if (_candidate is { IsRequested: false } obsoleteCandidate && packet.Address == Current.Address)
                AbandonCandidate(obsoleteCandidate);
            return true;
        }
        if (!isNewest || IsMigrating)
            return false;
        if (_candidate is null || _candidate.Address != packet.Address)
        {
            // Omit the local address: a client lets the OS choose it.
            var to = new PathAddress(packet.Address.Remote, null, packet.Address.DedicatedSocketId) { SharedSocketId = packet.Address.SharedSocketId };
            _candidate = new CandidatePath(to, isRequested: false);
            // Delay the first challenge, so that a packet on the current path can still cancel the candidate.
            _candidate.BeginValidation(packet.Now + loss.ProbeTimeout, loss.ProbeTimeout);
        }
        _candidate.OnDatagramReceived(packet.DatagramLength);
        return false;
    }

    /// <summary>Marks the client's address as validated when a Handshake packet arrives from that address (RFC 9000 §8.1).</summary>
    public void OnHandshakePacket(in IncomingPacket packet)
    {
        if (packet.Address != Current.Address || Current.IsValidated)
            return;
        Current.OnPeerAddressValidated();
        loss.SetAmplificationLimited(packet.Now, isLimited: false);
    }

    /// <summary>Migrates to the source address of the client's newest non-probing 1-RTT packet (RFC 9000 §9.3).</summary>
    public void FollowClientAddress(in IncomingPacket packet)
    {
        var hasNewId = packet.Header.DestinationConnectionId != _lastDestinationId;
        if (hasNewId)
            _lastDestinationId = packet.Header.DestinationConnectionId;
        var previous = Current.Address;
        if (isClient || packet.Address.IsSamePath(previous))
            return;
        if (!loss.IsHandshakeConfirmed
            || !migration.TryFollowPeer(packet.Now, packet.Address, loss.ProbeTimeout))
        {
            return;
        }
        // If only our local address changed, TryAcceptDatagram has already credited this datagram.
        if (packet.Address != previous)
            Current.OnDatagramReceived(packet.DatagramLength);
        OnPathChanged(packet.Now);
        // If the peer switched connection ids, switch too, so that observers cannot link the paths (§9.5).
        if (hasNewId)
            ids.TryMigrate(previous.Remote, packet.Address.Remote);
    }

    /// <summary>Queues a PATH_RESPONSE to the challenge's source (RFC 9000 §8.2.2). Only the newest response is kept.</summary>
    public void OnPathChallenge(in IncomingPacket packet, ulong data)
    {
        if (packet.Address.IsSamePath(Current.Address))
        {
            _pendingResponseData = data;
            return;
        }
        var maxSize = Math.Min(PathState.MinDatagramSize, PathState.AmplificationFactor * packet.DatagramLength);
        _offPathResponse = (packet.Address, data, maxSize, packet.Header.DestinationConnectionId != _lastDestinationId);
    }

    /// <summary>Handles a PATH_RESPONSE, which either completes the migration to the candidate or validates the current address.</summary>
    public void OnPathResponse(TimeSpan now, ulong data)
    {
        if (TryFinishMigration(now, data) || !migration.OnPathResponse(data))
            return;
        if (!Current.IsValidating)
            ids.Remote.RetireReservedExcept(excludedAddress: null);
        loss.SetAmplificationLimited(now, isLimited: false);
        loss.OnPathValidated(now);
        trace?.OnPathChanged(now, Current.Address, validated: true);
    }

    /// <summary>Starts migrating to another server address and cancels any attempt in progress.</summary>
    /// <returns>False if the connection already uses that address.</returns>
    public bool TryBeginMigration(in PathAddress to)
    {
        _candidate = to.IsSamePath(Current.Address) ? null : new CandidatePath(to, isRequested: true);
        return IsMigrating;
    }

    public void CancelMigration() => _candidate = null;

    /// <summary>Starts a pending migration. Call once the handshake is confirmed; RFC 9000 §9 forbids migrating earlier.</summary>
    public void EnableMigration(TimeSpan now, TransportParameters? peer)
    {
        _isMigrationAllowed = peer is not { DisableActiveMigration: true };
        if (_isMigrationAllowed)
            _candidate?.BeginValidation(now, loss.ProbeTimeout);
        else
            ClearCandidate();
    }

    /// <summary>Retransmits challenges and abandons unresponsive addresses.</summary>
    public void HandleTimeout(TimeSpan now)
    {
        var attemptedAddress = Current.Address;
        if (now >= Current.NextTimeout && migration.OnTimeout(now))
        {
            // Validation failed, so OnTimeout has restored the previous address.
            ids.TryMigrate(attemptedAddress.Remote, Current.Address.Remote);
            OnPathChanged(now);
        }
        if (_candidate is { } candidate && candidate.HasFailed(now))
            AbandonCandidate(candidate);
    }

    /// <summary>Writes the current path's pending frames that fit. <paramref name="maxDatagramSize"/> is the datagram's size limit.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames, int maxDatagramSize)
    {
        const int PathFrameLength = 9;
        if (_pendingResponseData is { } data && writer.TryWritePathResponse(data))
        {
            _pendingResponseData = null;
            _needsPadding = true;
            frames.Add(new SentFrame(SentFrameKind.PathResponse, offset: data)); // Offset stores the data of a path frame
            // The PING makes this a non-probing packet. If an attacker tricked the peer into migrating by forwarding our packets, a
            // non-probing packet makes the peer migrate back (RFC 9000 §9.3.3).
            if (writer.TryWritePing())
                frames.Add(new SentFrame(SentFrameKind.Ping));
        }
        if (writer.RemainingBytes >= PathFrameLength && Current.TryTakeChallenge(maxDatagramSize >= PathState.MinDatagramSize, out var challenge))
        {
            writer.TryWritePathChallenge(challenge);
            _needsPadding = true;
            frames.Add(new SentFrame(SentFrameKind.PathChallenge, offset: challenge));
        }
    }

    /// <summary>
    /// Returns whether the current datagram must be padded to 1200 bytes, and clears the flag. Padding is required for PATH_CHALLENGE,
    /// PATH_RESPONSE and the first datagram after a migration.
    /// </summary>
    public bool TryClearPaddingFlag()
    {
        var needsPadding = _needsPadding;
        _needsPadding = false;
        return needsPadding;
    }

    /// <summary>Dequeues a PATH_RESPONSE, or a PATH_CHALLENGE to the previous or candidate address.</summary>
    public bool TryTakeOffPathPacket(TimeSpan now, out OffPathPacket packet)
    {
        if (_offPathResponse is { } response)
        {
            _offPathResponse = null;
            // If the challenge used a new connection id, the response does too (RFC 9000 §9.5).
            var id = response.HasNewId && ids.Remote.TryReserve(response.To.Remote, out var reservedId)
                ? reservedId : ids.Remote.GetIdForAddress(response.To.Remote);
            // If only our local address differs, the challenge was also credited to the current path. Do not spend that credit twice.
            var maxSize = response.To == Current.Address ? (int)Math.Min(response.MaxSize, Current.SendAllowance) : response.MaxSize;
            packet = new OffPathPacket(response.To, id, new SentFrame(SentFrameKind.PathResponse, offset: response.Data), maxSize);
            return maxSize >= MinUsefulDatagramSize;
        }
        if (migration.TryTakeFallbackChallenge(out var previous, out var data))
        {
            packet = CreateChallenge(previous, ids.Remote.GetIdForAddress(previous.Remote), data);
            return true;
        }
        return TryTakeCandidateChallenge(now, out packet);
    }

    private bool TryTakeCandidateChallenge(TimeSpan now, out OffPathPacket packet)
    {
        packet = default;
        if (_candidate is not { } candidate || !candidate.TryTakeChallenge(now, random, out var data, out var size) || size < MinUsefulDatagramSize)
            return false;
        // A requested migration needs a connection id that was not used with any other address. If the server's address has changed, we
        // cannot receive new ids from the server, so fall back to the current id (§9.5).
        if (!ids.Remote.TryReserve(candidate.Address.Remote, out var unusedId) && candidate.IsRequested)
            return false;
        packet = CreateChallenge(candidate.Address, unusedId.IsEmpty ? ids.Remote.Current : unusedId, data) with { Size = size };
        return true;
    }

    /// <summary>Accounts for a sent datagram from <see cref="TryTakeOffPathPacket"/>.</summary>
    public void OnOffPathSent(in PathAddress to, int bytes)
    {
        if (to == Current.Address)
            Current.OnDatagramSent(bytes);
    }

    private static OffPathPacket CreateChallenge(in PathAddress to, in ConnectionId id, ulong data) =>
        new(to, id, new SentFrame(SentFrameKind.PathChallenge, offset: data), PathState.MinDatagramSize);

    /// <summary>Completes the migration and returns true if <paramref name="data"/> answers its challenge.</summary>
    private bool TryFinishMigration(TimeSpan now, ulong data)
    {
        if (_candidate is not { } candidate || !candidate.TryValidate(now, data, out var roundTrip))
            return false;
        var previous = Current.Address.Remote;
        // The peer may have retired the reserved connection id in the meantime. The next challenge then reserves a new id.
        if (!ids.TryMigrate(previous, candidate.Address.Remote) && candidate.IsRequested)
            return false;
        ids.Remote.RetireReservedExcept(previous);
        migration.MigrateTo(now, candidate.Address, roundTrip);
        OnPathChanged(now);
        // Send a padded packet now. The server migrates on the first non-probing packet, and the anti-amplification limit lets it send only
        // three times that packet's size.
        _needsPadding = true;
        loss.ProbeNow(now);
        ClearCandidate();
        return true;
    }

    private void AbandonCandidate(CandidatePath candidate)
    {
        // Retire the ids that were reserved for probing, but only if the peer can replace them. A probe timeout suggests that it cannot.
        if (candidate.ExpectsResponse && loss.ProbeTimeoutCount == 0)
            ids.Remote.RetireReservedExcept(excludedAddress: null);
        ClearCandidate();
    }

    private void ClearCandidate()
    {
        if (IsMigrating)
            events.Raise(ConnectionEventKind.MigrationEnded);
        _candidate = null;
    }

    private void OnPathChanged(TimeSpan now)
    {
        statistics.Migrations++;
        loss.OnPathChanged(now, Current.Rtt, Current.Congestion);
        loss.SetAmplificationLimited(now, IsAmplificationLimited);
        trace?.OnPathChanged(now, Current.Address, Current.IsValidated);
    }
}

/// <summary>A path frame to send outside the current path, in its own datagram of the given size.</summary>
internal readonly record struct OffPathPacket(PathAddress To, ConnectionId Destination, SentFrame Frame, int Size);
