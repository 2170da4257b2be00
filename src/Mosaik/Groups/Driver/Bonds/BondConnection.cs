using System.Diagnostics.CodeAnalysis;
using Mosaik.Discovery;
using Mosaik.Groups.Driver.Bonds.Heartbeats;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Sharing;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>An authenticated connection to another member, with a read loop, a write loop and a heartbeat that detects failure.</summary>
/// <remarks>
/// <para>The reader cuts frames, answers pings and hands Raft messages over through a bounded inbox; a full inbox stops
/// the reading of this bond only. The writer gathers everything that waits into one write. A blocked write stops
/// neither reading nor the <see cref="IBondHeartbeat"/>.</para>
/// <para>It ends exactly once, whoever is first: a close from either side, a violation, silence, a full queue. The
/// inbox can be read by one reader, the group's driver; everything else is thread-safe.</para>
/// </remarks>
internal sealed partial class BondConnection
{
    /// <summary>The size of one write, which takes less time than waking another thread for it.</summary>
    private const int MaxBatchBytes = 64 * 1024;

    /// <summary>A message that is longer is written in parts: that the transport takes them shows that it moves.</summary>
    private const int LongMessageBytes = 512 * 1024;

    private readonly GroupContext _context;
    private readonly IBondOwner _owner;
    private readonly Link _link;
    private readonly BondQueue _queue;
    private readonly BondInbox _inbox;
    private readonly IBondHeartbeat _heartbeat;
    private readonly Signal _work;
    private readonly Completion _flushed;
    private readonly BondProgress _progress;
    private SignedPeerEntry _peer;
    private bool _isLeaving;

    public BondConnection(
        GroupContext context, IBondOwner owner, Link link, long number, SignedPeerEntry peer, BondExtension? extension)
    {
        _context = context;
        _owner = owner;
        _link = link;
        _peer = peer;
        Number = number;
        Extension = extension;
        _queue = new BondQueue(isExtended: extension is not null);
        Handle = new Bond(this);
        Id = BondSecrets.BondIdOf(link);
        _inbox = new BondInbox(context);
        _work = new Signal(context.Scheduler, context.TimeProvider);
        _flushed = new Completion(context.Scheduler);
        Ended = new Completion<CloseCode>(context.Scheduler);
        _heartbeat = link.Connection is StreamConnection stream && (extension?.Capabilities & BondExtension.Pulses) > 0
            ? new PulsedHeartbeat(context, this, stream.Shared)
            : new PingingHeartbeat(context, this);
        _progress = new BondProgress(context.Options.Consensus, owner);
        link.Receiver.PartReceived = OnPartReceived;
        link.Receiver.State.ViolationCode = CloseCode.ProtocolViolation; // the handshake is over
        link.Receiver.MaxPayload = BondMessage.MaxPayload;
    }

    /// <summary>A number no other bond of the group has.</summary>
    public long Number { get; }

    /// <summary>Equal on both ends.</summary>
    public UniqueId Id { get; }

    public PeerId PeerId => _link.RemoteId;

    /// <summary>The link below.</summary>
    public Link Link => _link;

    /// <summary>What the application gets to see.</summary>
    public Bond Handle { get; }

    /// <summary>When bytes came last: a timestamp of the node's clock.</summary>
    public long LastReadAt => _link.Receiver.LastReadAt;

    /// <summary>When the peer was last heard, on this bond or by the pulse of its connection.</summary>
    public TimeSpan HeardAt => _context.Node.TimeOf(LastReadAt) is var read && Pulse?.HeardAt > read ? Pulse.HeardAt : read;

    /// <summary>What the peer said of itself in the handshake; null from a plain peer.</summary>
    public BondExtension? Extension { get; }

    /// <summary>Whether both ends understand extensions.</summary>
    public bool IsExtended => Extension is not null;

    /// <summary>The peer's process, as a roster names it.</summary>
    public GroupMember Member => new(PeerId, Extension?.Incarnation ?? Incarnation.None);

    /// <summary>The peer's entry as it is known now.</summary>
    public SignedPeerEntry Peer
    {
        get => Volatile.Read(ref _peer);
        private set => Volatile.Write(ref _peer, value);
    }

    public TimeSpan? Rtt => _link.Rtt;

    /// <summary>Whether the peer has said goodbye.</summary>
    public bool HasDeparted { get; private set; }

    /// <summary>Whether at least one heartbeat was missed.</summary>
    public bool HasMissedHeartbeat => _heartbeat.HasMissedOne;

    /// <inheritdoc cref="IBondHeartbeat.Pulse"/>
    public Pulse? Pulse => _heartbeat.Pulse;

    /// <summary>Whether a pulse would leave at once.</summary>
    public bool MayCarryPulse => IsIdle && _link.Connection.CloseInfo is null;

    /// <summary>Whether it is not read, because the group's loop takes nothing.</summary>
    public bool IsHeldUp => _inbox.HasNoRoom;

    /// <summary>Whether nothing waits to be sent.</summary>
    public bool IsIdle => _queue.IsEmpty;

    /// <summary>Whether it is extended, and the last message was one of consensus.</summary>
    public bool IsLed { get; private set; }

    /// <summary>Why it ended, once it has.</summary>
    public CloseCode EndCode { get; private set; }

    /// <summary>Completes with the code when the bond has ended, and the list of bonds no longer shows it.</summary>
    public Completion<CloseCode> Ended { get; }

    /// <summary>Messages that wait for the driver.</summary>
    public bool HasMessages => _inbox.HasMessages;

    /// <summary>Takes a message; to be released.</summary>
    public bool TryTake([MaybeNullWhen(false)] out InboundMessage message) => _inbox.TryTake(out message);

    /// <summary>Whether a long message has moved since the last time, in either direction.</summary>
    public bool TakeProgress() => _progress.Take();

    /// <summary>Queues a frame and wakes the writer.</summary>
    public void Send(SharedFrame frame, FrameKind kind)
    {
        Enqueue(frame, kind);
        _work.Set();
    }

    /// <summary>Writes the queued frames, on this thread if they are short and the writer is idle. The caller must hold no lock.</summary>
    /// <param name="expectsMore">Whether to write after the work that waits for a thread, because that work is likely to add frames.</param>
    public void Flush(bool expectsMore = false)
    {
        var bytes = _queue.Bytes;
        if (bytes > MaxBatchBytes)
            _work.Set();
        else if (bytes > 0 && expectsMore)
            _work.SetBehind();
        else if (bytes > 0)
            _work.SetInline();
    }

    /// <summary>Queues a frame for <see cref="Flush"/>; the caller keeps its reference. A full queue skips the frame or closes the bond.</summary>
    public void Enqueue(SharedFrame frame, FrameKind kind)
    {
        _heartbeat.OnQueued();
        switch (_queue.Add(frame, kind))
        {
            case BondQueue.Result.Skipped:
                _context.Metrics.Bonds.Skipped();
                if (_context.LogLimiter.TryPass(nameof(GroupsLog.SlowBond), out var suppressed))
                    GroupsLog.SlowBond(_context.Logger, _context.GroupId, PeerId, suppressed);
                break;
            case BondQueue.Result.Full:
                Close(CloseCode.Timeout);
                break;
        }
    }

    /// <summary>Queues the pulse of its connection, which is nothing of its own.</summary>
    public void SendPulse(SharedFrame frame)
    {
        if (_queue.Add(frame, FrameKind.Message) == BondQueue.Result.Queued)
            Flush();
    }

    /// <summary>Takes over an entry of the peer, if it is newer than the one that is known.</summary>
    public void Learn(SignedPeerEntry entry)
    {
        if (entry.Version.IsNewerThan(Peer.Version))
            Peer = entry;
    }

    /// <summary>Closes at once; what waits is discarded.</summary>
    public void Close(CloseCode code) => _link.Abort(code);

    /// <summary>Says goodbye, waits until that was acknowledged or the bond has ended, and lets the peer close.</summary>
    public async Task DepartAsync(CancellationToken cancellationToken)
    {
        Send(BondMessage.DepartureFrame, FrameKind.Message);
        Volatile.Write(ref _isLeaving, true);
        _work.Set();
        try
        {
            await _flushed.WaitAsync(cancellationToken).ConfigureAwait(false);
            await Ended.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The peer had its time.
        }

        Close(CloseCode.Cancelled);
    }

    /// <summary>Reads and writes until the bond ends.</summary>
    public async Task RunAsync()
    {
        var writer = _context.Scheduler.Start(WriteAsync);
        var watch = _context.Scheduler.Start(WatchAsync);
        _heartbeat.Start();
        try
        {
            await ReadAsync().ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            // The link has ended, and its end says why.
        }
        catch (Exception error)
        {
            GroupsLog.BondFailed(_context.Logger, error, _context.GroupId, PeerId);
        }

        Close(CloseCode.Cancelled); // of no effect if somebody has closed before
        var info = await _link.Connection.WaitClosedAsync().ConfigureAwait(false);
        try
        {
            await _heartbeat.EndAsync().ConfigureAwait(false);
            await watch.ConfigureAwait(false);
            await writer.ConfigureAwait(false);
            await _link.DisposeAsync().ConfigureAwait(false);
        }
        finally
        {
            // Whatever has failed: the group cannot be left before each bond has told of its end.
            EndCode = info.RemoteCode ?? _link.Receiver.State.ClosedWith ?? CloseCode.None;
            _flushed.TrySetResult();
            if (!await _owner.OnEndedAsync(this).ConfigureAwait(false))
                Ended.TrySetResult(EndCode);
        }
    }
}
