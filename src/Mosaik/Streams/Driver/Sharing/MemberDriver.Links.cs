using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver.Sharing;

/// <content>Passes the links' frames to the core, and gives it the time, the transport's acknowledgements and the node's readiness while it has work.</content>
internal sealed partial class MemberDriver<T>
{
    private readonly Signal _tick;
    private Completion? _nextTick; // for the links that wait for room
    private bool _isTicking;
    private volatile bool _hasStopped;
    private volatile string? _unreadyReason;

    /// <summary>Waits until a link may be read. A closed link may, because only reading it ends its subscription.</summary>
    public async ValueTask WaitForRoomAsync(ProducerLink link, bool isNew, CancellationToken cancellationToken)
    {
        await _registered.WaitAsync(cancellationToken).ConfigureAwait(false); // a link can be faster than the constructor
        while (true)
        {
            Completion nextTick;
            lock (_lock)
            {
                if (isNew ? _core.HasRoomForLink : _core.HasRoomFor(link) || link.Transport.Connection.CloseInfo is not null)
                    return;
                nextTick = _nextTick ??= new Completion(_context.Scheduler);
            }

            await nextTick.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Registers a link. <paramref name="wake"/> is set whenever the link has a frame for its producer.</summary>
    public ProducerLink Open(Link link, Signal wake, TimeSpan requestedAt)
    {
        // A connection that has already closed has no watch either, but its messages can still be read.
        var watch = _context.Peers.Watch(link.Connection);
        var opened = new ProducerLink(this, link, wake, watch, new MemberLease(watch is not null || link.Connection.CloseInfo is not null, requestedAt));
        lock (_lock)
            _core.Open(opened);
        wake.Set();
        _tick.Set(); // the other links' windows shrink
        return opened;
    }

    /// <summary>Handles a frame that belongs to no message.</summary>
    public void OnNotice(ProducerLink link, ProducerFrame kind)
    {
        int workerCount;
        lock (_lock)
        {
            if (kind == ProducerFrame.NewGeneration)
                _core.OnNewGeneration();
            else if (kind == ProducerFrame.AcceptsReports)
                link.AcceptsReports = true;
            else if (kind is ProducerFrame.Recall or ProducerFrame.RecallAll)
                _core.Recall(link, includesFailed: kind == ProducerFrame.RecallAll);
            workerCount = ReserveWorkers();
        }

        link.Wake.Set();
        StartWorkers(workerCount);
        if (kind == ProducerFrame.Waiting && _logLimiter.ShouldLog(nameof(ProducerFrame.Waiting), out _))
            SharingLog.MemberWaits(_context.Logger, _consumer.Name, Name, link.Producer);
        if (kind == ProducerFrame.RecallAll && _logLimiter.ShouldLog(nameof(ProducerFrame.RecallAll), out _))
        {
            var reason = _unreadyReason is { } problem ? $"its node is not ready: {problem.TrimEnd('.')}" : "its handler keeps failing without any success";
            SharingLog.MemberRests(_context.Logger, _consumer.Name, Name, reason);
        }
    }

    /// <summary>Queues the messages of one link, and starts workers for them. Returns false if the producer has exceeded the window.</summary>
    public bool TryReceive(ProducerLink link, List<(MemberCore<T>.Item Item, MessageOutcome? Outcome)> batch)
    {
        var (isWithinWindow, hasOutcome) = (true, false);
        bool wasTicking, mustProbe;
        int workerCount;
        lock (_lock)
        {
            (wasTicking, _isTicking) = (_isTicking, true);
            _core.Now = _context.Now;
            foreach (var (item, outcome) in batch)
            {
                isWithinWindow = isWithinWindow && _core.TryReceive(item, outcome);
                hasOutcome |= outcome is not null;
            }

            mustProbe = batch.Count > 0 && link.Lease.TryStartProbe(_core.Now, link.Transport.Sender.WrittenBytes);
            workerCount = ReserveWorkers();
        }

        if (hasOutcome || mustProbe)
            link.Wake.Set();
        StartWorkers(workerCount);
        if (!wasTicking)
            _tick.Set();
        return isWithinWindow;
    }

    private async Task RunTicksAsync()
    {
        while (!_hasStopped)
        {
            _unreadyReason = _context.Discovery.Driver.Readiness.DescribeUnusableComponent(_context.Now, excludedComponent: null);
            var links = Read(() => _core.Links.Cast<ProducerLink>().Where(static link => link.Watch is not null).ToList());
            var samples = links.ConvertAll(static link => link.Sample()); // outside the lock, because the transport has its own
            TimeSpan? dueAt;
            Completion? finishedTick;
            int workerCount;
            lock (_lock)
            {
                _core.Now = _context.Now;
                foreach (var (link, (acknowledgedBytes, rtt, hasExited)) in links.Zip(samples))
                {
                    link.Lease.OnAcknowledged(acknowledgedBytes, rtt);
                    if (link.UnfinishedCount > 0)
                        link.Lease.TryStartProbe(_core.Now, link.Transport.Sender.WrittenBytes);
                    if (hasExited)
                        link.Lease.OnProducerExited(_core.Now);
                    _core.Resume(link);
                }

                dueAt = _core.Advance(isNodeReady: _unreadyReason is null);
                (_isTicking, workerCount, finishedTick, _nextTick) = (dueAt is not null, ReserveWorkers(), _nextTick, null);
                foreach (var link in _core.Links.Where(_core.HasReport).Cast<ProducerLink>())
                    link.Wake.Set();
            }

            StartWorkers(workerCount);
            finishedTick?.TrySetResult();
            await _tick.WaitAsync(_context.GetTimeUntil(dueAt)).ConfigureAwait(false);
        }
    }

    private void OnLinkClosed(ProducerLink link)
    {
        var code = link.Transport.Connection.CloseInfo?.RemoteCode;
        int discardedCount;
        lock (_lock)
            discardedCount = _core.Close(link, hasProducerEnded: code == CloseCode.GracefulShutdown && !link.IsRejected);
        if (discardedCount > 0 && !link.IsRejected && !SharingWire.IsRedelivering(code))
            SharingLog.QueueDiscarded(_context.Logger, _consumer.Name, Name, discardedCount, link.Producer);
        _tick.Set();
        _changed.Set();
    }

    /// <summary>One connection to a producer.</summary>
    internal sealed class ProducerLink(MemberDriver<T> member, Link link, Signal wake, IPeerWatch? watch, MemberLease lease)
        : MemberCore<T>.Link(link.RemoteId, lease), IBackChannel
    {
        private Task _answer = Task.CompletedTask;
        private bool _hasTakenProbe;

        public MemberDriver<T> Member => member;

        public Link Transport => link;

        public Signal Wake => wake;

        /// <summary>The failure detector's view of the producer. It is null within this process, and with a custom transport.</summary>
        public IPeerWatch? Watch => watch;

        /// <summary>Whether this member has closed the link for a frame that it rejects. The producer then delivers the messages again.</summary>
        public bool IsRejected { get; set; }

        /// <summary>Reads what the lease needs from the transport.</summary>
        public (long AcknowledgedBytes, TimeSpan Rtt, bool HasExited) Sample() => (
            link.Sender.State.Stream.AcknowledgedBytes ?? long.MaxValue, link.Rtt.GetValueOrDefault(),
            watch is { IsPortReportedClosed: true } && watch.Check() == PeerState.Exited);

        public byte[]? TakeMessage()
        {
            if (_hasTakenProbe && _answer.IsCompleted) // the caller has sent the previous frame
                _answer = member._context.Scheduler.Start(TickAfterAnswerAsync);
            byte[]? frame;
            lock (member._lock)
                frame = member._core.TakeFrame(this);
            _hasTakenProbe = frame is [];
            return frame;
        }

        public void OnClosed() => member.OnLinkClosed(this);

        /// <summary>Spares the first message after an idle time the wait for a regular tick. A busy link may never be fully acknowledged, and relies on those ticks.</summary>
        private async Task TickAfterAnswerAsync()
        {
            try
            {
                await link.WaitAllAcknowledgedAsync().ConfigureAwait(false);
                member._tick.Set();
            }
            catch (Exception error) when (error is OperationCanceledException or MosaikException)
            {
                // The link has closed, which its subscription reports.
            }
        }
    }
}
