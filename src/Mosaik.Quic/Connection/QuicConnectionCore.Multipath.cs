using System.Buffers.Binary;
using Mosaik.Quic.Connection.Multipath;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

// Multipath: packets and timers of standby paths. The policy is in PathManager.
internal sealed partial class QuicConnectionCore
{
    private PathManager? _multipath;    // set when the handshake completes, if multipath was negotiated

    /// <summary>The path ids; empty without multipath. For tests.</summary>
    public ReadOnlySpan<PathSlot> PathSlots => _multipath is null ? [] : _multipath.Table.Slots;

    /// <summary>The path that carries the data.</summary>
    public NumberedPath Carrier => _carrier;

    /// <summary>Called when <see cref="IConnectionOwner.OwnAddresses"/> has changed.</summary>
    public void OnOwnAddressesChanged(TimeSpan now)
    {
        if (_multipath is null || !IsOpen)
            return;
        _multipath.SetOwnAddresses(now, _owner.OwnAddresses);
        Touch();
    }

    /// <summary>The path of an id; null if it is not open.</summary>
    public NumberedPath? PathOf(ulong id) => _carrier.Id == id ? _carrier : _multipath?.Table.Find(id)?.Path;

    /// <summary>Removes all local connection ids from the endpoint's routing table.</summary>
    public void RetireIds()
    {
        _ids.RetireAll();
        foreach (var slot in PathSlots)
            slot.Ids.RetireAll();
    }

    private void BeginMultipath(TimeSpan now, TransportParameters peer)
    {
        var search = new PathSearch(new AddressExchange(IsClient, peer.MaxPeerAddresses), new PathProbes(_settings.Random), _settings.PathTo);
        var table = new PathTable(_carrier, peer.InitialMaxPathId.GetValueOrDefault());
        _multipath = new PathManager(IsClient, table, search, _settings.IsRelayed!, NewPath, _events);  // multipath requires IsRelayed
        _multipath.SetOwnAddresses(now, _owner.OwnAddresses);
        _levels.HasSeveralPaths = true;
        _carrier.QuietSince = now;
        // Hand a migration requested during the handshake to multipath, so that the first path stays on the relay.
        if (_paths.MoveTo is { } to)
            _multipath.BeginMove(now, to);
        _paths.GiveUpMove();
    }

    private NumberedPath NewPath(PathSlot slot, PathAddress address)
    {
        var peer = _handshake.PeerParameters!;  // the handshake is complete
        var state = NewPathState(address, isValidated: IsClient);
        var loss = NewLossDetector(state);
        loss.SetPeerAckDelay((int)peer.AckDelayExponent, TimeSpan.FromMilliseconds(peer.MaxAckDelayMilliseconds));
        loss.OnHandshakeConfirmed(TimeSpan.Zero);
        var application = new LevelState(EncryptionLevel.OneRtt, loss[PacketSpaceId.Application], _levels.Application.Crypto);
        var path = Assemble(slot.Id, state, loss, slot.Ids, application);
        path.Addresses.BeginTrial(TimeSpan.Zero, peer);
        return path;
    }

    /// <summary>Returns a datagram's path, or null if that path is not open. Long-header packets belong to path 0.</summary>
    private NumberedPath? FindPath(PathManager multipath, in PathAddress from, ReadOnlySpan<byte> datagram)
    {
        if ((datagram[0] & PacketHeader.LongHeaderBit) != 0 || datagram.Length <= ConnectionId.LocalLength)
            return PathOf(0);
        var destination = ConnectionId.FromUInt64(BinaryPrimitives.ReadUInt64BigEndian(datagram[1..]));
        return _ids.Local.Contains(destination) ? _carrier : multipath.PathOf(destination, from);
    }

    /// <summary>The connection ids of a path id; null if it is abandoned or unknown.</summary>
    private ConnectionIds? IdsOf(ulong path) =>
        _carrier.Id == path ? _ids : _multipath?.Table.Find(path) is { IsAbandoned: false } slot ? slot.Ids : null;

    /// <summary>Ignores a late frame for an abandoned path, and rejects a frame for a path id that was never allowed.</summary>
    private QuicError? OnFrameOfClosedPath(uint path) => _multipath!.Table.IsAllowed(path) ? null : QuicError.ProtocolViolation;   // only reached with multipath

    /// <summary>Whether a packet has only probing frames, so that a client may accept it from any address.</summary>
    private bool IsProbe(in IncomingPacket packet)
    {
        var reader = new FrameReader(packet.Payload, packet.Header.Type, receiverIsServer: !IsClient, _handshake.Extensions);
        while (reader.TryRead(out var frame))
        {
            if (!FrameTypes.IsProbing(frame.Type))
                return false;
        }
        return packet.Level == EncryptionLevel.OneRtt;
    }

    /// <summary>Selects the active path, then builds a datagram that is due for a standby path or a probed address.</summary>
    private bool PollOtherPaths(TimeSpan now, PathManager multipath, Span<byte> buffer, out Transmit transmit)
    {
        transmit = default;
        if (!IsHandshakeConfirmed || buffer.Length < PathState.MinDatagramSize || OneRttKeys.IsExhausted)
            return false;
        var wasMoving = multipath.IsMoving;
        if (multipath.Settle(now, _carrier) is var chosen && chosen != _carrier)
        {
            Carry(chosen);
            Statistics.Migrations++;
            _trace?.PathChanged(now, Path, _paths.Current.IsValidated);
            _events.Raise(ConnectionEventKind.PathChanged);
            Touch();
        }
        if (wasMoving && !multipath.IsMoving)
            Touch();
        foreach (var slot in multipath.Table.Slots)
        {
            if (slot.Path is { CanSend: true } path && path != _carrier
                && (PollOffPath(now, path, buffer, out transmit) || PollStandby(now, path, buffer, out transmit)))
            {
                return true;
            }
        }
        if (!multipath.TryTakeProbe(now, out var to, out var data))
            return false;
        // Like iroh, use the current connection id, because there are more addresses than ids.
        const int Size = PathSet.SmallestUsefulDatagram;
        transmit = new Transmit(to, Size, Size, Ecn.NotEct);
        return _builder.TryBuildProbe(now, buffer[..Size], RemoteIds.Current, new SentFrame(SentFrameKind.PathChallenge, 0, data), isOffPath: true);
    }

    /// <summary>Builds a packet for a standby path: ACKs, path challenges and responses, or a PING.</summary>
    private static bool PollStandby(TimeSpan now, NumberedPath on, Span<byte> buffer, out Transmit transmit)
    {
        transmit = default;
        var (space, path, builder) = (on.Application.Space, on.Addresses.Current, on.Builder);
        var wantsAnswer = space.ProbesPending > 0 || on.IsPingDue;
        var datagram = buffer[..(int)Math.Min(PathState.MinDatagramSize, path.SendAllowance)];
        on.Loss.SetAmplificationLimited(now, on.Addresses.IsAmplificationLimited);
        if (on.Addresses.IsAmplificationLimited || !(wantsAnswer || on.Addresses.HasPendingFrames || space.Acks.IsDue(now))
            || !builder.TryBegin(datagram, on.Application, on.Ids.Remote.Current, out var payload))
        {
            return false;
        }
        var writer = new FrameWriter(payload);
        if (space.Acks.IsOwed)
            builder.WriteAck(now, ref writer, reserved: on.Addresses.HasPendingFrames ? PathSet.MaxFrameBytes : 0);
        var ackBytes = writer.Written;
        on.Addresses.WriteFrames(ref writer, ref builder.Frames, datagram.Length);
        if ((wantsAnswer || space.ShouldElicitAck) && writer.Written == ackBytes && writer.TryWritePing())
            builder.Frames.Add(new SentFrame(SentFrameKind.Ping));
        if (writer.Written == 0)
        {
            builder.Abandon();
            return false;
        }
        on.IsPingDue &= writer.Written == ackBytes;
        builder.Add(ref writer, ackEliciting: writer.Written > ackBytes);
        if (on.Addresses.TakeWantsFullSize())
            builder.PadTo(datagram, datagram.Length);
        var length = builder.Seal(now, datagram);
        path.OnDatagramSent(length);
        transmit = new Transmit(path.Address, length, length, Ecn.NotEct);
        return true;
    }

    /// <summary>When a path's keep-alive is due. With several paths each needs its own, because they fail independently.</summary>
    private TimeSpan? PingTime(PathManager multipath, NumberedPath path) =>
        _idle.KeepAliveInterval > TimeSpan.Zero && multipath.OpenCount > 1 ? path.QuietSince + _idle.KeepAliveInterval : null;

    private void AddTimeoutsOfPaths(PathManager multipath, ref TimeSpan next)
    {
        if (!IsHandshakeConfirmed)
            return;
        Earlier(ref next, multipath.NextTimeout);
        foreach (var slot in multipath.Table.Slots)
        {
            if (slot.Path is not { CanSend: true } path)
                continue;
            Earlier(ref next, PingTime(multipath, path));
            if (path == _carrier)
                continue;
            Earlier(ref next, path.Loss.NextTimeout);
            Earlier(ref next, path.Addresses.NextTimeout);
            if (!path.Addresses.IsAmplificationLimited)
                Earlier(ref next, path.Application.Space.Acks.Deadline);
        }
    }

    private void HandleTimersOfPaths(TimeSpan now, PathManager multipath)
    {
        foreach (var slot in multipath.Table.Slots)
        {
            if (slot.Path is not { CanSend: true } path)
                continue;
            if (path != _carrier)
                HandleTimersOfPath(now, path);
            if (!(now >= PingTime(multipath, path)))
                continue;
            path.QuietSince = now;
            if (path == _carrier)
                _idle.AskForPing();
            else
                path.IsPingDue = true;
            path.Application.Space.Sent.Trim();
        }
    }
}
