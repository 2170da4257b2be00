using System.Net;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>
/// The rules of a connection with several paths: which are opened and given up, and which one carries the data
/// (docs/protocol/paths.md). Exists only when both ends have agreed on multipath.
/// </summary>
/// <remarks>
/// <para>
/// One path carries all data; the others stand by, answer and are kept alive. Each end chooses for what it sends, and says by
/// PATH_STATUS what it knows itself, never what it was told, so that the two cannot chase each other.
/// </para>
/// <para>
/// Only a client opens paths, to addresses that have answered a probe, and it chooses which to keep: two ends that both did could each
/// give up the one that the other has kept. It keeps one direct path, and the relayed one in reserve. A server gives up only a direct
/// path that has long been silent: iroh stays on one as long as anything arrives there, though nothing of its own gets through.
/// </para>
/// <para>Frames and timers only take notes. <see cref="Settle"/> draws the conclusions, before anything is sent.</para>
/// </remarks>
/// <param name="isClient">Our role.</param>
/// <param name="table">The path ids.</param>
/// <param name="search">Looks for the peer.</param>
/// <param name="isRelayed">Which addresses lead through a relay.</param>
/// <param name="newPath">Makes the path of a slot.</param>
/// <param name="events">Hears of the end of a move.</param>
internal sealed class PathManager(
    bool isClient, PathTable table, PathSearch search, Func<IPEndPoint, bool> isRelayed,
    Func<PathSlot, PathAddress, NumberedPath> newPath, ConnectionEvents events)
{
    /// <summary>Probe timeouts in a row that cast doubt on a path; one is an everyday loss.</summary>
    public const int DoubtfulProbes = 2;

    /// <summary>A path that has been doubted for so long is given up, if another one works.</summary>
    public static readonly TimeSpan LongestDoubt = TimeSpan.FromSeconds(15);

    /// <summary>A server gives up a direct path that it doubts, and on which nothing has come for so long.</summary>
    public static readonly TimeSpan LongestSilence = TimeSpan.FromSeconds(10);

    private PathAddress? _answered;     // where a path is to be opened

    /// <summary>The path ids.</summary>
    public PathTable Table => table;

    /// <summary>Whether the application waits for the connection to be elsewhere.</summary>
    public bool IsMoving => search.MoveTo is not null;

    /// <summary>Whether frames wait for the path that carries the data.</summary>
    public bool HasPendingFrames => table.HasPendingFrames || search.Addresses.HasPendingFrames;

    /// <summary>When something is due, apart from the timers of single paths.</summary>
    public TimeSpan? NextTimeout
    {
        get
        {
            var next = Earlier(search.NextRound, search.Probes.NextTimeout);
            foreach (var slot in table.Slots)
                next = Earlier(next, slot.ForgetAt);
            return next;
        }
    }

    /// <summary>How many paths are open.</summary>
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
    /// The path that a packet with this destination id is on; null if it is not to be read. A server gets a new one for an unused
    /// id, which counts only from <see cref="OnPacket"/> on.
    /// </summary>
    public NumberedPath? PathOf(in ConnectionId destination, in PathAddress from) =>
        table.Find(destination) is not { } slot ? null : slot.IsUnused && !isClient ? newPath(slot, from) : slot.Path;

    /// <summary>An authentic packet has come on a path.</summary>
    public void OnPacket(TimeSpan now, NumberedPath path)
    {
        path.QuietSince = path.HeardAt = now;
        if (!path.IsProved && table.Find(path.Id) is { IsUnused: true } slot)
            Open(slot, path);
    }

    /// <summary>A frame of either extension, but for those that RFC 9000 has as well.</summary>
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
                search.OnNews();
                return null;
            case FrameType.RemoveAddress:
                search.Addresses.OnRemoved(frame.SequenceNumber);
                return null;
            case FrameType.ReachOut when frame.Address is var address && search.Addresses.OnReachOut(frame.SequenceNumber, address):
                search.Probe(now, address);
                return null;
            default:
                // No news; or the peer says that it lacks ids, which it gets as soon as there are any.
                return table.IsAllowed(frame.Path) ? null : QuicError.ProtocolViolation;
        }
    }

    /// <summary>PATH_RESPONSE, on whichever path it came.</summary>
    public void OnResponse(TimeSpan now, ulong data)
    {
        if (search.Probes.Answered(data) is not { } address)
        {
            foreach (var slot in table.Slots)
                slot.Path?.Addresses.OnResponse(now, data);
        }
        else if (!isClient)
        {
            search.Probes.Stop(address);
        }
        else if (_answered is null || address == search.MoveTo)
        {
            _answered = address;
        }
    }

    /// <summary>A client that lacks a direct path asks back where it is asked from: a router may show its server at an unnamed port.</summary>
    public ulong? ChallengeInAnswer(TimeSpan now, in PathAddress to) =>
        isClient && !isRelayed(to.Remote) && !HasHealthy(direct: true) ? search.Probes.AskInAnswer(now, to) : null;

    /// <summary>Takes a probe that is due.</summary>
    public bool TryTakeProbe(TimeSpan now, out PathAddress to, out ulong data) => search.Probes.TryTake(now, out to, out data);

    /// <summary>Our addresses are these from now on. If one is gone, direct paths have to show that they still work.</summary>
    public void SetOwnAddresses(TimeSpan now, IReadOnlyList<IPEndPoint> addresses)
    {
        search.OnNews();
        if (!search.Addresses.SetOwn(addresses))
            return;
        foreach (var slot in table.Slots)
        {
            if (slot.Path is not { Loss.IsHandshakeConfirmed: true } path || IsRelayed(path))
                continue;
            path.Doubt(now);
            path.Loss.ProbeNow(now);
        }
    }

    /// <summary>The application wants the connection at another address.</summary>
    public void BeginMove(TimeSpan now, in PathAddress to) => search.BeginMove(now, to);

    /// <summary>It does not any more.</summary>
    public void GiveUpMove() => search.EndMove();

    /// <summary>Draws the conclusions from all that has happened, and returns the path that is to carry the data.</summary>
    public NumberedPath Settle(TimeSpan now, NumberedPath carrier)
    {
        search.Probes.Expire(now);
        if (_answered is { } answered)
            OnAnswered(now, answered);
        foreach (var slot in table.Slots)
            Review(now, slot);
        var chosen = Choose(carrier);
        var hasDirect = HasHealthy(direct: true);
        foreach (var slot in table.Slots)
        {
            if (slot.Path is { IsProved: true } path)
                slot.SetBackup(!path.IsHealthy || (hasDirect && IsRelayed(path)));
        }
        if (isClient)
            search.Look(now, lacksDirectPath: !hasDirect);
        if (search.MoveTo is { } to && (chosen.Addresses.Current.Address == to || !(search.Probes.IsAsking(to) || At(to) is { Path.IsProved: false })))
        {
            search.EndMove();
            events.Raise(ConnectionEventKind.MoveEnded);
        }
        table.ForgetEnded(now, chosen.Loss.ThreeProbeTimeouts);
        return chosen;
    }

    /// <summary>Writes what fits.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        search.Addresses.WriteFrames(ref writer, ref frames);
        table.WriteFrames(ref writer, ref frames);
    }

    /// <summary>The peer has a frame of either extension.</summary>
    public void OnAcknowledged(in SentFrame frame)
    {
        if (frame.Kind == SentFrameKind.PathAbandon)
            table.Find(frame.Id)?.OnAbandonAcknowledged();
        else if (frame.Kind == SentFrameKind.RemoveAddress)
            search.Addresses.OnRemovalAcknowledged(frame.Id);
    }

    /// <summary>One was lost.</summary>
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

    /// <summary>The way to an address works in both directions. Until a path is opened there it is asked on.</summary>
    private void OnAnswered(TimeSpan now, PathAddress address)
    {
        _answered = null;
        var isWish = address == search.MoveTo;
        if (At(address) is { Path: { } known } there)
        {
            known.Loss.ProbeNow(now);
            if (isWish && known.IsProved)
                KeepOnly(there);
        }
        else if ((isWish || !(HasHealthy(direct: true) || IsOpening())) && table.NextUnused is { } slot)
        {
            var path = newPath(slot, address);
            path.QuietSince = now;
            path.Addresses.Current.BeginValidation(now, path.Loss.ProbeTimeout);
            Open(slot, path);
        }
        else
        {
            return;
        }
        search.Probes.Stop(address);
    }

    private void Review(TimeSpan now, PathSlot slot)
    {
        // The last path is kept: the peer may be about to open another one, and else the connection ends in silence.
        if (slot is { IsAbandonedByPeer: true, IsAbandoned: false } && (slot.Path is null || HasOther(slot)))
            slot.Abandon(PathSlot.NotWanted);
        if (slot.Path is not { } path)
            return;
        if (path.Loss.ProbeTimeoutCount >= DoubtfulProbes && path.DoubtedSince is null)
            path.Doubt(now);
        var address = path.Addresses.Current;
        if (!path.IsProved && address.IsValidated && !(isClient && (address.IsValidating || address.ValidationFailed)))
            OnProved(slot, path);
        else if (isClient && (path.IsProved ? now - path.DoubtedSince >= LongestDoubt && HasHealthy() : address.ValidationFailed && HasOther(slot)))
            slot.Abandon(PathSlot.Unstable);
        else if (!isClient && path is { IsProved: true, IsHealthy: false } && now - path.HeardAt >= LongestSilence && !IsRelayed(path) && HasOther(slot))
            AbandonSilent(now, slot);
    }

    /// <summary>The others may be doubted as well, for their acknowledgements went that way: PATH_ABANDON must not wait for their timers.</summary>
    private void AbandonSilent(TimeSpan now, PathSlot silent)
    {
        silent.Abandon(PathSlot.Unstable);
        foreach (var slot in table.Slots)
            slot.Path?.Loss.ProbeNow(now);
    }

    private void OnProved(PathSlot slot, NumberedPath path)
    {
        var isNeeded = path.Addresses.Current.Address == search.MoveTo || !HasHealthy(direct: !IsRelayed(path));
        path.IsProved = true;
        if (!IsRelayed(path))
            search.Probes.StopAllBut(search.MoveTo);
        if (isClient && isNeeded)
            KeepOnly(slot);
        else if (isClient)
            slot.Abandon(PathSlot.NotWanted);
    }

    /// <summary>Gives up all other paths, but for a relayed one behind a direct one, and for one that the application waits for.</summary>
    private void KeepOnly(PathSlot kept)
    {
        var isDirect = !IsRelayed(kept.Path!);  // it is open
        foreach (var slot in table.Slots)
        {
            if (slot != kept && slot.Path is { } path && !(isDirect && IsRelayed(path)) && path.Addresses.Current.Address != search.MoveTo)
                slot.Abandon(PathSlot.NotWanted);
        }
    }

    /// <summary>The best path; among equals the one that carries the data now.</summary>
    private NumberedPath Choose(NumberedPath carrier)
    {
        PathSlot? best = null;
        var bestRank = -1;
        foreach (var slot in table.Slots)
        {
            if (slot.Path is not { CanSend: true } path)
                continue;
            var preference = (slot.IsBackupOfPeer ? 0 : 4) + (IsRelayed(path) ? 0 : 2);
            var rank = (slot.IsAbandonedByPeer ? 0 : 32) + (path.IsHealthy ? 16 : 0) + (path.IsProved ? 8 : 0)
                + preference + (path == carrier ? 1 : 0);
            if (rank > bestRank)
                (best, bestRank) = (slot, rank);
        }
        var chosen = best!.Path!;   // the last path that can send is never given up
        // What is under way on a path that works arrives there; only trouble is worth sending it twice.
        if (chosen != carrier && table.Find(carrier.Id) is { Path: not null } left && (!carrier.IsHealthy || (left.IsBackupOfPeer && !IsRelayed(carrier))))
            carrier.Loss.RepeatAll();
        return chosen;
    }

    private bool IsRelayed(NumberedPath path) => isRelayed(path.Addresses.Current.Address.Remote);

    private PathSlot? At(in PathAddress address)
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

    private bool HasOther(PathSlot one)
    {
        foreach (var slot in table.Slots)
        {
            if (slot != one && slot.Path is { CanSend: true })
                return true;
        }
        return false;
    }

    private bool IsOpening()
    {
        foreach (var slot in table.Slots)
        {
            if (slot.Path is { IsProved: false })
                return true;
        }
        return false;
    }
}
