using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Streams.Driver.Sharing;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <content>
/// Serves shared subscriptions beside the ordinary ones. Each has a <see cref="SharingCore"/>, which the producer's lock guards. A write waits until
/// the ordinary subscriptions and all shared ones have capacity. A producer that has never had a member has no state, loop or timer here.
/// </content>
internal sealed partial class ProducerDriver<T>
{
    private const int MaxSharedSubscriptions = 64;

    /// <summary>The interval at which the failure detector is asked about the members, while messages are unfinished.</summary>
    private static readonly TimeSpan MemberCheckInterval = TimeSpan.FromMilliseconds(100);

    private readonly Dictionary<SharedMember, OutgoingMember<T>> _memberLinks = [];
    private readonly ConcurrentQueue<SharedSubscription> _forgotten = []; // until the loop wakes
    private SharedSubscription[] _shared = []; // replaced under the lock, and also read without it
    private Signal? _sharingSignal;
    private Task? _sharingLoop;
    private bool _isCheckingMembers;
    private bool _isSharingClosed;

    private bool HasCapacity => _core.HasCapacity && HasSharedCapacity;

    private bool HasSharedCapacity => _shared.Length == 0 || FindBlockingSubscription() is null;

    private bool HasRecipients => _core.ActiveCount > 0 || _shared.Length > 0;

    private int ConsumerCount => _core.ActiveCount + _memberLinks.Count;

    public override IReadOnlyList<SharedSubscriptionState> SharedSubscriptions
    {
        get
        {
            lock (_lock)
                return [.. _shared.Select(subscription => subscription.GetState(StreamId, _context.Now))];
        }
    }

    internal (int Count, long Bytes) TakeBatch(SharedMember member, ArrayBufferWriter<byte> output, int maxBytes)
    {
        lock (_lock)
            return SharingCore.TakeBatch(member, output, maxBytes);
    }

    /// <summary>Handles a member's acknowledgements. Returns false if the frame violates the protocol. <paramref name="finished"/> is an empty scratch list.</summary>
    internal bool TryHandleMemberFrame(SharingCore core, SharedMember member, ReadOnlySpan<byte> frame, List<SharedFrame> finished)
    {
        bool isValid;
        lock (_lock)
            isValid = core.TryHandle(member, frame, _context.Now, finished);

        // The writers need not wait for this, and the pool's lock is taken once instead of once per message.
        finished.RemoveAll(static message => !message.RemoveReference());
        _context.Frames.Return(CollectionsMarshal.AsSpan(finished));
        finished.Clear();
        OnSharingChanged();
        return isValid;
    }

    /// <summary>Removes a member whose link has closed. The channel terminates first, so that a released sender sees the producer offline.</summary>
    internal void OnMemberClosed(OutgoingMember<T> member, SharingCore core, CloseCode reason)
    {
        if (Channels.SetState(member.Channel, ChannelState.Terminated, reason) == ChannelState.Connected)
            _context.Metrics.AdjustConsumerCount(StreamId, Labels, -1);
        bool hasFailed;
        lock (_lock)
        {
            hasFailed = reason == SharingWire.MemberReplaced || (reason != CloseCode.NotAllowed && member.Member is { Role: not MemberRole.Removed, SentCount: > 0 });
            core.OnLinkClosed(member.Member, reason, _isOnline, _context.Now);
            _memberLinks.Remove(member.Member);
            ChooseForm();
            _closedSubscriptionTotals.Messages += member.Channel.Datums;
            _closedSubscriptionTotals.Bytes += member.Channel.Bytes;
        }

        _authorizationGate?.Leave(member.Member.Id);
        if (hasFailed)
            SharingLog.MemberFailed(_context.Logger, Name, member.Member.Id, core.Name);
        else
            StreamsLog.ConsumerLeft(_context.Logger, Name, member.Member.Id, reason);
        OnSharingChanged();
        _sharingSignal?.Set(); // the subscription may expire now
    }

    private async Task ServeCompatibleMemberAsync(Link link, PeerInfo peer, StreamId requestedStreamId, SharingRequest request, ConsumerHints hints)
    {
        var selector = request.Key is null ? null : KeySelector<T>.TryCreate(request.Key);
        var refusal = CompileFilter(request.Criteria, out var matcher);
        if (refusal is null && (_options.Framing is not null || _authorizationGate?.TryEnter(peer) == false))
            refusal = CloseCode.NotAllowed;
        if (refusal is null)
        {
            var rule = new SharingRule<T>(request, selector, matcher, ReadCodec) { HidesKeys = _options.AcceptIf is not null || _options.Tickets.Count > 0 };
            var member = new OutgoingMember<T>(this, link, peer.Entry, rule, FindJsonConverter(hints));
            if (TryAddMember(member, out refusal) is { } subscription)
            {
                _context.Metrics.OnSubscriptionAccepted(Labels);
                if (_authorizationGate?.IsRevoked(link.RemoteId) == true)
                    member.Close(CloseCode.NotAllowed);
                OnSharingChanged();
                await member.RunAsync(subscription.Core, EncodeHandshakeResponse(requestedStreamId, isFiltered: matcher is not null)).ConfigureAwait(false);
                return;
            }

            _authorizationGate?.Leave(link.RemoteId);
        }

        StopExpecting(request.Name);
        await RefuseAsync(link, refusal.GetValueOrDefault()).ConfigureAwait(false);
    }

    private SharedSubscription? TryAddMember(OutgoingMember<T> member, out CloseCode? refusal)
    {
        var rule = member.Member.Rule;
        lock (_lock)
        {
            var subscription = Array.Find(_shared, other => other.Core.Name == rule.Request.Name);
            if (subscription is null && _shared.Length >= MaxSharedSubscriptions && _shared.MinBy(static other => other.Core.ExpiresAt) is { Core.ExpiresAt: not null } unused)
                Forget(unused);
            var replacesLink = subscription?.Core.Members.Any(other => other.Id == member.Member.Id) == true;
            var isFull = (ConsumerCount >= _options.MaxConsumers && !replacesLink) || (subscription is null && _shared.Length >= MaxSharedSubscriptions);
            refusal = _isClosed ? CloseCode.StreamNotFound : isFull ? CloseCode.NoCapacity : null;
            if (refusal is not null)
                return null;
            subscription ??= AddSubscription(rule);
            _memberLinks.Add(member.Member, member);
            ChooseForm();
            subscription.Core.Add(member.Member);
            if (_lastRefusal?.Consumer == member.Member.Id)
                _lastRefusal = null;
            _sharingSignal?.Set();
            return subscription;
        }
    }

    /// <summary>The caller must hold the lock.</summary>
    private SharedSubscription AddSubscription(SharingRule rule)
    {
        var stallTimeout = _options.StallTimeout == Timeout.InfiniteTimeSpan ? (TimeSpan?)null : _options.StallTimeout;
        var limits = new SharingLimits(_options.BufferSize, _options.MaxBufferedBytes, _options.Lagging == LagPolicy.Skip, stallTimeout);
        var subscription = new SharedSubscription(new SharingCore(rule, limits), _context, Labels);
        _shared = [.. _shared, subscription];
        _sharingSignal ??= new Signal(_context.Scheduler, _context.TimeProvider);
        _sharingLoop ??= _context.Scheduler.Start(() => RunSharingLoopAsync(_sharingSignal));
        return subscription;
    }

    /// <summary>Passes a message to each shared subscription that selects it, and returns whether one does. The caller must hold the lock.</summary>
    private bool PublishShared(T message, SharedFrame frame, ref PublishEffects effects)
    {
        var (isSelected, now) = (false, _context.Now);
        foreach (var subscription in _shared)
        {
            var core = subscription.Core;
            if (!((SharingRule<T>)core.Rule).TrySelect(message, out var key))
                continue;
            isSelected = true;
            core.Publish(frame, key, now);
            WakeMembers(core);
            effects.HasAbandoned |= core.Effects.Abandoned.Count > 0;
            if (!_isCheckingMembers && core.Count > 0)
            {
                _isCheckingMembers = true;
                _sharingSignal?.Set();
            }
        }

        return isSelected;
    }

    /// <summary>The caller must hold the lock.</summary>
    private SharedSubscription? FindBlockingSubscription()
    {
        foreach (var subscription in _shared)
        {
            if (!subscription.Core.HasCapacity(hasOrdinaryConsumers: _core.ActiveCount > 0))
                return subscription;
        }

        return null;
    }

    /// <summary>The caller must hold the lock. A signal never runs its waiter on this thread.</summary>
    private void WakeMembers(SharingCore core)
    {
        foreach (var member in core.Effects.Woken)
            _memberLinks.GetValueOrDefault(member)?.Wake();
        core.Effects.Woken.Clear();
    }

    private void OnSharingChanged()
    {
        ApplySharingEffects();
        ProcessSendQueue();
    }

    /// <summary>Wakes writers, closes links, completes flushes and reports abandoned messages. The caller must not hold the lock.</summary>
    private void ApplySharingEffects()
    {
        foreach (var subscription in _shared)
            ApplySharingEffects(subscription);
    }

    private void ApplySharingEffects(SharedSubscription subscription)
    {
        var effects = subscription.Core.Effects;
        (OutgoingMember<T>? Link, CloseCode Code)[] closed = [];
        (SharedFrame Frame, AbandonCause Cause)[] abandoned = [];
        long redeliveredCount;
        lock (_lock)
        {
            WakeMembers(subscription.Core);
            if (effects.Closed.Count + effects.Abandoned.Count > 0)
            {
                (closed, abandoned) = ([.. effects.Closed.Select(item => (_memberLinks.GetValueOrDefault(item.Member), item.Code))], [.. effects.Abandoned]);
                effects.Closed.Clear();
                effects.Abandoned.Clear();
            }

            redeliveredCount = subscription.TakeRedeliveredCount();
            if (subscription.IsThrottling && subscription.Core.HasCapacity(hasOrdinaryConsumers: _core.ActiveCount > 0))
                subscription.OnUnblocked(_context.Now);
            if (abandoned.Length == 0)
                subscription.CompleteFlushes();
        }

        if (redeliveredCount > 0)
            subscription.Counters.Redelivered.Add(redeliveredCount, subscription.Labels);
        foreach (var (link, code) in closed)
            link?.Close(code);
        if (abandoned.Length > 0)
            ReportAbandoned(subscription, abandoned);
    }

    private void ReportAbandoned(SharedSubscription subscription, (SharedFrame Frame, AbandonCause Cause)[] abandoned)
    {
        subscription.Counters.Abandoned.Add(abandoned.Length, subscription.Labels);
        foreach (var (frame, _) in abandoned)
        {
            if (_options.UndeliveredSink is not null)
                WriteToSink(frame);
            frame.Release();
        }

        bool isLogScheduled;
        lock (_lock)
        {
            isLogScheduled = subscription.NextLogAt is not null;
            subscription.OnAbandoned(abandoned.Select(static item => item.Cause), _context.Now);
            subscription.CompleteFlushes(); // after the sink has its messages
        }

        LogAbandoned(subscription, isLastChance: false);
        if (!isLogScheduled)
            _sharingSignal?.Set(); // the loop logs what the interval holds back, and sleeps while no message is unfinished
    }

    private void LogAbandoned(SharedSubscription subscription, bool isLastChance)
    {
        List<(AbandonCause Cause, long Count)> losses;
        lock (_lock)
            losses = subscription.TakeUnloggedLosses(_context.Now, isLastChance);
        foreach (var (cause, count) in losses)
        {
            var (reason, fix) = SharingHealth.Describe(cause);
            SharingLog.MessagesAbandoned(_context.Logger, Name, subscription.Core.Name, count, reason, fix);
        }
    }

    /// <summary>Decodes the message again, because the application may have changed or reused the object that it has written.</summary>
    private void WriteToSink(SharedFrame frame)
    {
        try
        {
            WriteToSink(ReadCodec.TryDecode(frame.Payload.Span, out var message) ? message : throw new InvalidDataException("The codec cannot decode its own message."));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            if (_logLimiter.ShouldLog("failed", out _))
                StreamsLog.UndeliveredFailed(_context.Logger, Name, error);
        }
    }

    /// <summary>Checks the members while messages are unfinished, and otherwise only wakes to log losses and to forget subscriptions.</summary>
    private async Task RunSharingLoopAsync(Signal signal)
    {
        TimeSpan? checkAt = null;
        while (true)
        {
            string? blocker = null;
            TimeSpan? wakeAt;
            foreach (var subscription in _shared)
            {
                LogAbandoned(subscription, isLastChance: false);
                if (((SharingRule<T>)subscription.Core.Rule).KeyError is { } error && !subscription.HasLoggedKeyError)
                {
                    subscription.HasLoggedKeyError = true;
                    SharingLog.KeyFailed(_context.Logger, Name, subscription.Core.Name, error);
                }
            }

            lock (_lock)
            {
                if (_isSharingClosed)
                    return;
                var now = _context.Now;
                if (now >= checkAt)
                {
                    blocker = CheckMembers(now);
                    _isCheckingMembers = Array.Exists(_shared, static subscription => subscription.Core.Count > 0);
                    checkAt = null;
                }

                foreach (var subscription in _shared.Where(subscription => subscription.Core.ExpiresAt <= now))
                    Forget(subscription);
                wakeAt = checkAt ??= _isCheckingMembers ? now + MemberCheckInterval : null;
                foreach (var subscription in _shared)
                    wakeAt = TimeMath.Earliest(wakeAt, TimeMath.Earliest(subscription.Core.ExpiresAt, subscription.NextLogAt));
            }

            if (blocker is not null && _logLimiter.ShouldLog("member throttles", out _))
                SharingLog.Throttled(_context.Logger, Name, blocker, FanOutCore.ThrottlingReportDelay.TotalSeconds);
            OnSharingChanged();
            ReportForgotten();
            RecordGauges();
            await signal.WaitAsync(_context.GetTimeUntil(wakeAt)).ConfigureAwait(false);
        }
    }

    private void RecordGauges()
    {
        foreach (var subscription in _shared)
        {
            (long, long, long) values;
            lock (_lock)
                values = subscription.Measure(_context.Now);
            subscription.Record(values);
        }
    }

    /// <summary>Returns what has throttled the writes for long, if anything. The caller must hold the lock.</summary>
    private string? CheckMembers(TimeSpan now)
    {
        string? blocker = null;
        foreach (var subscription in _shared)
        {
            (subscription.Core.IsAwaited, subscription.Core.HasOtherReceivers) = (subscription.IsAwaited, ConsumerCount > subscription.Core.Members.Count);

            // A subscription without messages needs no probes. A closing producer accepts no new member, so it need not wait for one.
            if (subscription.Core.Count > 0)
                subscription.Core.Check(now, _isOnline, member => _memberLinks[member].CheckPeer());
            if (_isClosed && subscription.Core.Members.Count == 0)
                subscription.Core.Close();
            blocker = subscription.UpdateThrottling(now) ?? blocker;
        }

        return blocker;
    }

    /// <summary>Removes a subscription. The caller must hold the lock, and the loop later reports the subscription's last losses.</summary>
    private void Forget(SharedSubscription subscription)
    {
        _shared = [.. _shared.Where(other => other != subscription)];
        _unflushedLoss ??= subscription.FindLoss(Name, subscription.FlushedLossCount);
        subscription.IsForgotten = true;
        _forgotten.Enqueue(subscription);
    }

    private void ReportForgotten()
    {
        while (_forgotten.TryDequeue(out var subscription))
        {
            ApplySharingEffects(subscription);
            LogAbandoned(subscription, isLastChance: true);
            subscription.Record(default);
            SharingLog.SubscriptionForgotten(_context.Logger, Name, subscription.Core.Name);
        }
    }
}
