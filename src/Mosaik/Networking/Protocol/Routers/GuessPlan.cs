using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>When a node guesses ports and with whom, and the ways that it has found so.</summary>
/// <remarks>
/// Each datagram of an attempt takes a place in the table of a router for half a minute. So a node is in one attempt at a time, whoever
/// has begun it, and rests afterwards in proportion to what it has sent.
/// </remarks>
/// <param name="self">Decides between two that dial each other.</param>
internal sealed class GuessPlan(PeerId self)
{
    /// <summary>Peers that are remembered; the one whose turn would come first makes room.</summary>
    public const int MaxPeers = 1024;

    /// <summary>The rest for each datagram.</summary>
    public static readonly TimeSpan RestPerDatagram = TimeSpan.FromMilliseconds(10);

    /// <summary>Before the next attempt with the same peer; six times as long after each further failure.</summary>
    public static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(5);

    /// <summary>The same in the end.</summary>
    public static readonly TimeSpan LongestPause = TimeSpan.FromMinutes(30);

    private static readonly TimeSpan FirstBusyPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LongestBusyPause = TimeSpan.FromMinutes(1);

    private readonly Dictionary<PeerId, Entry> _peers = [];
    private PeerId? _dialled;
    private bool _isAccepting;
    private TimeSpan _restUntil;

    /// <summary>Where a peer was found last; null if it was not.</summary>
    public IPEndPoint? WayTo(PeerId peer) => _peers.GetValueOrDefault(peer)?.Way;

    /// <summary>Begins an attempt if it is due; <see cref="End"/> follows then.</summary>
    /// <returns>The round of the offer; null if none begins.</returns>
    public byte? TryDial(TimeSpan now, PeerId peer)
    {
        if (_dialled is not null || _isAccepting || now < _restUntil || now < _peers.GetValueOrDefault(peer)?.NotBefore)
            return null;
        _dialled = peer;
        return EntryOf(peer).Misses;
    }

    /// <summary>Whether the attempt of a peer is taken; <see cref="End"/> follows then. Of two that dial each other the greater one gives in.</summary>
    public bool TryAccept(TimeSpan now, PeerId peer)
    {
        if (_isAccepting || now < _restUntil || (_dialled is { } dialled && (dialled != peer || self < peer)))
            return false;
        return _isAccepting = true;
    }

    /// <summary>A direct way to a peer is open.</summary>
    public void OnFound(PeerId peer, IPEndPoint way) => EntryOf(peer).Way = way;

    /// <summary>An attempt is over, in which this node has sent so many datagrams.</summary>
    public void End(TimeSpan now, PeerId peer, bool isDialler, GuessOutcome outcome, int sent)
    {
        if (isDialler)
            _dialled = null;
        else
            _isAccepting = false;
        _restUntil = (now > _restUntil ? now : _restUntil) + (sent * RestPerDatagram);
        var entry = EntryOf(peer);
        entry.Pause = outcome switch
        {
            GuessOutcome.Found => TimeSpan.Zero,
            GuessOutcome.Busy => Within(2 * entry.Pause, FirstBusyPause, entry.Pause > LongestBusyPause ? entry.Pause : LongestBusyPause),
            _ => Within(6 * entry.Pause, FirstPause, LongestPause),
        };
        entry.NotBefore = now + (outcome == GuessOutcome.Found ? FirstPause : entry.Pause);
        if (outcome == GuessOutcome.Missed)
            (entry.Way, entry.Misses) = (null, (byte)(entry.Misses + (isDialler ? 1 : 0)));
    }

    /// <summary>The node is behind another router: nothing holds that was found or has failed.</summary>
    public void Forget() => _peers.Clear();

    private static TimeSpan Within(TimeSpan time, TimeSpan least, TimeSpan most) => time < least ? least : time > most ? most : time;

    private Entry EntryOf(PeerId peer)
    {
        if (_peers.TryGetValue(peer, out var entry))
            return entry;
        if (_peers.Count == MaxPeers)
            _peers.Remove(_peers.MinBy(static p => (p.Value.NotBefore, p.Key)).Key);
        return _peers[peer] = new Entry();
    }

    private sealed class Entry
    {
        public IPEndPoint? Way { get; set; }

        public TimeSpan Pause { get; set; }

        public TimeSpan NotBefore { get; set; }

        public byte Misses { get; set; }
    }
}
