using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// A node's topic subscriptions, and the version that each sender has acknowledged (docs/protocol/streams.md#topics). A subscription is
/// confirmed once no sender can omit its messages: every sender has either acknowledged it or holds no lease that predates it.
/// </summary>
/// <param name="lastEpoch">A random number, so that epochs differ from those of the node's earlier runs.</param>
internal sealed class SubscriberCore(ulong lastEpoch)
{
    /// <summary>How long a lease is honored after its request has arrived. The margin covers clocks that run at different rates.</summary>
    public static readonly TimeSpan HoldTime = RouteCore.LeaseTime * 1.1;

    private readonly Dictionary<Topic, (int Count, ulong Version)> _topics = [];
    private readonly Dictionary<ushort, ulong> _words = [];
    private readonly Queue<(ulong Version, TimeSpan At)> _unconfirmed = [];
    private readonly List<Feed> _feeds = [];
    private ulong _lastEpoch = lastEpoch;
    private ulong _version = 1;

    /// <summary>The subscriptions up to this version are confirmed.</summary>
    public ulong Confirmed { get; private set; } = 1;

    /// <summary>Whether <see cref="OnTick"/> has anything to do.</summary>
    public bool NeedsTicks => _unconfirmed.Count > 0 || _feeds.Exists(static feed => feed.Changed.Count > 0);

    /// <summary>Adds a reference to a subscription, and returns the version that must be confirmed for it.</summary>
    public ulong Add(Topic topic, TimeSpan now)
    {
        if (!_topics.TryGetValue(topic, out var entry))
        {
            entry.Version = ++_version;
            _unconfirmed.Enqueue((_version, now));
            SetWord(topic.Word, _words.GetValueOrDefault(topic.Word) | topic.Bit);
            foreach (var feed in _feeds)
                feed.IsDue |= now < feed.LeaseUntil;
        }

        _topics[topic] = (entry.Count + 1, entry.Version);
        Advance(now);
        return entry.Version;
    }

    /// <summary>Reverses one <see cref="Add"/>. Senders learn of it with the next tick.</summary>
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

    /// <summary>Registers a connection to a sender, which first receives the whole bitmap.</summary>
    public Feed Open()
    {
        var feed = new Feed(unchecked(++_lastEpoch), [.. _words.Keys]);
        _feeds.Add(feed);
        return feed;
    }

    /// <summary>Removes a closed connection. The next connection starts without a lease, and replays the messages omitted meanwhile.</summary>
    public void Close(Feed feed, TimeSpan now)
    {
        _feeds.Remove(feed);
        Advance(now);
    }

    /// <summary>Handles an acknowledgement or a lease request of the feed's sender.</summary>
    public void OnMessage(Feed feed, ControlMessage message, TimeSpan now)
    {
        if (message.Epoch != feed.Epoch)
            return;
        if (message.Kind == ControlKind.Request)
            (feed.LeaseUntil, feed.Request, feed.IsDue) = (now + HoldTime, message.Value, feed.IsDue || feed.Changed.Count > 0);
        else if (message.Value <= _version)
            feed.Acknowledged = Math.Max(feed.Acknowledged, message.Value);
        Advance(now);
    }

    /// <summary>Schedules the non-urgent bitmap changes for sending, and expires leases.</summary>
    public void OnTick(TimeSpan now)
    {
        foreach (var feed in _feeds)
            feed.IsDue |= feed.Changed.Count > 0;
        Advance(now);
    }

    /// <summary>The next message for the feed's sender, or null. A grant follows all changes that preceded its request.</summary>
    public ControlMessage? TakeMessage(Feed feed)
    {
        if (feed.IsDue)
        {
            (ushort Index, ulong Bits)[] words = [.. feed.Changed.Take(ControlMessage.MaxWords).Select(index => (index, _words.GetValueOrDefault(index)))];
            foreach (var (index, _) in words)
                feed.Changed.Remove(index);
            feed.IsDue = feed.Changed.Count > 0;
            return new ControlMessage(ControlKind.Update, feed.Epoch, feed.IsDue ? 0 : _version, words);
        }

        if (feed.Request is not { } request)
            return null;
        feed.Request = null;
        return new ControlMessage(ControlKind.Grant, feed.Epoch, request);
    }

    private void SetWord(ushort index, ulong bits)
    {
        if (bits == 0)
            _words.Remove(index);
        else
            _words[index] = bits;
        foreach (var feed in _feeds)
            feed.Changed.Add(index);
    }

    private void Advance(TimeSpan now)
    {
        var known = _version;
        foreach (var feed in _feeds)
        {
            if (now < feed.LeaseUntil)
                known = Math.Min(known, feed.Acknowledged);
        }

        // After the hold time, all remaining leases were granted after the change.
        while (_unconfirmed.TryPeek(out var oldest) && (oldest.Version <= known || now >= oldest.At + HoldTime))
            Confirmed = _unconfirmed.Dequeue().Version;
        Invariant.Holds(Confirmed + (ulong)_unconfirmed.Count == _version);
    }

    /// <summary>The state of one connection to a sender.</summary>
    internal sealed class Feed(ulong epoch, SortedSet<ushort> changed)
    {
        public ulong Epoch => epoch;

        /// <summary>The words that the sender has not been sent since they changed.</summary>
        public SortedSet<ushort> Changed => changed;

        /// <summary>Whether an update is to be sent now.</summary>
        public bool IsDue { get; set; } = true;

        /// <summary>The value of a request that has not been granted yet.</summary>
        public ulong? Request { get; set; }

        public ulong Acknowledged { get; set; }

        public TimeSpan LeaseUntil { get; set; }

        /// <summary>Whether <see cref="TakeMessage"/> has a message.</summary>
        public bool HasMessage => IsDue || Request is not null;
    }
}
