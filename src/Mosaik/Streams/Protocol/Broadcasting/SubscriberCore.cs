using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// Tracks a node's topic subscriptions, and replicates them to all senders (docs/protocol/streams.md#topics). Each topic hashes to one bit
/// of a bitmap, which is stored and sent in 64-bit words. Each new subscription increments the bitmap's version.
/// <para>A sender's copy of the bitmap may be outdated, so it may skip unsubscribed topics only while it holds a lease from this node. A new
/// subscription is confirmed once every sender has either acknowledged its version or holds no lease from before it.</para>
/// </summary>
/// <param name="lastEpoch">
/// The start of the connection numbers (epochs). Each message carries its epoch, so that messages about an earlier connection are ignored.
/// The start is random, so that epochs are not reused after a restart.
/// </param>
internal sealed class SubscriberCore(ulong lastEpoch)
{
    /// <summary>
    /// How long this node treats a lease as valid after receiving the request. It exceeds the sender's lease time by 10% to allow for clock
    /// drift.
    /// </summary>
    public static readonly TimeSpan LeaseHoldTime = RouteCore.LeaseDuration * 1.1;

    private readonly Dictionary<Topic, (int Count, ulong Version)> _topics = [];
    private readonly Dictionary<ushort, ulong> _bitmapWords = [];
    private readonly Queue<(ulong Version, TimeSpan At)> _unconfirmedVersions = [];
    private readonly List<SenderSession> _senders = [];
    private ulong _lastEpoch = lastEpoch;
    private ulong _version = 1;

    /// <summary>The subscriptions up to this version are confirmed.</summary>
    public ulong ConfirmedVersion { get; private set; } = 1;

    /// <summary>Whether <see cref="OnTick"/> has anything to do.</summary>
    public bool NeedsTicks => _unconfirmedVersions.Count > 0 || _senders.Exists(static sender => sender.ChangedWords.Count > 0);

    /// <summary>
    /// Increments a topic's reference count. Returns the version that <see cref="ConfirmedVersion"/> must reach before the subscription is in
    /// effect.
    /// </summary>
    public ulong Subscribe(Topic topic, TimeSpan now)
    {
        if (!_topics.TryGetValue(topic, out var entry))
        {
            entry.Version = ++_version;
            _unconfirmedVersions.Enqueue((_version, now));
            SetWord(topic.WordIndex, _bitmapWords.GetValueOrDefault(topic.WordIndex) | topic.BitMask);
            foreach (var sender in _senders)
                sender.IsUpdateDue |= now < sender.LeaseExpiresAt; // only lease holders delay the confirmation; others wait for a tick
        }

        _topics[topic] = (entry.Count + 1, entry.Version);
        AdvanceConfirmed(now);
        return entry.Version;
    }

    /// <summary>Decrements a topic's reference count. If the subscription is removed, senders are notified at the next tick.</summary>
    public void Unsubscribe(Topic topic)
    {
        var (count, version) = _topics[topic];
        if (count > 1)
        {
            _topics[topic] = (count - 1, version);
            return;
        }

        _topics.Remove(topic);
        SetWord(topic.WordIndex, _bitmapWords[topic.WordIndex] & ~topic.BitMask);
    }

    /// <summary>Registers a connection to a sender, and schedules the whole bitmap to be sent on it.</summary>
    public SenderSession OpenSession()
    {
        var sender = new SenderSession(unchecked(++_lastEpoch), [.. _bitmapWords.Keys]);
        _senders.Add(sender);
        return sender;
    }

    /// <summary>
    /// Removes a closed connection, including its lease. This is safe because the sender's next connection starts without a lease and
    /// replays the skipped messages.
    /// </summary>
    public void CloseSession(SenderSession sender, TimeSpan now)
    {
        _senders.Remove(sender);
        AdvanceConfirmed(now);
    }

    /// <summary>Handles a sender's lease request, or its acknowledgement, whose value is the bitmap version that it has applied.</summary>
    public void OnMessage(SenderSession sender, ControlMessage message, TimeSpan now)
    {
        if (message.Epoch != sender.Epoch)
            return;
        if (message.Kind == ControlKind.LeaseRequest)
        {
            sender.LeaseExpiresAt = now + LeaseHoldTime;
            sender.PendingLeaseRequest = message.Value;
            sender.IsUpdateDue |= sender.ChangedWords.Count > 0; // unsent changes must precede the grant
        }
        else if (message.Value <= _version)
        {
            sender.AcknowledgedVersion = Math.Max(sender.AcknowledgedVersion, message.Value);
        }

        AdvanceConfirmed(now);
    }

    /// <summary>Schedules the non-urgent bitmap changes for sending, and expires leases.</summary>
    public void OnTick(TimeSpan now)
    {
        foreach (var sender in _senders)
            sender.IsUpdateDue |= sender.ChangedWords.Count > 0;
        AdvanceConfirmed(now);
    }

    /// <summary>
    /// Dequeues the next control message for a sender, or returns null. An update carries version 0 if more words follow. A lease is
    /// granted only after all bitmap changes made before the lease request have been sent.
    /// </summary>
    public ControlMessage? TakeMessage(SenderSession sender)
    {
        if (sender.IsUpdateDue)
        {
            (ushort Index, ulong Bits)[] words =
                [.. sender.ChangedWords.Take(ControlMessage.MaxWords).Select(index => (index, _bitmapWords.GetValueOrDefault(index)))];
            foreach (var (index, _) in words)
                sender.ChangedWords.Remove(index);
            sender.IsUpdateDue = sender.ChangedWords.Count > 0;
            return new ControlMessage(ControlKind.Update, sender.Epoch, sender.IsUpdateDue ? 0 : _version, words);
        }

        if (sender.PendingLeaseRequest is not { } request)
            return null;
        sender.PendingLeaseRequest = null;
        return new ControlMessage(ControlKind.LeaseGrant, sender.Epoch, request);
    }

    private void SetWord(ushort index, ulong bits)
    {
        if (bits == 0)
            _bitmapWords.Remove(index);
        else
            _bitmapWords[index] = bits;
        foreach (var sender in _senders)
            sender.ChangedWords.Add(index);
    }

    private void AdvanceConfirmed(TimeSpan now)
    {
        var minAcknowledgedVersion = _version;
        foreach (var sender in _senders)
        {
            if (now < sender.LeaseExpiresAt)
                minAcknowledgedVersion = Math.Min(minAcknowledgedVersion, sender.AcknowledgedVersion);
        }

        // Once LeaseHoldTime has passed since a change, every lease granted before the change has expired.
        while (_unconfirmedVersions.TryPeek(out var oldest) && (oldest.Version <= minAcknowledgedVersion || now >= oldest.At + LeaseHoldTime))
            ConfirmedVersion = _unconfirmedVersions.Dequeue().Version;
        Invariant.Holds(ConfirmedVersion + (ulong)_unconfirmedVersions.Count == _version);
    }

    /// <summary>The state of one connection to a sender.</summary>
    internal sealed class SenderSession(ulong epoch, SortedSet<ushort> changedWords)
    {
        public ulong Epoch => epoch;

        /// <summary>The indexes of the bitmap words that have changed and have not been sent yet.</summary>
        public SortedSet<ushort> ChangedWords => changedWords;

        public bool IsUpdateDue { get; set; } = true;

        /// <summary>The value to echo in the grant for a pending lease request, or null if no request is pending.</summary>
        public ulong? PendingLeaseRequest { get; set; }

        public ulong AcknowledgedVersion { get; set; }

        public TimeSpan LeaseExpiresAt { get; set; }

        /// <summary>Whether <see cref="TakeMessage"/> has a message.</summary>
        public bool HasMessage => IsUpdateDue || PendingLeaseRequest is not null;
    }
}
