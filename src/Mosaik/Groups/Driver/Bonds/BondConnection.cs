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

/// <summary>
/// A bond: an authenticated connection to another group member, with a read loop, a write loop and a heartbeat for failure detection.
/// </summary>
/// <remarks>
/// <para>The reader parses frames, answers pings and puts Raft messages into a bounded inbox. A full inbox pauses only this bond. The
/// writer batches the queued frames into one write. A blocked write stops neither the reader nor the <see cref="IBondHeartbeat"/>.</para>
/// <para>Members may run the Rust implementation. .NET members add an extension block to the handshake, which lists optional capabilities.
/// One is the shared heartbeat: if the bonds of several groups share a connection, one heartbeat serves them all.</para>
/// <para>The bond closes exactly once: on request from either side, or after a protocol violation, a heartbeat timeout or a queue overflow.
/// Only the group's driver may read the inbox; everything else is thread-safe.</para>
/// </remarks>
internal sealed partial class BondConnection
{
    /// <summary>
    /// The maximum size of a write batch. Up to this size, writing on the current thread is faster than waking another thread.
    /// </summary>
    private const int MaxBatchBytes = 64 * 1024;

    /// <summary>
    /// Larger messages are written in chunks. Each chunk counts as progress, so that a slow transfer is not mistaken for a failed peer.
    /// </summary>
    private const int LargeMessageBytes = 512 * 1024;

    private readonly GroupContext _context;
    private readonly BondManager _owner;
    private readonly Link _link;
    private readonly BondQueue _sendQueue;
    private readonly BondInbox _inbox;
    private readonly IBondHeartbeat _heartbeat;
    private readonly Signal _writeSignal;
    private readonly Completion _departureAcknowledged;
    private readonly BondProgress _progress;
    private bool _isDeparting;

    public BondConnection(
        GroupContext context, BondManager owner, Link link, long number, SignedPeerEntry peer, BondExtension? extension)
    {
        _context = context;
        _owner = owner;
        _link = link;
        Peer = peer;
        Number = number;
        Extension = extension;
        ClockProbe = (extension?.Capabilities & BondExtension.ReportsClock) > 0 ? new ClockProbe() : null;
        _sendQueue = new BondQueue(canRepairGaps: extension is not null); // a .NET peer can fetch the log entries that a full queue drops
        Handle = new Bond(this, BondSecrets.DeriveBondId(link));
        _inbox = new BondInbox(context);
        _writeSignal = new Signal(context.Scheduler, context.TimeProvider);
        _departureAcknowledged = new Completion(context.Scheduler);
        CloseCompletion = new Completion<CloseCode>(context.Scheduler);
        _heartbeat = link.Connection is StreamConnection stream && extension is not null
            ? new SharedHeartbeatMonitor(context, this, stream.Shared)
            : new PingingHeartbeat(context, this);
        _progress = new BondProgress(context.Options.Consensus, context.Loop);
        link.Receiver.PartialMessageReceived = OnChunkReceived;
        link.Receiver.State.ViolationCode = CloseCode.ProtocolViolation; // the handshake is over
        link.Receiver.MaxPayload = BondMessage.MaxPayload;
    }

    /// <summary>A local number that is unique among the group's bonds.</summary>
    public long Number { get; }

    public PeerId PeerId => _link.RemoteId;

    public Link Link => _link;

    /// <summary>The application's view of this bond.</summary>
    public Bond Handle { get; }

    /// <summary>The raw <see cref="TimeProvider"/> timestamp of the last read on this bond.</summary>
    public long LastReadTimestamp => _link.Receiver.LastReadAt;

    /// <summary>When this node last received data on this bond, or a shared heartbeat.</summary>
    public TimeSpan LastReceivedAt =>
        TimeMath.Max(_context.NodeContext.ToElapsedTime(LastReadTimestamp), SharedHeartbeat?.LastReceivedAt ?? TimeSpan.MinValue);

    /// <summary>The extension block of the peer's handshake, or null if the peer does not support the .NET extensions.</summary>
    public BondExtension? Extension { get; }

    /// <summary>Samples the peer's wall clock. Null if the peer does not report its time.</summary>
    public ClockProbe? ClockProbe { get; }

    /// <summary>Whether both ends support the .NET protocol extensions.</summary>
    public bool SupportsExtensions => Extension is not null;

    /// <summary>
    /// The peer's id and incarnation, which changes when the peer restarts without its state. Together they identify the peer in the Raft
    /// voter set.
    /// </summary>
    public GroupMember Member => new(PeerId, Extension?.Incarnation ?? Incarnation.None);

    public SignedPeerEntry Peer
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    public TimeSpan? Rtt => _link.Rtt;

    /// <summary>Whether the peer has announced that it is leaving the group.</summary>
    public bool HasDeparted { get; private set; }

    public bool HasMissedHeartbeat => _heartbeat.HasMissedHeartbeat;

    /// <inheritdoc cref="IBondHeartbeat.SharedHeartbeat"/>
    public SharedHeartbeat? SharedHeartbeat => _heartbeat.SharedHeartbeat;

    /// <summary>Whether a shared heartbeat would be sent without delay on this bond.</summary>
    public bool CanSendSharedHeartbeat => IsSendQueueEmpty && _link.Connection.CloseInfo is null;

    /// <summary>Whether reading is paused because the group's loop has not drained the inbox.</summary>
    public bool IsReadPaused => _inbox.IsAtCapacity;

    public bool IsSendQueueEmpty => _sendQueue.IsEmpty;

    /// <summary>Whether the last received message was a Raft message from a .NET member. More are expected, so a ping may be skipped.</summary>
    public bool HasRaftTraffic { get; private set; }

    /// <summary>The close code. It is valid once the bond is closed.</summary>
    public CloseCode FinalCloseCode { get; private set; }

    /// <summary>Completes with the close code after the bond has been removed from the bond list that the application sees.</summary>
    public Completion<CloseCode> CloseCompletion { get; }

    public bool HasMessages => _inbox.HasMessages;

    /// <summary>Dequeues a Raft message, which the caller must release.</summary>
    public bool TryDequeue([MaybeNullWhen(false)] out InboundMessage message)
    {
        if (!_inbox.TryDequeue(out message))
            return false;
        _dequeuedMessageCount++;
        return true;
    }

    /// <summary>Returns whether a large message has made progress in either direction since the last call.</summary>
    public bool ReadAndResetProgress() => _progress.ReadAndReset();

    public void Send(SharedFrame frame, FrameKind kind)
    {
        Enqueue(frame, kind);
        _writeSignal.Set();
    }

    /// <summary>
    /// Writes the queued frames. The write runs on the calling thread if little data is queued and the writer is idle, so the caller must
    /// not hold any lock.
    /// </summary>
    /// <param name="expectsMore">
    /// True to defer the write until the work items already queued on the scheduler have run, because they are likely to add more frames.
    /// </param>
    public void Flush(bool expectsMore = false)
    {
        var bytes = _sendQueue.Bytes;
        if (bytes > MaxBatchBytes)
            _writeSignal.Set();
        else if (bytes > 0 && expectsMore)
            _writeSignal.SetDeferred();
        else if (bytes > 0)
            _writeSignal.SetInline();
    }

    /// <summary>
    /// Queues a frame for the next <see cref="Flush"/>. Frames are reference-counted, and the caller must still release its own reference.
    /// If the queue is full, either the frame is dropped or the bond is closed.
    /// </summary>
    public void Enqueue(SharedFrame frame, FrameKind kind)
    {
        if (kind == FrameKind.RedundantResponse)
            return; // the frame only repeats a recent response
        _heartbeat.OnMessageQueued();
        switch (_sendQueue.Add(frame, kind))
        {
            case BondQueue.Result.Skipped:
                _context.Metrics.Bonds.RecordSkipped();
                if (_context.LogLimiter.ShouldLog(nameof(GroupsLog.SlowBond), out var suppressed))
                    GroupsLog.SlowBond(_context.Logger, _context.GroupId, PeerId, suppressed);
                break;
            case BondQueue.Result.Full:
                Close(CloseCode.Timeout);
                break;
        }
    }

    /// <summary>Sends the heartbeat of the shared connection, which does not count as activity on this bond.</summary>
    public void SendSharedHeartbeat(SharedFrame frame)
    {
        if (_sendQueue.Add(frame, FrameKind.Message) == BondQueue.Result.Queued)
            Flush();
    }

    public void UpdatePeerEntry(SignedPeerEntry entry)
    {
        if (entry.Version.IsNewerThan(Peer.Version))
            Peer = entry;
    }

    /// <summary>Closes the bond immediately and discards the queued frames.</summary>
    public void Close(CloseCode code) => _link.Abort(code);

    /// <summary>
    /// Sends a Departure message and waits for the peer to acknowledge it and close the bond. Cancellation closes the bond locally.
    /// </summary>
    public async Task DepartAsync(CancellationToken cancellationToken)
    {
        Send(BondMessage.DepartureFrame, FrameKind.Message);
        Volatile.Write(ref _isDeparting, true);
        _writeSignal.Set(); // wake the writer again, so that it sees the flag and waits for the acknowledgement
        try
        {
            await _departureAcknowledged.WaitAsync(cancellationToken).ConfigureAwait(false);
            await CloseCompletion.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The grace period has expired.
        }

        Close(CloseCode.Cancelled);
    }

    /// <summary>Reads and writes until the bond closes.</summary>
    public async Task RunAsync()
    {
        var writer = _context.Scheduler.Start(RunWriteLoopAsync);
        var closeWatcher = _context.Scheduler.Start(WatchForCloseAsync);
        _heartbeat.Start();
        try
        {
            await RunReadLoopAsync().ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            // The link is closed, and its close code gives the reason.
        }
        catch (Exception error)
        {
            GroupsLog.BondFailed(_context.Logger, error, _context.GroupId, PeerId);
        }

        Close(CloseCode.Cancelled); // has no effect if the link is already closed
        var info = await _link.Connection.WaitClosedAsync().ConfigureAwait(false);
        try
        {
            await _heartbeat.StopAsync().ConfigureAwait(false);
            await closeWatcher.ConfigureAwait(false);
            await writer.ConfigureAwait(false);
            await _link.DisposeAsync().ConfigureAwait(false);
        }
        finally
        {
            // This must run even after a failure, because leaving the group waits for every bond to report that it is closed.
            FinalCloseCode = info.RemoteCode ?? _link.Receiver.State.LocalCloseCode ?? CloseCode.None;
            HasDeparted |= info.RemoteCode == CloseCode.GroupNotFound; // the peer left before it had read the handshake's response
            _departureAcknowledged.TrySetResult();
            var isHandledByOwner = await _owner.OnClosedAsync(this).ConfigureAwait(false);
            if (!isHandledByOwner) // the group's loop has stopped
                CloseCompletion.TrySetResult(FinalCloseCode);
        }
    }
}
