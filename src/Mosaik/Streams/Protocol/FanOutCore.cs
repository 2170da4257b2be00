using System.Diagnostics;
using Mosaik.Networking.Frames;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// The pure heart of a producer: which subscription is given which datum, who has room, who lags.
/// </summary>
/// <remarks>
/// <para>Each subscription has a ring of frames that it was given and that its transport has not yet accepted: its
/// backlog. A datum is published to all active subscriptions at once, by reference. Who sets the pace depends on the
/// policy: the producer has room while at least one subscription has room (the fastest; those with criteria that seldom
/// match do not count), or only while all have (the slowest). A subscription whose backlog has reached twice the buffer
/// size when a datum is published for it is lagging: it is dropped, or the datum is skipped for it alone. When senders
/// are kept waiting and those who keep them take nothing for the stall timeout, these are lagging too.</para>
/// <para>Order of calls per subscription: <see cref="Add"/>, then any number of
/// <see cref="Publish(SharedFrame, ref PublishEffects)"/>, <see cref="Backlog.Take"/> and <see cref="HandedOver"/> (each taken
/// batch is handed over before the next is taken) and <see cref="NoteTaken"/>, then <see cref="Remove"/>. The caller
/// serialises all calls; time is passed in. Encoding, waiting senders, links and conditions are not its business.</para>
/// </remarks>
internal sealed class FanOutCore
{
    /// <summary>Longer stall times are infinite, so that a moment and one of them can be added.</summary>
    private static readonly TimeSpan LongestStall = TimeSpan.MaxValue / 2;

    /// <summary>An infinite stall time, as <c>Timeout.InfiniteTimeSpan</c> says it: a core does not know that type.</summary>
    private static readonly TimeSpan Never = TimeSpan.FromMilliseconds(-1);

    private readonly int _bufferSize;
    private readonly long _maxBufferedBytes;
    private readonly LagPolicy _policy;
    private readonly TimeSpan _stallTimeout;
    private readonly List<Backlog> _active = [];

    private TimeSpan? _blockedSince;
    private bool _stalled;
    private List<Backlog>? _awaited;

    /// <summary>An empty fan-out.</summary>
    public FanOutCore(int bufferSize, long maxBufferedBytes, LagPolicy policy, TimeSpan stallTimeout)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bufferSize, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(maxBufferedBytes, 1);
        _bufferSize = bufferSize;
        _maxBufferedBytes = Math.Min(maxBufferedBytes, long.MaxValue / 2); // it is doubled
        _policy = policy;
        _stallTimeout = stallTimeout > LongestStall ? Never : stallTimeout;
    }

    /// <summary>Number of subscriptions that are given datums now.</summary>
    public int ActiveCount => _active.Count;

    /// <summary>
    /// Whether a datum may be published: nobody is subscribed, or who sets the pace has room, or a stall lets senders pass.
    /// </summary>
    public bool HasRoom
    {
        get
        {
            if (_stalled)
                return true;
            if (_awaited is not null)
                return HasRoomFor(_awaited);
            if (_policy == LagPolicy.SlowProducer)
                return AllHaveRoom;

            // Those with room set the pace, if they want a good part of what those without it want: who is sent little is
            // never behind, however fast datums come.
            var (free, held) = (0f, 0f);
            foreach (var backlog in _active)
            {
                if (!RoomFor(backlog))
                    held = Math.Max(held, backlog.Share);
                else if ((free += backlog.Share) >= 0.5f)
                    return true;
            }

            return free >= held / 2; // also where nobody is subscribed
        }
    }

    /// <summary>When <see cref="OnStallCheck"/> is due, or null while no sender is kept waiting.</summary>
    public TimeSpan? StallDeadline
    {
        get
        {
            if (_blockedSince is not { } since || _stallTimeout == Never)
                return null;
            TimeSpan? deadline = null;
            foreach (var backlog in _active)
            {
                if (RoomFor(backlog) || _awaited?.Contains(backlog) == false)
                    continue;
                var own = StalledAt(backlog, since);

                // The slowest sets the pace: each is judged by itself. Otherwise one that moves speaks for all.
                if (deadline is null || (_policy == LagPolicy.SlowProducer ? own < deadline : own > deadline))
                    deadline = own;
            }

            return deadline;
        }
    }

    /// <summary>A new active subscription. It is given what is published from now on.</summary>
    /// <param name="owner">Whom to wake or drop.</param>
    /// <param name="filter">Which of the results given to
    /// <see cref="Publish(SharedFrame, ReadOnlySpan{bool}, ref PublishEffects)"/> is its own.</param>
    public Backlog Add(IBacklogOwner owner, int filter = Backlog.Everything)
    {
        var backlog = new Backlog(_bufferSize, owner, filter);
        _active.Add(backlog);
        NoteRoom();
        Check();
        return backlog;
    }

    /// <summary>
    /// Takes a subscription out, if <see cref="Publish(SharedFrame, ref PublishEffects)"/> has not done so already, and
    /// releases the frames that wait in it. Returns how many they were; a batch that was taken belongs to its writer,
    /// and counts as sent.
    /// </summary>
    public int Remove(Backlog backlog)
    {
        _active.Remove(backlog);
        NoteRoom();
        var pending = backlog.Waiting;
        backlog.ReleaseWaiting();
        Check();
        return pending;
    }

    /// <summary>
    /// Gives the frame to every active subscription, adding one reference for each. A lagging subscription leaves the
    /// active set, or misses this datum. Whom to wake and whom to drop is put into <paramref name="effects"/>.
    /// </summary>
    /// <returns>How many subscriptions the datum was meant for; 0 = undelivered.</returns>
    public int Publish(SharedFrame frame, ref PublishEffects effects) => Publish(frame, [], ref effects);

    /// <summary>The same where consumers have criteria.</summary>
    /// <param name="frame">The datum.</param>
    /// <param name="matches">Which criteria it fulfils, at the places that <see cref="Add"/> was given.</param>
    /// <param name="effects">Whom to wake and whom to drop.</param>
    /// <returns>How many subscriptions the datum was meant for; 0 = undelivered.</returns>
    public int Publish(SharedFrame frame, ReadOnlySpan<bool> matches, ref PublishEffects effects)
    {
        var matched = 0;
        for (var i = _active.Count - 1; i >= 0; i--)
        {
            var backlog = _active[i];
            var isWanted = backlog.Filter == Backlog.Everything || matches[backlog.Filter];
            backlog.NoteOffer(isWanted);
            if (!isWanted)
                continue;
            matched++;
            if (IsLagging(backlog) || (_stalled && !RoomFor(backlog)))
            {
                backlog.NoteMissed();
                if (_policy == LagPolicy.Disconnect)
                {
                    _active.RemoveAt(i);
                    effects.Drop(backlog.Owner);
                }
                else
                {
                    effects.Skipped++;
                }

                continue;
            }

            if (backlog.Push(frame))
                effects.Wake(backlog);
        }

        Check();
        return matched;
    }

    /// <summary>Whether a datum for these subscriptions may be published: one of them has room, or all have ended.</summary>
    public bool HasRoomFor(List<Backlog> recipients)
    {
        var isHeldUp = false;
        foreach (var backlog in recipients)
        {
            if (!_active.Contains(backlog))
                continue;
            if (RoomFor(backlog))
                return true;
            isHeldUp = true;
        }

        return !isHeldUp;
    }

    /// <summary>Names the recipients of the first waiting datum, which then set the pace; null for all subscriptions.</summary>
    public void Await(List<Backlog>? recipients)
    {
        if (_awaited == recipients)
            return;
        _awaited = recipients;
        NoteRoom();
    }

    /// <summary>Gives the frame to some subscriptions. One that lags is dropped, which requires <see cref="LagPolicy.Disconnect"/>.</summary>
    public void PublishTo(List<Backlog> recipients, SharedFrame frame, ref PublishEffects effects)
    {
        Invariant.Holds(_policy == LagPolicy.Disconnect);
        foreach (var recipient in recipients)
        {
            if (!_active.Contains(recipient))
                continue;
            if (IsLagging(recipient))
            {
                recipient.NoteMissed();
                _active.Remove(recipient);
                effects.Drop(recipient.Owner);
                continue;
            }

            if (recipient.Push(frame))
                effects.Wake(recipient);
        }

        Check();
    }

    /// <summary>The transport has accepted everything that was taken; the caller has released the batch.</summary>
    /// <returns>Whether more waits.</returns>
    public bool HandedOver(Backlog backlog, TimeSpan now)
    {
        var hasMore = backlog.HandedOver();
        NoteTaken(backlog, now);
        NoteRoom();
        Check();
        return hasMore;
    }

    /// <summary>
    /// The consumer's application takes datums, perhaps so few that the transport accepts nothing yet: it is slow, not
    /// stalled.
    /// </summary>
    public void NoteTaken(Backlog backlog, TimeSpan now)
    {
        backlog.NoteProgress(now);
        if (_stalled && SetsPace(backlog))
            _stalled = false;
        Check();
    }

    /// <summary>A sender waits, or was told that there is no room: the stall clock runs.</summary>
    public void NoteBlocked(TimeSpan now)
    {
        if (!HasRoom)
            _blockedSince ??= now;
        Check();
    }

    /// <summary>
    /// At <see cref="StallDeadline"/>: drops those who keep the senders waiting; where lagging ones are skipped,
    /// senders pass from now on until one of those who set the pace takes something.
    /// </summary>
    public void OnStallCheck(TimeSpan now, ref PublishEffects effects)
    {
        if (StallDeadline is not { } deadline || now < deadline || _blockedSince is not { } since)
            return;
        if (_policy == LagPolicy.Skip)
        {
            _stalled = true;
        }
        else
        {
            for (var i = _active.Count - 1; i >= 0; i--)
            {
                var backlog = _active[i];
                if (RoomFor(backlog) || now < StalledAt(backlog, since))
                    continue;
                _active.RemoveAt(i);
                effects.Drop(backlog.Owner);
            }
        }

        NoteRoom();
        Check();
    }

    private TimeSpan StalledAt(Backlog backlog, TimeSpan blockedSince) =>
        (backlog.LastProgress > blockedSince ? backlog.LastProgress : blockedSince) + _stallTimeout;

    private bool AllHaveRoom
    {
        get
        {
            foreach (var backlog in _active)
                if (!RoomFor(backlog))
                    return false;
            return true;
        }
    }

    /// <summary>Who is sent little ends no stall: those who hold senders up would do so again at once.</summary>
    private bool SetsPace(Backlog backlog)
    {
        foreach (var other in _active)
            if (!RoomFor(other) && backlog.Share < other.Share / 2)
                return false;
        return true;
    }

    private void NoteRoom()
    {
        if (HasRoom)
            _blockedSince = null;
    }

    private bool RoomFor(Backlog backlog) =>
        backlog.Count == 0 || (backlog.Count < _bufferSize && backlog.Bytes < _maxBufferedBytes);

    /// <summary>
    /// One datum fills the buffer, however large it is, so it takes two to fill it twice. Otherwise, with datums above
    /// the byte limit, only the fastest subscription would ever keep up: all others are one datum behind it now and then.
    /// </summary>
    private bool IsLagging(Backlog backlog) =>
        backlog.Count >= 2L * _bufferSize || (backlog.Count > 1 && backlog.Bytes >= 2 * _maxBufferedBytes);

    [Conditional("CHECKED")]
    private void Check()
    {
        Invariant.Holds(!_stalled || _policy == LagPolicy.Skip, "senders pass a stall only where datums may be skipped");
        foreach (var backlog in _active)
            Invariant.Holds(backlog.Count <= 2L * _bufferSize && backlog.Share is >= 0 and <= 1);
    }
}
