using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>
/// Sends small PATH_CHALLENGE probes to the peer's candidate addresses (hole punching). Each probe opens the sender's NAT for replies, so
/// probes get through once both sides have sent one.
/// </summary>
/// <remarks>
/// Each address is probed <see cref="MaxAttemptsPerAddress"/> times: immediately, after 33 ms, and then at intervals that double up to 2 s. The
/// addresses come from an untrusted peer, so both the number of addresses and the packet rate are limited.
/// </remarks>
internal sealed class PathProber(RandomSource random)
{
    public const int MaxAttemptsPerAddress = 9;

    /// <summary>The maximum number of addresses probed concurrently.</summary>
    public const int MaxAddresses = 40;

    /// <summary>Challenges per second; excess challenges are skipped.</summary>
    public const int MaxChallengesPerSecond = 200;

    private static readonly TimeSpan InitialInterval = TimeSpan.FromMilliseconds(33);
    private static readonly TimeSpan MaxInterval = TimeSpan.FromSeconds(2);

    private readonly List<Probe> _probes = [];
    private RateWindow _rateLimiter = new(MaxChallengesPerSecond, TimeSpan.FromSeconds(1));

    /// <summary>When the next challenge is due or the next address expires.</summary>
    public TimeSpan? NextTimeout => _probes.Count == 0 ? null : _probes.Min(static probe => probe.DueAt);

    public bool IsProbing(in PathAddress address) => Find(address) is not null;

    /// <summary>Starts or restarts probing an address at time <paramref name="startAt"/>.</summary>
    public void Start(TimeSpan startAt, in PathAddress address)
    {
        if ((Find(address) ?? TryAdd(address)) is { } probe)
            (probe.AttemptCount, probe.DueAt) = (0, startAt);
    }

    /// <summary>
    /// Returns the challenge data for a packet's source address, which may not have been advertised. Such a challenge is sent only in reply
    /// to a packet, never on a timer, because source addresses can be spoofed.
    /// </summary>
    public ulong? GetReverseChallenge(TimeSpan now, in PathAddress address)
    {
        if (Find(address) is { } existingProbe)
            return existingProbe.Data;
        if (TryAdd(address) is not { } probe)
            return null;
        (probe.AttemptCount, probe.DueAt) = (MaxAttemptsPerAddress, now + MaxInterval); // no attempts left, so it only expires
        return probe.Data;
    }

    public bool TryTakeDueChallenge(TimeSpan now, out PathAddress address, out ulong data)
    {
        foreach (var probe in _probes)
        {
            if (now < probe.DueAt || probe.AttemptCount == MaxAttemptsPerAddress)
                continue;
            var interval = InitialInterval * (1 << probe.AttemptCount++);
            probe.DueAt = now + (interval < MaxInterval ? interval : MaxInterval);
            if (!_rateLimiter.TryAcquire(now))
                continue;
            (address, data) = (probe.Address, probe.Data);
            return true;
        }
        (address, data) = (default, 0);
        return false;
    }

    /// <summary>Removes the addresses whose last challenge has timed out.</summary>
    public void Expire(TimeSpan now)
    {
        for (var i = _probes.Count - 1; i >= 0; i--)
        {
            if (_probes[i].AttemptCount == MaxAttemptsPerAddress && now >= _probes[i].DueAt)
                _probes.RemoveAt(i);
        }
    }

    /// <summary>Returns the probed address whose challenge data equals <paramref name="data"/>, or null.</summary>
    public PathAddress? MatchResponse(ulong data) => _probes.Find(probe => probe.Data == data)?.Address;

    public void Stop(in PathAddress address)
    {
        if (Find(address) is { } probe)
            _probes.Remove(probe);
    }

    public void StopAllExcept(PathAddress? excludedAddress) => _probes.RemoveAll(probe => probe.Address != excludedAddress);

    private Probe? Find(in PathAddress address)
    {
        foreach (var probe in _probes)
        {
            if (probe.Address == address)
                return probe;
        }
        return null;
    }

    private Probe? TryAdd(in PathAddress address)
    {
        if (_probes.Count == MaxAddresses)
            return null;
        _probes.Add(new Probe(address, random.NextUInt64()));
        return _probes[^1];
    }

    private sealed class Probe(PathAddress address, ulong data)
    {
        public PathAddress Address { get; } = address;

        public ulong Data { get; } = data;

        public int AttemptCount { get; set; }

        public TimeSpan DueAt { get; set; }
    }
}
