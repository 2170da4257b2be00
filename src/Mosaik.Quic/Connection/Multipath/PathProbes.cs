using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>
/// Sends small PATH_CHALLENGE probes to the peer's candidate addresses (hole punching). Each probe opens the sender's NAT for replies, so
/// probes get through once both sides have sent one.
/// </summary>
/// <remarks>
/// Each address is probed <see cref="MaxAttempts"/> times: immediately, after 33 ms, and then at intervals that double up to 2 s. The
/// addresses come from an untrusted peer, so both the number of addresses and the packet rate are limited.
/// </remarks>
internal sealed class PathProbes(RandomSource random)
{
    public const int MaxAttempts = 9;

    /// <summary>The maximum number of addresses probed concurrently.</summary>
    public const int MaxAddresses = 40;

    /// <summary>Challenges per second; excess challenges are skipped.</summary>
    public const int MaxPerSecond = 200;

    private static readonly TimeSpan InitialInterval = TimeSpan.FromMilliseconds(33);
    private static readonly TimeSpan MaxInterval = TimeSpan.FromSeconds(2);

    private readonly List<Probe> _probes = [];
    private RateWindow _rate = new(MaxPerSecond, TimeSpan.FromSeconds(1));

    /// <summary>When the next challenge is due or the next address expires.</summary>
    public TimeSpan? NextTimeout => _probes.Count == 0 ? null : _probes.Min(static probe => probe.DueAt);

    public bool IsProbing(in PathAddress to) => Find(to) is not null;

    /// <summary>Starts or restarts probing an address at time <paramref name="startAt"/>.</summary>
    public void Start(TimeSpan startAt, in PathAddress to)
    {
        if ((Find(to) ?? TryAdd(to)) is { } probe)
            (probe.Attempts, probe.DueAt) = (0, startAt);
    }

    /// <summary>
    /// Returns the challenge data for a packet's source address, which may not have been advertised. Such a challenge is sent only in reply
    /// to a packet, never on a timer, because source addresses can be spoofed.
    /// </summary>
    public ulong? GetReverseChallenge(TimeSpan now, in PathAddress to)
    {
        if (Find(to) is { } known)
            return known.Data;
        if (TryAdd(to) is not { } probe)
            return null;
        (probe.Attempts, probe.DueAt) = (MaxAttempts, now + MaxInterval);
        return probe.Data;
    }

    public bool TryTake(TimeSpan now, out PathAddress to, out ulong data)
    {
        for (var i = 0; i < _probes.Count; i++)
        {
            var probe = _probes[i];
            if (now < probe.DueAt || probe.Attempts == MaxAttempts)
                continue;
            var interval = InitialInterval * (1 << probe.Attempts++);
            probe.DueAt = now + (interval < MaxInterval ? interval : MaxInterval);
            if (!_rate.TryTake(now))
                continue;
            (to, data) = (probe.To, probe.Data);
            return true;
        }
        (to, data) = (default, 0);
        return false;
    }

    /// <summary>Removes the addresses whose last challenge has timed out.</summary>
    public void Expire(TimeSpan now)
    {
        for (var i = _probes.Count - 1; i >= 0; i--)
        {
            if (_probes[i].Attempts == MaxAttempts && now >= _probes[i].DueAt)
                _probes.RemoveAt(i);
        }
    }

    /// <summary>Returns the probed address whose challenge data equals <paramref name="data"/>, or null.</summary>
    public PathAddress? MatchResponse(ulong data) => _probes.Find(probe => probe.Data == data)?.To;

    public void Stop(in PathAddress to)
    {
        if (Find(to) is { } probe)
            _probes.Remove(probe);
    }

    public void StopAllBut(PathAddress? kept) => _probes.RemoveAll(probe => probe.To != kept);

    private Probe? Find(in PathAddress to)
    {
        foreach (var probe in _probes)
        {
            if (probe.To == to)
                return probe;
        }
        return null;
    }

    private Probe? TryAdd(in PathAddress to)
    {
        if (_probes.Count == MaxAddresses)
            return null;
        _probes.Add(new Probe(to, random.NextUInt64()));
        return _probes[^1];
    }

    private sealed class Probe(PathAddress to, ulong data)
    {
        public PathAddress To { get; } = to;

        public ulong Data { get; } = data;

        public int Attempts { get; set; }

        public TimeSpan DueAt { get; set; }
    }
}
