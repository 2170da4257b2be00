using System.Buffers.Binary;
using Mosaik.Quic.Connection.Multipath;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

// Multipath support. One active path carries all data, and _ids, _addresses and _builder belong to that path. The other open paths are on
// standby: they carry only ACKs, path validation and keep-alives. This file builds their packets, runs their timers and sends
// hole-punching probes. PathManager decides which paths to use. It has one slot per path id, which holds a path while that path is open.
internal sealed partial class QuicConnectionCore
{
    private PathManager? _multipath;    // set when the handshake completes, if multipath was negotiated

    /// <summary>The state of each path id; empty without multipath.</summary>
    public ReadOnlySpan<PathSlot> PathSlots => _multipath is null ? [] : _multipath.Table.Slots;

    /// <summary>The path that carries the data.</summary>
    public ConnectionPath ActivePath => _activePath;

    /// <summary>Called when <see cref="IConnectionOwner.LocalAddresses"/> has changed.</summary>
    public void OnLocalAddressesChanged(TimeSpan now)
    {
        if (_multipath is null || !IsOpen)
            return;
        _multipath.SetLocalAddresses(now, _owner.LocalAddresses);
        SignalWork();
    }

    public ConnectionPath? FindPathById(ulong id) => _activePath.Id == id ? _activePath : _multipath?.Table.Find(id)?.Path;

    /// <summary>Removes all local connection ids from the endpoint's routing table.</summary>
    public void RetireIds()
    {
        _ids.RetireAll();
        foreach (var slot in PathSlots)
            slot.Ids.RetireAll();
    }

    private void BeginMultipath(TimeSpan now, TransportParameters peerParameters)
    {
        var addressExchange = new AddressExchange(IsClient, peerParameters.MaxPeerAddresses);
        var scheduler = new PathProbeScheduler(addressExchange, new PathProber(_settings.Random), _settings.PathSelector);
        var table = new PathTable(_activePath, peerParameters.InitialMaxPathId.GetValueOrDefault());
        // Multipath serves to add a direct path to a relayed connection, so it is negotiated only if the IsRelayed callback is set.
        _multipath = new PathManager(IsClient, table, scheduler, _settings.IsRelayed!, CreatePath, _events);
        _multipath.SetLocalAddresses(now, _owner.LocalAddresses);
        _levels.HasMultiplePaths = true;
        _activePath.IdleSince = now;
        // If a migration was requested during the handshake, let PathManager perform it on a new path, so that the relayed path stays open.
        if (_addresses.MigrationTarget is { } to)
            _multipath.BeginMigration(now, to);
        _addresses.CancelMigration();
    }

    private ConnectionPath CreatePath(PathSlot slot, PathAddress address)
    {
        var peerParameters = _handshake.PeerParameters!;  // the handshake is complete
        var state = CreatePathState(address, isValidated: IsClient); // the anti-amplification limit applies only to the server
        var loss = CreateLossDetector(state);
        loss.SetPeerAckDelay((int)peerParameters.AckDelayExponent, TimeSpan.FromMilliseconds(peerParameters.MaxAckDelayMilliseconds));
        loss.OnHandshakeConfirmed(TimeSpan.Zero); // the time is irrelevant here and below, because a new path has nothing pending
        var application = new EncryptionLevelState(EncryptionLevel.OneRtt, loss[PacketSpaceId.Application], _levels.ApplicationLevel.Crypto);
        var path = AssemblePath(slot.Id, state, loss, slot.Ids, application);
        path.Addresses.EnableMigration(TimeSpan.Zero, peerParameters);
        return path;
    }

    /// <summary>Returns a datagram's path, or null if that path is not open. Long-header packets belong to path 0.</summary>
    private ConnectionPath? FindPath(PathManager multipath, in PathAddress from, ReadOnlySpan<byte> datagram)
    {
        if ((datagram[0] & PacketHeader.LongHeaderBit) != 0 || datagram.Length <= ConnectionId.LocalLength)
            return FindPathById(0);
        var destination = ConnectionId.FromUInt64(BinaryPrimitives.ReadUInt64BigEndian(datagram[1..]));
        return _ids.Local.Contains(destination) ? _activePath : multipath.FindPath(destination, from);
    }

    /// <summary>Returns the connection ids of the path with the given path id, or null if that path is abandoned or unknown.</summary>
    private ConnectionIds? FindConnectionIds(ulong pathId)
    {
        if (_activePath.Id == pathId)
            return _ids;
        return _multipath?.Table.Find(pathId) is { IsAbandoned: false } slot ? slot.Ids : null;
    }

    /// <summary>Ignores a late frame for an abandoned path, and rejects a frame for a path id that was never allowed.</summary>
    private QuicError? OnFrameForClosedPath(uint pathId) =>
        _multipath!.Table.IsAllowed(pathId) ? null : QuicError.ProtocolViolation;   // only reached with multipath

    /// <summary>Whether a packet contains only probing frames. A client accepts such a packet from any address.</summary>
    private bool IsProbingPacket(in IncomingPacket packet)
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
        UpdateActivePath(now, multipath);
        foreach (var slot in multipath.Table.Slots)
        {
            if (slot.Path is not { CanSend: true } path || path == _activePath)
                continue;
            if (PollOffPath(now, path, buffer, out transmit) || PollStandby(now, path, buffer, out transmit))
                return true;
        }
        if (!multipath.TryTakeProbe(now, out var to, out var data))
            return false;
        // Reuse the current connection id, because there are more addresses to probe than spare ids. The Rust library iroh does the same.
        const int Size = PathAddressManager.MinUsefulDatagramSize;
        transmit = new Transmit(to, Size, Size, Ecn.NotEct);
        return _builder.TryBuildProbe(now, buffer[..Size], RemoteIds.Current, new SentFrame(SentFrameKind.PathChallenge, 0, data), isOffPath: true);
    }

    private void UpdateActivePath(TimeSpan now, PathManager multipath)
    {
        var wasMigrating = multipath.IsMigrating;
        var selectedPath = multipath.Update(now, _activePath);
        if (selectedPath != _activePath)
        {
            SetActivePath(selectedPath);
            Statistics.Migrations++;
            _trace?.OnPathChanged(now, Path, _addresses.Current.IsValidated);
            _events.Raise(ConnectionEventKind.PathChanged);
            SignalWork();
        }
        if (wasMigrating && !multipath.IsMigrating)
            SignalWork(); // Update has raised a MigrationEnded event
    }

    /// <summary>Builds a packet for a standby path: ACKs, path challenges and responses, or a PING.</summary>
    private static bool PollStandby(TimeSpan now, ConnectionPath standby, Span<byte> buffer, out Transmit transmit)
    {
        transmit = default;
        var space = standby.ApplicationLevel.Space;
        var pathState = standby.Addresses.Current;
        var builder = standby.Builder;
        var needsPing = space.PendingProbeCount > 0 || standby.IsPingDue;
        var datagram = buffer[..(int)Math.Min(PathState.MinDatagramSize, pathState.SendAllowance)];
        standby.Loss.SetAmplificationLimited(now, standby.Addresses.IsAmplificationLimited);
        if (standby.Addresses.IsAmplificationLimited)
            return false;
        var hasFrames = needsPing || standby.Addresses.HasPendingFrames || space.Acks.IsDue(now);
        if (!hasFrames || !builder.TryBeginPacket(datagram, standby.ApplicationLevel, standby.Ids.Remote.Current, out var payload))
            return false;

        var writer = new FrameWriter(payload);
        if (space.Acks.IsPending)
            builder.WriteAck(now, ref writer, reservedBytes: standby.Addresses.HasPendingFrames ? PathAddressManager.MaxFrameBytes : 0);
        var ackBytes = writer.BytesWritten;
        standby.Addresses.WriteFrames(ref writer, ref builder.Frames, datagram.Length);
        var addsPing = (needsPing || space.ShouldElicitAck) && writer.BytesWritten == ackBytes; // a path frame would already elicit an ACK
        if (addsPing && writer.TryWritePing())
            builder.Frames.Add(new SentFrame(SentFrameKind.Ping));
        if (writer.BytesWritten == 0)
        {
            builder.DiscardPacket();
            return false;
        }
        var isAckEliciting = writer.BytesWritten > ackBytes;
        if (isAckEliciting)
            standby.IsPingDue = false;
        builder.CompletePacket(ref writer, isAckEliciting);
        if (standby.Addresses.TryClearPaddingFlag())
            builder.PadTo(datagram, datagram.Length);
        var length = builder.Seal(now, datagram);
        pathState.OnDatagramSent(length);
        transmit = new Transmit(pathState.Address, length, length, Ecn.NotEct);
        return true;
    }

    /// <summary>Returns when a path's next keep-alive is due. Each path needs its own keep-alive, because paths fail independently.</summary>
    private TimeSpan? GetKeepAliveDeadline(PathManager multipath, ConnectionPath path) =>
        _idleTimer.KeepAliveInterval > TimeSpan.Zero && multipath.OpenPathCount > 1 ? path.IdleSince + _idleTimer.KeepAliveInterval : null;

    private void KeepEarliestMultipathTimeout(PathManager multipath, ref TimeSpan next)
    {
        if (!IsHandshakeConfirmed)
            return;
        KeepEarliest(ref next, multipath.NextTimeout);
        foreach (var slot in multipath.Table.Slots)
        {
            if (slot.Path is not { CanSend: true } path)
                continue;
            KeepEarliest(ref next, GetKeepAliveDeadline(multipath, path));
            if (path == _activePath)
                continue;
            KeepEarliest(ref next, path.Loss.NextTimeout);
            KeepEarliest(ref next, path.Addresses.NextTimeout);
            if (!path.Addresses.IsAmplificationLimited)
                KeepEarliest(ref next, path.ApplicationLevel.Space.Acks.Deadline);
        }
    }

    private void HandleMultipathTimers(TimeSpan now, PathManager multipath)
    {
        foreach (var slot in multipath.Table.Slots)
        {
            if (slot.Path is not { CanSend: true } path)
                continue;
            if (path != _activePath)
                HandlePathTimers(now, path);
            if (GetKeepAliveDeadline(multipath, path) is not { } deadline || now < deadline)
                continue;
            path.IdleSince = now;
            if (path == _activePath)
                _idleTimer.RequestPing();
            else
                path.IsPingDue = true;
            path.ApplicationLevel.Space.Sent.Trim(); // the path is idle, so free the memory that tracked its sent packets
        }
    }
}
