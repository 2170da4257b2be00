using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>
/// Small challenges to addresses at which the peer may be. Each one opens the router of its sender for what comes back, so that the
/// first to arrive after both have sent gets through.
/// </summary>
/// <remarks>
/// An address is asked <see cref="MaxTries"/> times: at once, after 33 ms, and after pauses that double up to 2 s. The peer chooses the
/// addresses, so their number and the packets per second have bounds.
/// </remarks>
internal sealed class PathProbes(RandomSource random)
{
    /// <summary>Challenges per address.</summary>
    public const int MaxTries = 9;

    /// <summary>Addresses that are asked at a time.</summary>
    public const int MaxAddresses = 40;

    /// <summary>Challenges per second; more are left out.</summary>
    public const int MaxPerSecond = 200;

    private static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(33);
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(2);

    private readonly List<Probe> _probes = [];
    private RateWindow _rate = new(MaxPerSecond, TimeSpan.FromSeconds(1));

    /// <summary>When the next challenge is due, or an address is given up.</summary>
    public TimeSpan? NextTimeout => _probes.Count == 0 ? null : _probes.Min(static probe => probe.Next);

    /// <summary>Whether an answer from there is waited for.</summary>
    public bool IsAsking(in PathAddress to) => Find(to) is not null;

    /// <summary>Begins to ask at an address at that time, or begins anew.</summary>
    public void Ask(TimeSpan from, in PathAddress to)
    {
        if ((Find(to) ?? TryAdd(to)) is { } probe)
            (probe.Tries, probe.Next) = (0, from);
    }

    /// <summary>
    /// The data of a challenge for an address that nobody has named, but that a packet came from. It is asked only in answers to
    /// such packets: anybody can write another's address on a copy.
    /// </summary>
    public ulong? AskInAnswer(TimeSpan now, in PathAddress to)
    {
        if (Find(to) is { } known)
            return known.Data;
        if (TryAdd(to) is not { } probe)
            return null;
        (probe.Tries, probe.Next) = (MaxTries, now + LongestPause);
        return probe.Data;
    }

    /// <summary>Takes a challenge that is due.</summary>
    public bool TryTake(TimeSpan now, out PathAddress to, out ulong data)
    {
        for (var i = 0; i < _probes.Count; i++)
        {
            var probe = _probes[i];
            if (now < probe.Next || probe.Tries == MaxTries)
                continue;
            var pause = FirstPause * (1 << probe.Tries++);
            probe.Next = now + (pause < LongestPause ? pause : LongestPause);
            if (!_rate.TryTake(now))
                continue;
            (to, data) = (probe.To, probe.Data);
            return true;
        }
        (to, data) = (default, 0);
        return false;
    }

    /// <summary>Forgets the addresses that have had their time.</summary>
    public void Expire(TimeSpan now)
    {
        for (var i = _probes.Count - 1; i >= 0; i--)
        {
            if (_probes[i].Tries == MaxTries && now >= _probes[i].Next)
                _probes.RemoveAt(i);
        }
    }

    /// <summary>The address that a PATH_RESPONSE answers for, if any.</summary>
    public PathAddress? Answered(ulong data) => _probes.Find(probe => probe.Data == data)?.To;

    /// <summary>An address is not asked any more.</summary>
    public void Stop(in PathAddress to)
    {
        if (Find(to) is { } probe)
            _probes.Remove(probe);
    }

    /// <summary>None is, with one exception.</summary>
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

        public int Tries { get; set; }

        public TimeSpan Next { get; set; }
    }
}
