using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// Tracks a node's topic subscriptions as a versioned bitmap, and replicates the bitmap to all senders (docs/protocol/streams.md#topics). A
/// sender may skip messages for unsubscribed topics only while it holds a lease from this node. A new subscription is confirmed once no
/// sender can skip its messages: every sender has either acknowledged the new version or holds no lease from before the change.
/// </summary>
/// <param name="lastEpoch">
/// The initial value for epochs, which identify connections. It is random, so that epochs are not reused after a restart.
/// </param>
internal sealed class SubscriberCore(ulong lastEpoch)
{
    /// <summary>
    /// How long this node treats a lease as valid after receiving the request. It exceeds the sender's lease time by 10% to allow for clock
    /// drift.
    /// </summary>
    public static readonly TimeSpan HoldTime = RouteCore.LeaseTime * 1.1;

    private readonly Dictionary<Topic, (int Count, ulong Version)> _topics = [];
    private readonly Dictionary<ushort, ulong> _words = [];
    private readonly Queue<(ulong Version, TimeSpan At)> _unconfirmed = [];
    private readonly List<SenderSession> _senders = [];
    private ulong _lastEpoch = lastEpoch;
    private ulong _version = 1;

    /// <summary>The subscriptions up to this version are confirmed.</summary>
    public ulong Confirmed { get; private set; } = 1;

    /// <summary>Whether <see cref="OnTick"/> has anything to do.</summary>
    public bool NeedsTicks => _unconfirmed.Count > 0 || _senders.Exists(static sender => sender.ChangedWords.Count > 0);

    /// <summary>
    /// Increments a topic's reference count. Returns the version that <see cref="Confirmed"/> must reach before the subscription is in
    /// effect.
    /// </summary>
    public ulong Add(Topic topic, TimeSpan now)
    {
        if (!_topics.TryGetValue(topic, out var entry))
        {
            entry.Version = ++_version;
            _unconfirmed.Enqueue((_version, now));
            SetWord(topic.Word, _words.GetValueOrDefault(topic.Word) | topic.Bit);
            foreach (var sender in _senders)
                sender.IsUpdateDue |= now < sender.LeaseUntil;
        }

        _topics[topic] = (entry.Count + 1, entry.Version);
        AdvanceConfirmed(now);
        return entry.Version;
    }

    /// <summary>Decrements a topic's reference count. If the subscription is removed, senders are notified at the next tick.</summary>
    public void Remove(Topic topic)
    {
        var (count, version) = _topics[topic];
        if (count > 1)
        {
            _topics[topic] = (count - 1, version);
            return;
        }

        _topics.Remove(topic);
        SetWord(topic.Word, _words[topic.Word] & ~topic.Bit);
    }

    /// <summary>Registers a connection to a sender, and schedules the whole bitmap to be sent on it.</summary>
    public SenderSession Open()
    {
        var sender = new SenderSession(unchecked(++_lastEpoch), [.. _words.Keys]);
        _senders.Add(sender);
        return sender;
    }

    /// <summary>
    /// Removes a closed connection, including its lease. This is safe because the sender's next connection starts without a lease and
    /// replays the skipped messages.
    /// </summary>
    public void Close(SenderSession sender, TimeSpan now)
    {
        _senders.Remove(sender);
        AdvanceConfirmed(now);
    }

    /// <summary>Handles an acknowledgement or a lease request from a sender.</summary>
    public void OnMessage(SenderSession sender, ControlMessage message, TimeSpan now)
    {
        if (message.Epoch != sender.Epoch)
            return;
        if (message.Kind == ControlKind.Request)
            (sender.LeaseUntil, sender.Request, sender.IsUpdateDue) = (now + HoldTime, message.Value, sender.IsUpdateDue || sender.ChangedWords.Count > 0);
        else if (message.Value <= _version)
            sender.Acknowledged = Math.Max(sender.Acknowledged, message.Value);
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
    /// Dequeues the next control message for a sender, or returns null. A lease is granted only after all bitmap changes made before the
    /// lease request have been sent.
    /// </summary>
    public ControlMessage? TakeMessage(SenderSession sender)
    {
        if (sender.IsUpdateDue)
        {
            (ushort Index, ulong Bits)[] words = [.. sender.ChangedWords.Take(ControlMessage.MaxWords).Select(index => (index, _words.GetValueOrDefault(index)))];
            foreach (var (index, _) in words)
                sender.ChangedWords.Remove(index);
            sender.IsUpdateDue = sender.ChangedWords.Count > 0;
            return new ControlMessage(ControlKind.Update, sender.Epoch, sender.IsUpdateDue ? 0 : _version, words);
        }

        if (sender.Request is not { } request)
            return null;
        sender.Request = null;
        return new ControlMessage(ControlKind.Grant, sender.Epoch, request);
    }

    private void SetWord(ushort index, ulong bits)
    {
        if (bits == 0)
            _words.Remove(index);
        else
            _words[index] = bits;
        foreach (var sender in _senders)
            sender.ChangedWords.Add(index);
    }

    private void AdvanceConfirmed(TimeSpan now)
    {
        var known = _version;
        foreach (var sender in _senders)
        {
            if (now < sender.LeaseUntil)
                known = Math.Min(known, sender.Acknowledged);
        }

        // Once LeaseHoldTime has passed since a change, every lease granted before the change has expired.
        while (_unconfirmed.TryPeek(out var oldest) && (oldest.Version <= known || now >= oldest.At + HoldTime))
            Confirmed = _unconfirmed.Dequeue().Version;
        Invariant.Holds(Confirmed + (ulong)_unconfirmed.Count == _version);
    }

    /// <summary>The state of one connection to a sender.</summary>
    internal sealed class SenderSession(ulong epoch, SortedSet<ushort> changed)
    {
        public ulong Epoch => epoch;

        /// <summary>The indexes of the bitmap words that have changed and have not been sent yet.</summary>
        public SortedSet<ushort> ChangedWords => changed;

        public bool IsUpdateDue { get; set; } = true;

        /// <summary>The value to echo in the grant for a pending lease request, or null if no request is pending.</summary>
        public ulong? Request { get; set; }

        public ulong Acknowledged { get; set; }

        public TimeSpan LeaseUntil { get; set; }

        /// <summary>Whether <see cref="TakeMessage"/> has a message.</summary>
        public bool HasMessage => IsUpdateDue || Request is not null;
    }
}
