using System.Net;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>
/// The multipath policy: opens and abandons paths and selects the active path (docs/protocol/paths.md). Created only if both sides
/// negotiated multipath.
/// </summary>
/// <remarks>
/// <para>The active path carries all data. The other paths are on standby and carry only responses and keep-alives. Each side selects its
/// own active path. To prevent a feedback loop, PATH_STATUS frames report only local observations and never echo the peer's status.</para>
/// <para>Only the client opens paths, and only to addresses that answered a probe. The client also decides which paths to keep, because two
/// sides that decided independently could abandon each other's choice. The client keeps one direct path, plus the relayed path as a
/// backup.</para> <para>The server abandons a path in one case: a direct path has received nothing for a long time. This is needed for iroh
/// (Rust) clients, which keep using a path as long as they receive packets on it, even if all packets that they send are lost.</para>
/// <para>Frame and timer handlers only record state. <see cref="Update"/> acts on that state before anything is sent.</para>
/// </remarks>
/// <param name="isClient">Whether this side is the client.</param>
/// <param name="table">The path ids.</param>
/// <param name="search">Schedules probes to the peer's candidate addresses.</param>
/// <param name="isRelayed">Identifies relayed addresses.</param>
/// <param name="newPath">Creates the path for a slot.</param>
/// <param name="events">Receives an event when a migration ends.</param>
internal sealed class PathManager(
    bool isClient, PathTable table, PathSearch search, Func<IPEndPoint, bool> isRelayed,
    Func<PathSlot, PathAddress, NumberedPath> newPath, ConnectionEvents events)
{
    /// <summary>
    /// The number of consecutive probe timeouts after which a path is marked as suspect (possibly failed). A single timeout usually
    /// indicates only packet loss.
    /// </summary>
    public const int SuspectProbeTimeouts = 2;

    /// <summary>A client abandons a path that has been suspect for this long, if another path is healthy.</summary>
    public static readonly TimeSpan SuspectTimeout = TimeSpan.FromSeconds(15);

    /// <summary>A server abandons a suspect direct path that has received nothing for this long.</summary>
    public static readonly TimeSpan SilenceTimeout = TimeSpan.FromSeconds(10);

    private PathAddress? _reachableAddress;     // answered a probe, so a path may be opened to it

    public PathTable Table => table;

    /// <summary>Whether a migration requested by the application is in progress.</summary>
    public bool IsMigrating => search.MigrationTarget is not null;

    /// <summary>Whether frames are waiting to be sent on the active path.</summary>
    public bool HasPendingFrames => table.HasPendingFrames || search.Addresses.HasPendingFrames;

    /// <summary>The next deadline, excluding the timers of individual paths.</summary>
    public TimeSpan? NextTimeout
    {
        get
        {
            var next = Earlier(search.NextRound, search.Probes.NextTimeout);
            foreach (var slot in table.Slots)
                next = Earlier(next, slot.RemoveAt);
            return next;
        }
    }

    public int OpenCount
    {
        get
        {
            var count = 0;
            foreach (var slot in table.Slots)
                count += slot.Path is null ? 0 : 1;
            return count;
        }
    }

    /// <summary>
    /// Returns the path for a destination id, or null if the packet must be dropped. For an unused path id, a server gets a provisional
    /// path, which <see cref="OnPacket"/> opens once the packet is authenticated.
    /// </summary>
    public NumberedPath? PathOf(in ConnectionId destination, in PathAddress from) =>
        table.Find(destination) is not { } slot ? null : slot.IsUnused && !isClient ? newPath(slot, from) : slot.Path;

    /// <summary>Records that an authenticated packet arrived on <paramref name="path"/>.</summary>
    public void OnPacket(TimeSpan now, NumberedPath path)
    {
        path.IdleSince = path.LastReceivedAt = now;
        if (!path.IsValidated && table.Find(path.Id) is { IsUnused: true } slot)
            Open(slot, path);
    }

    /// <summary>Handles a multipath or NAT traversal frame that has no equivalent in RFC 9000.</summary>
    public QuicError? OnFrame(TimeSpan now, in Frame frame)
    {
        switch (frame.Type)
        {
            case FrameType.MaxPathId:
                table.OnMaxPathId(frame.Path);
                return null;
            case FrameType.PathAbandon when table.Find(frame.Path) is { } slot:
                slot.IsAbandonedByPeer = true;
                return null;
            case FrameType.PathBackup or FrameType.PathAvailable when table.Find(frame.Path) is { } slot:
                slot.OnStatus(frame.SequenceNumber, frame.Type == FrameType.PathBackup);
                return null;
            case FrameType.AddAddress when search.Addresses.OnAdded(frame.SequenceNumber, frame.Address):
                search.ResetBackoff();
                return null;
            case FrameType.RemoveAddress:
                search.Addresses.OnRemoved(frame.SequenceNumber);
                return null;
            case FrameType.ReachOut when frame.Address is var address && search.Addresses.OnReachOut(frame.SequenceNumber, address):
                search.Probe(now, address);
                return null;
            default:
                // Nothing to do: the frame is redundant, or it reports that the peer has run out of ids. New ids are always issued as early
                // as possible.
                return table.IsAllowed(frame.Path) ? null : QuicError.ProtocolViolation;
        }
    }

    /// <summary>Handles a PATH_RESPONSE received on any path.</summary>
    public void OnResponse(TimeSpan now, ulong data)
    {
        if (search.Probes.MatchResponse(data) is not { } address)
        {
            foreach (var slot in table.Slots)
                slot.Path?.Addresses.OnResponse(now, data);
        }
        else if (!isClient)
        {
            search.Probes.Stop(address);
        }
        else if (_reachableAddress is null || address == search.MigrationTarget)
        {
            _reachableAddress = address;
        }
    }

    /// <summary>
    /// Returns PATH_CHALLENGE data to send along with a PATH_RESPONSE, if this client has no direct path. This tests the address that the
    /// server's probe came from, because a NAT may have assigned a port that the server did not advertise.
    /// </summary>
    public ulong? GetReverseChallenge(TimeSpan now, in PathAddress to) =>
        isClient && !isRelayed(to.Remote) && !HasHealthy(direct: true) ? search.Probes.GetReverseChallenge(now, to) : null;

    public bool TryTakeProbe(TimeSpan now, out PathAddress to, out ulong data) => search.Probes.TryTake(now, out to, out data);

    /// <summary>Replaces the local addresses. If any was removed, all direct paths become suspect and are probed.</summary>
    public void SetOwnAddresses(TimeSpan now, IReadOnlyList<IPEndPoint> addresses)
    {
        search.ResetBackoff();
        if (!search.Addresses.SetLocalAddresses(addresses))
            return;
        foreach (var slot in table.Slots)
        {
            if (slot.Path is not { Loss.IsHandshakeConfirmed: true } path || IsRelayed(path))
                continue;
            path.MarkSuspect(now);
            path.Loss.ProbeNow(now);
        }
    }

    /// <summary>Starts a migration requested by the application.</summary>
    public void BeginMigration(TimeSpan now, in PathAddress to) => search.BeginMigration(now, to);

    public void CancelMigration() => search.EndMigration();

    /// <summary>Applies the policy to the recorded state and returns the path that should be active.</summary>
    public NumberedPath Update(TimeSpan now, NumberedPath active)
    {
        search.Probes.Expire(now);
        if (_reachableAddress is { } answered)
            OnProbeAnswered(now, answered);
        foreach (var slot in table.Slots)
            UpdateSlot(now, slot);
        var chosen = SelectActive(active);
        var hasDirect = HasHealthy(direct: true);
        foreach (var slot in table.Slots)
        {
            if (slot.Path is { IsValidated: true } path)
                slot.SetBackup(!path.IsHealthy || (hasDirect && IsRelayed(path)));
        }
        if (isClient)
            search.StartRoundIfDue(now, lacksDirectPath: !hasDirect);
        if (search.MigrationTarget is { } to && (chosen.Addresses.Current.Address == to || !(search.Probes.IsProbing(to) || FindSlot(to) is { Path.IsValidated: false })))
        {
            search.EndMigration();
            events.Raise(ConnectionEventKind.MigrationEnded);
        }
        table.RemoveClosed(now, chosen.Loss.ThreeProbeTimeouts);
        return chosen;
    }

    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        search.Addresses.WriteFrames(ref writer, ref frames);
        table.WriteFrames(ref writer, ref frames);
    }

    /// <summary>Handles the acknowledgement of a multipath or NAT traversal frame.</summary>
    public void OnAcknowledged(in SentFrame frame)
    {
        if (frame.Kind == SentFrameKind.PathAbandon)
            table.Find(frame.Id)?.OnAbandonAcknowledged();
        else if (frame.Kind == SentFrameKind.RemoveAddress)
            search.Addresses.OnRemovalAcknowledged(frame.Id);
    }

    /// <summary>Handles the loss of a multipath or NAT traversal frame.</summary>
    public void OnLost(in SentFrame frame)
    {
        if (frame.Kind == SentFrameKind.MaxPathId)
            table.OnMaxPathIdLost(frame.Id);
        else if (frame.Kind is SentFrameKind.PathAbandon or SentFrameKind.PathStatus)
            table.Find(frame.Id)?.OnLost(frame);
        else
            search.Addresses.OnLost(frame.Kind, frame.Id);
    }

    private static TimeSpan? Earlier(TimeSpan? x, TimeSpan? y) => x is null || y < x ? y : x;

    private static void Open(PathSlot slot, NumberedPath path)
    {
        slot.Path = path;
        slot.Ids.BeginUse();
    }

    /// <summary>
    /// Handles an address that answered a probe, by opening a path if one is needed. The address is probed until it has a path.
    /// </summary>
    private void OnProbeAnswered(TimeSpan now, PathAddress address)
    {
        _reachableAddress = null;
        var isRequested = address == search.MigrationTarget;
        if (FindSlot(address) is { Path: { } known } existing)
        {
            known.Loss.ProbeNow(now);
            if (isRequested && known.IsValidated)
                KeepOnly(existing);
        }
        else if ((isRequested || !(HasHealthy(direct: true) || IsOpening())) && table.NextUnused is { } slot)
        {
            var path = newPath(slot, address);
            path.IdleSince = now;
            path.Addresses.Current.BeginValidation(now, path.Loss.ProbeTimeout);
            Open(slot, path);
        }
        else
        {
            return;
        }
        search.Probes.Stop(address);
    }

    private void UpdateSlot(TimeSpan now, PathSlot slot)
    {
        // Keep the last path: the peer may be about to open another. If it does not, the idle timeout closes the connection.
        if (slot is { IsAbandonedByPeer: true, IsAbandoned: false } && (slot.Path is null || HasOtherPath(slot)))
            slot.Abandon(PathSlot.NotNeeded);
        if (slot.Path is not { } path)
            return;
        if (path.Loss.ProbeTimeoutCount >= SuspectProbeTimeouts && path.SuspectSince is null)
            path.MarkSuspect(now);
        var address = path.Addresses.Current;
        if (!path.IsValidated && address.IsValidated && !(isClient && (address.IsValidating || address.ValidationFailed)))
            OnValidated(slot, path);
        else if (isClient && (path.IsValidated ? now - path.SuspectSince >= SuspectTimeout && HasHealthy() : address.ValidationFailed && HasOtherPath(slot)))
            slot.Abandon(PathSlot.Unstable);
        else if (!isClient && path is { IsValidated: true, IsHealthy: false } && now - path.LastReceivedAt >= SilenceTimeout && !IsRelayed(path) && HasOtherPath(slot))
            AbandonSilent(now, slot);
    }

    /// <summary>
    /// Abandons a path that receives nothing, and probes the other paths immediately. They may be suspect only because their ACKs were sent
    /// on the failed path, and waiting for their probe timers would delay PATH_ABANDON.
    /// </summary>
    private void AbandonSilent(TimeSpan now, PathSlot silent)
    {
        silent.Abandon(PathSlot.Unstable);
        foreach (var slot in table.Slots)
            slot.Path?.Loss.ProbeNow(now);
    }

    private void OnValidated(PathSlot slot, NumberedPath path)
    {
        var isNeeded = path.Addresses.Current.Address == search.MigrationTarget || !HasHealthy(direct: !IsRelayed(path));
        path.IsValidated = true;
        if (!IsRelayed(path))
            search.Probes.StopAllBut(search.MigrationTarget);
        if (isClient && isNeeded)
            KeepOnly(slot);
        else if (isClient)
            slot.Abandon(PathSlot.NotNeeded);
    }

    /// <summary>
    /// Abandons all paths except <paramref name="kept"/> and the target of a requested migration. If <paramref name="kept"/> is direct, the
    /// relayed path also stays open as a backup.
    /// </summary>
    private void KeepOnly(PathSlot kept)
    {
        var isDirect = !IsRelayed(kept.Path!);  // the slot is open
        foreach (var slot in table.Slots)
        {
            if (slot != kept && slot.Path is { } path && !(isDirect && IsRelayed(path)) && path.Addresses.Current.Address != search.MigrationTarget)
                slot.Abandon(PathSlot.NotNeeded);
        }
    }

    /// <summary>Returns the best path. The active path wins ties.</summary>
    private NumberedPath SelectActive(NumberedPath active)
    {
        PathSlot? best = null;
        var bestRank = -1;
        foreach (var slot in table.Slots)
        {
            if (slot.Path is not { CanSend: true } path)
                continue;
            var preference = (slot.IsPeerBackup ? 0 : 4) + (IsRelayed(path) ? 0 : 2);
            var rank = (slot.IsAbandonedByPeer ? 0 : 32) + (path.IsHealthy ? 16 : 0) + (path.IsValidated ? 8 : 0)
                + preference + (path == active ? 1 : 0);
            if (rank > bestRank)
                (best, bestRank) = (slot, rank);
        }
        var chosen = best!.Path!;   // the last path that can send is never abandoned
        // Retransmit the old path's in-flight data only if that path is failing; otherwise the data will still arrive.
        if (chosen != active && table.Find(active.Id) is { Path: not null } previous && (!active.IsHealthy || (previous.IsPeerBackup && !IsRelayed(active))))
            active.Loss.RetransmitAll();
        return chosen;
    }

    private bool IsRelayed(NumberedPath path) => isRelayed(path.Addresses.Current.Address.Remote);

    private PathSlot? FindSlot(in PathAddress address)
    {
        foreach (var slot in table.Slots)
        {
            if (slot.Path?.Addresses.Current.Address == address)
                return slot;
        }
        return null;
    }

    private bool HasHealthy(bool direct = false)
    {
        foreach (var slot in table.Slots)
        {
            if (slot is { IsAbandonedByPeer: false, Path: { IsHealthy: true } path } && !(direct && IsRelayed(path)))
                return true;
        }
        return false;
    }

    private bool HasOtherPath(PathSlot excluded)
    {
        foreach (var slot in table.Slots)
        {
            if (slot != excluded && slot.Path is { CanSend: true })
                return true;
        }
        return false;
    }

    private bool IsOpening()
    {
        foreach (var slot in table.Slots)
        {
            if (slot.Path is { IsValidated: false })
                return true;
        }
        return false;
    }
}
