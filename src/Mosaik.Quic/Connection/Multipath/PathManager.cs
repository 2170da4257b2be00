using System.Net;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>
/// The multipath policy: opens and abandons paths and selects the active path (docs/protocol/paths.md). A multipath connection starts on a
/// relayed path, and this class moves it to a direct path when hole punching finds one. Created only if both sides negotiated multipath.
/// </summary>
/// <remarks>
/// <para>Hole punching sends <em>probes</em> (PATH_CHALLENGE frames) to the peer's candidate addresses. A path is <em>validated</em> once
/// the peer has also answered a challenge on the path itself. It is <em>suspect</em> from a sign of failure until the peer acknowledges a
/// newer packet. <c>Loss.ProbeNow</c> requests such an ACK. A <em>healthy</em> path is validated and not suspect.</para>
/// <para>The active path carries all data. The other paths carry only responses and keep-alives. Each side selects its own active path.</para>
/// <para>Only the client opens paths, and only to addresses that answered a probe. The client also decides which paths to keep, because two
/// sides that decided independently could abandon each other's choice. The client keeps one direct path, plus the relayed path as a
/// backup.</para>
/// <para>The server abandons a path in one case: a direct path has received nothing for a long time. This is needed for iroh
/// (Rust) clients, which keep using a path as long as they receive packets on it, even if all packets that they send are lost.</para>
/// <para>Frame and timer handlers only record state. <see cref="Update"/> acts on that state before anything is sent.</para>
/// </remarks>
/// <param name="isClient">Whether this side is the client.</param>
/// <param name="table">Holds one slot per path id. A slot is unused, has an open path, or is abandoned.</param>
/// <param name="scheduler">Schedules the probes. Its <c>Addresses</c> holds the candidate addresses that both sides advertise.</param>
/// <param name="isRelayed">Identifies relayed addresses.</param>
/// <param name="createPath">Creates the path for a slot.</param>
/// <param name="events">Receives an event when a migration ends.</param>
internal sealed class PathManager(
    bool isClient, PathTable table, PathProbeScheduler scheduler, Func<IPEndPoint, bool> isRelayed,
    Func<PathSlot, PathAddress, ConnectionPath> createPath, ConnectionEventQueue events)
{
    /// <summary>This many consecutive probe timeouts (RFC 9002 §6.2) make a path suspect. One timeout usually indicates only packet loss.</summary>
    public const int SuspectProbeTimeouts = 2;

    /// <summary>A client abandons a path that has been suspect for this long, if another path is healthy.</summary>
    public static readonly TimeSpan SuspectTimeout = TimeSpan.FromSeconds(15);

    /// <summary>A server abandons a suspect direct path that has received nothing for this long.</summary>
    public static readonly TimeSpan SilenceTimeout = TimeSpan.FromSeconds(10);

    private PathAddress? _reachableAddress;     // answered a probe, so a path may be opened to it

    public PathTable Table => table;

    /// <summary>Whether a migration requested by the application is in progress.</summary>
    public bool IsMigrating => scheduler.MigrationTarget is not null;

    /// <summary>Whether frames are waiting to be sent on the active path.</summary>
    public bool HasPendingFrames => table.HasPendingFrames || scheduler.Addresses.HasPendingFrames;

    /// <summary>The next deadline, excluding the timers of individual paths.</summary>
    public TimeSpan? NextTimeout
    {
        get
        {
            var next = Min(scheduler.NextRoundAt, scheduler.Prober.NextTimeout);
            foreach (var slot in table.Slots)
                next = Min(next, slot.RemoveAt);
            return next;
        }
    }

    public int OpenPathCount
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
    public ConnectionPath? FindPath(in ConnectionId destination, in PathAddress from)
    {
        if (table.Find(destination) is not { } slot)
            return null;
        return slot.IsUnused && !isClient ? createPath(slot, from) : slot.Path;
    }

    /// <summary>Records that an authenticated packet arrived on <paramref name="path"/>.</summary>
    public void OnPacket(TimeSpan now, ConnectionPath path)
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
                table.OnMaxPathId(frame.PathId);
                return null;
            case FrameType.PathAbandon when table.Find(frame.PathId) is { } slot:
                slot.IsAbandonedByPeer = true;
                return null;
            case FrameType.PathBackup or FrameType.PathAvailable when table.Find(frame.PathId) is { } slot:
                slot.OnStatus(frame.SequenceNumber, frame.Type == FrameType.PathBackup);
                return null;
            case FrameType.AddAddress when scheduler.Addresses.OnAddAddress(frame.SequenceNumber, frame.Address):
                scheduler.ResetBackoff(); // the address is new, so probe it soon
                return null;
            case FrameType.RemoveAddress:
                scheduler.Addresses.OnRemoveAddress(frame.SequenceNumber);
                return null;
            // REACH_OUT asks this side to probe an address of the peer, which punches a hole into the local NAT.
            case FrameType.ReachOut when frame.Address is var address && scheduler.Addresses.OnReachOut(frame.SequenceNumber, address):
                scheduler.Probe(now, address);
                return null;
            default:
                // Nothing to do: the frame is redundant, or it reports that the peer has run out of ids. New ids are always issued as early
                // as possible.
                return table.IsAllowed(frame.PathId) ? null : QuicError.ProtocolViolation;
        }
    }

    /// <summary>Handles a PATH_RESPONSE received on any path.</summary>
    public void OnPathResponse(TimeSpan now, ulong data)
    {
        if (scheduler.Prober.MatchResponse(data) is not { } address)
        {
            // The response answers no probe, so it may answer the challenge that validates an open path.
            foreach (var slot in table.Slots)
                slot.Path?.Addresses.OnPathResponse(now, data);
        }
        else if (!isClient)
        {
            scheduler.Prober.Stop(address); // only the client opens paths
        }
        else if (_reachableAddress is null || address == scheduler.MigrationTarget)
        {
            _reachableAddress = address;
        }
    }

    /// <summary>
    /// Returns PATH_CHALLENGE data to send along with a PATH_RESPONSE, if this client has no direct path. This tests the address that the
    /// server's probe came from, because a NAT may have assigned a port that the server did not advertise.
    /// </summary>
    public ulong? GetReverseChallenge(TimeSpan now, in PathAddress to) =>
        isClient && !isRelayed(to.Remote) && !HasHealthyPath(directOnly: true) ? scheduler.Prober.GetReverseChallenge(now, to) : null;

    public bool TryTakeProbe(TimeSpan now, out PathAddress to, out ulong data) => scheduler.Prober.TryTakeDueChallenge(now, out to, out data);

    /// <summary>Replaces the local addresses. If any was removed, all direct paths become suspect and request an ACK.</summary>
    public void SetLocalAddresses(TimeSpan now, IReadOnlyList<IPEndPoint> addresses)
    {
        scheduler.ResetBackoff();
        var wasAnyRemoved = scheduler.Addresses.SetLocalAddresses(addresses);
        if (!wasAnyRemoved)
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
    public void BeginMigration(TimeSpan now, in PathAddress to) => scheduler.BeginMigration(now, to);

    public void CancelMigration() => scheduler.EndMigration();

    /// <summary>Applies the policy to the recorded state and returns the path that should be active.</summary>
    public ConnectionPath Update(TimeSpan now, ConnectionPath activePath)
    {
        scheduler.Prober.Expire(now);
        if (_reachableAddress is { } reachableAddress)
            OnProbeAnswered(now, reachableAddress);
        foreach (var slot in table.Slots)
            UpdateSlot(now, slot);
        var selectedPath = SelectActivePath(activePath);

        // Marking a path as a backup (PATH_STATUS) asks the peer to avoid it. Mark unhealthy paths, and the relay while a direct path works.
        // The peer's own marks are never echoed, which would cause a feedback loop.
        var hasDirect = HasHealthyPath(directOnly: true);
        foreach (var slot in table.Slots)
        {
            if (slot.Path is { IsValidated: true } path)
                slot.SetBackup(!path.IsHealthy || (hasDirect && IsRelayed(path)));
        }
        if (isClient)
            scheduler.StartRoundIfDue(now, lacksDirectPath: !hasDirect);

        // A migration has succeeded once its target is the active path, and has failed once nothing tries to reach the target.
        if (scheduler.MigrationTarget is { } to && (selectedPath.Addresses.Current.Address == to || !IsProbingOrValidating(to)))
        {
            scheduler.EndMigration();
            events.Raise(ConnectionEventKind.MigrationEnded);
        }
        table.RemoveClosed(now, selectedPath.Loss.ThreeProbeTimeouts);
        return selectedPath;
    }

    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        scheduler.Addresses.WriteFrames(ref writer, ref frames);
        table.WriteFrames(ref writer, ref frames);
    }

    /// <summary>Handles the acknowledgement of a multipath or NAT traversal frame.</summary>
    public void OnAcknowledged(in SentFrame frame)
    {
        if (frame.Kind == SentFrameKind.PathAbandon)
            table.Find(frame.Id)?.OnAbandonAcknowledged();
        else if (frame.Kind == SentFrameKind.RemoveAddress)
            scheduler.Addresses.OnRemovalAcknowledged(frame.Id);
    }

    /// <summary>Handles the loss of a multipath or NAT traversal frame.</summary>
    public void OnLost(in SentFrame frame)
    {
        if (frame.Kind == SentFrameKind.MaxPathId)
            table.OnMaxPathIdLost(frame.Id);
        else if (frame.Kind is SentFrameKind.PathAbandon or SentFrameKind.PathStatus)
            table.Find(frame.Id)?.OnLost(frame);
        else
            scheduler.Addresses.OnLost(frame.Kind, frame.Id);
    }

    private static TimeSpan? Min(TimeSpan? x, TimeSpan? y) => x is null || y < x ? y : x;

    private static void Open(PathSlot slot, ConnectionPath path)
    {
        slot.Path = path;
        slot.Ids.Activate(); // registers the peer's stateless reset token
    }

    /// <summary>
    /// Handles an address that answered a probe, by opening a path if one is needed. The address is probed until it has a path.
    /// </summary>
    private void OnProbeAnswered(TimeSpan now, PathAddress address)
    {
        _reachableAddress = null;
        var isRequested = address == scheduler.MigrationTarget;
        if (FindSlot(address) is { Path: { } existingPath } existingSlot)
        {
            existingPath.Loss.ProbeNow(now);
            if (isRequested && existingPath.IsValidated)
                AbandonAllExcept(existingSlot);
            scheduler.Prober.Stop(address);
        }
        else if ((isRequested || NeedsDirectPath()) && table.NextUnusedSlot is { } slot)
        {
            var path = createPath(slot, address);
            path.IdleSince = now;
            path.Addresses.Current.BeginValidation(now, path.Loss.ProbeTimeout);
            Open(slot, path);
            scheduler.Prober.Stop(address);
        }
    }

    private void UpdateSlot(TimeSpan now, PathSlot slot)
    {
        // Keep the last path: the peer may be about to open another. If it does not, the idle timeout closes the connection.
        if (slot is { IsAbandonedByPeer: true, IsAbandoned: false } && (slot.Path is null || HasOtherPath(slot)))
            slot.Abandon(PathSlot.NotNeededCode);
        if (slot.Path is not { } path)
            return;
        if (path.Loss.ProbeTimeoutCount >= SuspectProbeTimeouts && path.SuspectSince is null)
            path.MarkSuspect(now);
        var address = path.Addresses.Current;
        // On a client, address.IsValidated is true from the start. The path is validated only once its challenge has been answered too.
        var isChallengeUnanswered = isClient && (address.IsValidating || address.ValidationFailed);
        if (!path.IsValidated && address.IsValidated && !isChallengeUnanswered)
            OnValidated(slot, path);
        else if (isClient && ShouldClientAbandon(now, slot, path))
            slot.Abandon(PathSlot.UnstableCode);
        else if (!isClient && IsSilentDirectPath(now, path) && HasOtherPath(slot))
            AbandonSilentPath(now, slot);
    }

    private bool ShouldClientAbandon(TimeSpan now, PathSlot slot, ConnectionPath path) => path.IsValidated
        ? path.SuspectSince is { } suspectSince && now - suspectSince >= SuspectTimeout && HasHealthyPath()
        : path.Addresses.Current.ValidationFailed && HasOtherPath(slot);

    private bool IsSilentDirectPath(TimeSpan now, ConnectionPath path) =>
        path is { IsValidated: true, IsHealthy: false } && now - path.LastReceivedAt >= SilenceTimeout && !IsRelayed(path);

    /// <summary>
    /// Abandons a path that receives nothing, and requests an ACK on the other paths immediately. They may be suspect only because their
    /// ACKs were sent on the failed path, and waiting for their timers would delay PATH_ABANDON.
    /// </summary>
    private void AbandonSilentPath(TimeSpan now, PathSlot silentSlot)
    {
        silentSlot.Abandon(PathSlot.UnstableCode);
        foreach (var slot in table.Slots)
            slot.Path?.Loss.ProbeNow(now);
    }

    private void OnValidated(PathSlot slot, ConnectionPath path)
    {
        // The new path is needed if the application asked for it, or if no healthy path is at least as good (direct beats relayed).
        var isNeeded = path.Addresses.Current.Address == scheduler.MigrationTarget || !HasHealthyPath(directOnly: !IsRelayed(path));
        path.IsValidated = true;
        if (!IsRelayed(path))
            scheduler.Prober.StopAllExcept(scheduler.MigrationTarget);
        if (isClient && isNeeded)
            AbandonAllExcept(slot);
        else if (isClient)
            slot.Abandon(PathSlot.NotNeededCode);
    }

    /// <summary>
    /// Abandons all paths except <paramref name="retainedSlot"/> and the target of a requested migration. If the retained path is direct,
    /// the relayed path also stays open as a backup.
    /// </summary>
    private void AbandonAllExcept(PathSlot retainedSlot)
    {
        var isDirect = !IsRelayed(retainedSlot.Path!);  // the slot is open
        foreach (var slot in table.Slots)
        {
            if (slot != retainedSlot && slot.Path is { } path
                && !(isDirect && IsRelayed(path))
                && path.Addresses.Current.Address != scheduler.MigrationTarget)
                slot.Abandon(PathSlot.NotNeededCode);
        }
    }

    /// <summary>
    /// Returns the best path. The criteria, by descending weight: not abandoned by the peer, healthy, validated, not marked as a backup by
    /// the peer, direct, and already active. Each criterion is one bit of the rank, so it outweighs all later criteria together.
    /// </summary>
    private ConnectionPath SelectActivePath(ConnectionPath activePath)
    {
        PathSlot? best = null;
        var bestRank = -1;
        foreach (var slot in table.Slots)
        {
            if (slot.Path is not { CanSend: true } path)
                continue;
            var preference = (slot.IsPeerBackup ? 0 : 4) + (IsRelayed(path) ? 0 : 2);
            var rank = (slot.IsAbandonedByPeer ? 0 : 32) + (path.IsHealthy ? 16 : 0) + (path.IsValidated ? 8 : 0)
                + preference + (path == activePath ? 1 : 0);
            if (rank > bestRank)
                (best, bestRank) = (slot, rank);
        }
        var selectedPath = best!.Path!;   // the last path that can send is never abandoned
        if (selectedPath == activePath || table.Find(activePath.Id) is not { Path: not null } previous)
            return selectedPath;
        // Retransmit the old path's in-flight data only if that path is failing; otherwise the data will still arrive. The peer reports a
        // failing direct path by marking it as a backup.
        if (!activePath.IsHealthy || (previous.IsPeerBackup && !IsRelayed(activePath)))
            activePath.Loss.RetransmitAll();
        return selectedPath;
    }

    private bool NeedsDirectPath() => !HasHealthyPath(directOnly: true) && !HasUnvalidatedPath();

    private bool IsProbingOrValidating(in PathAddress to) => scheduler.Prober.IsProbing(to) || FindSlot(to) is { Path.IsValidated: false };

    private bool IsRelayed(ConnectionPath path) => isRelayed(path.Addresses.Current.Address.Remote);

    private PathSlot? FindSlot(in PathAddress address)
    {
        foreach (var slot in table.Slots)
        {
            if (slot.Path?.Addresses.Current.Address == address)
                return slot;
        }
        return null;
    }

    private bool HasHealthyPath(bool directOnly = false)
    {
        foreach (var slot in table.Slots)
        {
            if (slot is { IsAbandonedByPeer: false, Path: { IsHealthy: true } path } && !(directOnly && IsRelayed(path)))
                return true;
        }
        return false;
    }

    private bool HasOtherPath(PathSlot excludedSlot)
    {
        foreach (var slot in table.Slots)
        {
            if (slot != excludedSlot && slot.Path is { CanSend: true })
                return true;
        }
        return false;
    }

    private bool HasUnvalidatedPath()
    {
        foreach (var slot in table.Slots)
        {
            if (slot.Path is { IsValidated: false })
                return true;
        }
        return false;
    }
}
