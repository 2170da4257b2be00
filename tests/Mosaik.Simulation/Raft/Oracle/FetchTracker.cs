using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Raft.Oracle;

/// <summary>Tracks the log ranges that peers have offered to a member during catch-up, and the member's fetch requests.</summary>
internal sealed class FetchTracker
{
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(60);

    private readonly Dictionary<PeerId, LogRange> _offered = [];
    private readonly Dictionary<PeerId, TimeSpan> _asked = [];
    private readonly Dictionary<PeerId, (int Failures, TimeSpan RestsUntil)> _slow = [];

    // The send times of unanswered requests, in order (bonds are FIFO). Requests outlive the catch-up that sent them.
    private readonly Dictionary<PeerId, Queue<TimeSpan>> _open = [];
    private TimeSpan? _idleSince;

    /// <summary>Called when the catch-up finishes.</summary>
    public void Clear()
    {
        _offered.Clear();
        Restart();
    }

    /// <summary>Called when a new catch-up starts, which clears all backoffs.</summary>
    public void Restart()
    {
        HasAnswer = false;
        _asked.Clear();
        _slow.Clear();
        _idleSince = null;
    }

    /// <summary>Discards the state of a peer whose bond has closed.</summary>
    public void Forget(PeerId peer)
    {
        _offered.Remove(peer);
        _open.Remove(peer);
        _asked.Remove(peer);
        _slow.Remove(peer);
    }

    public void Offered(PeerId peer, LogRange range) => _offered[peer] = range;

    /// <summary>Whether the catch-up has had an answer.</summary>
    public bool HasAnswer { get; private set; }

    public void Answered(PeerId peer)
    {
        HasAnswer = true;
        if (_open.TryGetValue(peer, out var open))
            open.TryDequeue(out _);
        if (_asked.Remove(peer) && _slow.TryGetValue(peer, out var slow))
            _slow[peer] = (0, slow.RestsUntil);
    }

    public void Asked(PeerId peer, TimeSpan now) => _asked[peer] = now;

    /// <summary>Whether the current catch-up is waiting for a response from a peer.</summary>
    public bool IsAsked(PeerId peer) => _asked.ContainsKey(peer);

    /// <summary>Records a request of the current or an earlier catch-up.</summary>
    public void Sent(PeerId peer, TimeSpan now)
    {
        if (!_open.TryGetValue(peer, out var open))
            _open.Add(peer, open = new Queue<TimeSpan>());
        open.Enqueue(now);
    }

    /// <summary>Returns how long there has been no pending request that is still within its timeout.</summary>
    public TimeSpan IdleFor(TimeSpan now, TimeSpan timeout)
    {
        _idleSince = _open.Values.Any(o => o.Count > 0 && o.Last() + timeout > now) ? null : _idleSince ?? now;
        return now - (_idleSince ?? now);
    }

    /// <summary>Expires overdue requests and applies an exponential backoff to their peers.</summary>
    public void Expire(TimeSpan now, TimeSpan timeout)
    {
        foreach ((var peer, var at) in _asked.Where(a => a.Value + timeout <= now).ToArray())
        {
            _asked.Remove(peer);
            var failures = _slow.GetValueOrDefault(peer).Failures + 1;
            var backoff = timeout * Math.Pow(2, Math.Min(failures, 10) - 1);
            _slow[peer] = (failures, now + (backoff < MaxBackoff ? backoff : MaxBackoff));
        }
    }

    public bool IsBackingOff(PeerId peer, TimeSpan now) => _slow.TryGetValue(peer, out var slow) && now < slow.RestsUntil;

    /// <summary>Whether a peer has offered the whole range.</summary>
    public bool IsOffered(PeerId peer, LogRange range) =>
        _offered.TryGetValue(peer, out var has) && range.Start > has.Start && range.End <= has.End;
}
